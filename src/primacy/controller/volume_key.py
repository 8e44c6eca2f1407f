"""Create the KMS key for a cluster's volumes, or make it usable again. Its policy is never replaced."""

from __future__ import annotations

from typing import Any

from primacy.common.ownership import Owner
from primacy.controller import aws, program
from primacy.controller.ownership import keys


def settle(kms: Any, owner: Owner, policy: str, *, check: bool = False) -> dict[str, object]:
    """Raises Taken."""
    key = keys.for_volumes(owner.cluster)
    found = keys.look_up(kms, owner, key)
    if found is None:
        return {"changed": True, "key_arn": "" if check else keys.create(kms, owner, key, policy)["Arn"]}
    named, state = {"KeyId": found["KeyId"]}, found["KeyState"]
    repairs = [kms.cancel_key_deletion] * (state == "PendingDeletion")
    repairs += [kms.enable_key] * (state != "Enabled")
    if repairs or not kms.get_key_rotation_status(**named)["KeyRotationEnabled"]:
        repairs.append(kms.enable_key_rotation)
    for repair in () if check else repairs:
        repair(**named)
    return {"changed": bool(repairs), "key_arn": found["Arn"]}


def main(region: str, cluster: str, policy: str, check: bool) -> dict[str, object]:
    hint = "compare your permissions with `primacy iam-policy`, and run this playbook again."
    with aws.failing_as("KmsKeyUnavailable", hint, f"cannot set up {keys.for_volumes(cluster).alias}"):
        return settle(aws.client("kms", region), Owner.from_environment(cluster, region), policy, check=check)


if __name__ == "__main__":
    program.run(main)
