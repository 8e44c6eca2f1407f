"""Create the KMS key for a cluster's volumes, or make it usable again. Its policy is never replaced.

Usage: volume_key apply|check REGION CLUSTER, with a new key's policy on standard input. Prints {"changed",
"key_arn"}.
"""

from __future__ import annotations

import json
import sys
from typing import Any

from botocore.exceptions import BotoCoreError, ClientError

from primacy.common.ownership import Owner
from primacy.controller.ownership import keys
from primacy.controller.ownership.guard import Taken, clients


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


def main(mode: str, region: str, cluster: str) -> None:
    owner = Owner.from_environment(cluster, region)
    try:
        print(json.dumps(settle(clients(owner)("kms"), owner, sys.stdin.read(), check=mode == "check")))
    except Taken as taken:
        sys.exit(str(taken))
    except (BotoCoreError, ClientError) as error:
        sys.exit(
            f"KmsKeyUnavailable: cannot set up {keys.for_volumes(cluster).alias}: {error}. HINT: compare your"
            " permissions with `primacy iam-policy`, and run this playbook again."
        )


if __name__ == "__main__":
    main(*sys.argv[1:])
