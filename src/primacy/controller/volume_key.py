"""Create the KMS key for a cluster's volumes, or make it usable again. Its policy is never replaced."""

from __future__ import annotations

from typing import TYPE_CHECKING

from primacy.controller import aws, diff, program
from primacy.controller.ownership import keys
from primacy_base.common.ownership import Owner

if TYPE_CHECKING:
    from mypy_boto3_kms import KMSClient


def settle(kms: KMSClient, owner: Owner, policy: str, *, dry: bool = False) -> dict[str, object]:
    """Raises Taken."""
    key = keys.for_volumes(owner.cluster)
    found = keys.look_up(kms, owner, key)
    if found is None:
        diff.creation(f"KMS key {key.alias}")
        return {"changed": True, "key_arn": "" if dry else keys.create(kms, owner, key, policy)["Arn"]}
    key_id = found["KeyId"]
    is_enabled = found["KeyState"] == "Enabled"
    needs_repair = not is_enabled or not kms.get_key_rotation_status(KeyId=key_id)["KeyRotationEnabled"]
    if needs_repair:
        state = "Enabled, not rotated" if is_enabled else found["KeyState"]
        diff.change(f"KMS key {key.alias}", "state", state, "Enabled, rotated")
    if needs_repair and not dry:
        if found["KeyState"] == "PendingDeletion":
            kms.cancel_key_deletion(KeyId=key_id)
        if not is_enabled:
            kms.enable_key(KeyId=key_id)
        kms.enable_key_rotation(KeyId=key_id)
    return {"changed": needs_repair, "key_arn": found["Arn"]}


def main(region: str, cluster: str, policy: str, dry: bool) -> dict[str, object]:
    hint = "compare your permissions with `primacy iam-policy`, and repeat the command."
    with aws.failing_as("KmsKeyUnavailable", hint, f"cannot set up {keys.for_volumes(cluster).alias}"):
        return settle(aws.client("kms", region), Owner.from_environment(cluster, region), policy, dry=dry)


if __name__ == "__main__":
    program.run(main)
