"""Run one step for roles/cluster_secrets: `python -m primacy.controller.secret_store STEP`.

Reads JSON from standard input: `region`, `cluster`, `directory`, `check_mode`, and for the steps that need
them `roles`, `endpoints`, `writer_name`, `iam_prefix`, `iam_path` and `checks_permissions`. Prints
{"changed": …}, and never a secret.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import boto3
from botocore.exceptions import BotoCoreError, ClientError

from primacy.controller.ownership.guard import Taken
from primacy.controller.preflight import permissions
from primacy.controller.secret_store import Refused, applications, moves
from primacy.controller.secret_store.account import Account
from primacy.controller.secret_store.working_copy import WorkingCopy, opened


def run(step: str, copy: WorkingCopy, wish: dict[str, Any]) -> bool:
    """Take the step, and return True if it changed something in AWS."""
    roles = [applications.Role(**role) for role in wish.get("roles", ())]
    needs = {
        "move-in": permissions.for_secrets(parameters=any(role.has_parameter for role in roles)),
        "move-out": permissions.TO_DELETE_SECRETS,
    }
    if step in needs and wish["checks_permissions"]:
        moves.check_permissions(copy.account, needs[step])
    if step == "fetch":  # an edited password, or what an interrupted run left, is stored before it is used
        return copy.fetch() and not wish["check_mode"] and copy.store()
    if wish["check_mode"]:
        return False
    if step == "publish":
        # An outdated copy would publish an old password over a new one.
        copy.check_current()
        writer = next(one for one in wish["endpoints"] if one.get("leads_to", "primary") == "primary")
        host = wish.get("writer_name") or writer["vip"]  # only the name follows a switchover between regions
        names = applications.Names(
            wish.get("iam_prefix") or copy.account.cluster, wish.get("iam_path") or "/"
        )
        return bool(applications.publish(copy.account, copy.root, roles, (host, int(writer["port"])), names))
    if step == "move-out":
        return moves.move_out(copy, roles)
    return {"store": WorkingCopy.store, "move-in": moves.move_in, "delete": moves.delete}[step](copy)


def main(step: str, wish: dict[str, Any]) -> None:
    try:
        account = Account(boto3.session.Session(region_name=wish["region"]), wish["cluster"])
        with opened(account, Path(wish["directory"])) as copy:
            print(json.dumps({"changed": run(step, copy, wish)}))
    except (Refused, Taken) as refused:
        sys.exit(str(refused))
    except (ClientError, BotoCoreError, OSError) as error:
        sys.exit(
            f"SecretsUnavailable: the step '{step}' failed for the secrets of '{wish['cluster']}' in"
            f" {wish['region']}: {error}. No secret was lost. HINT: check your AWS credentials, their"
            " permissions (docs/reference/iam-ports-costs.md), and that the KMS key"
            f" alias/primacy/{wish['cluster']}/secrets is enabled. Then run this playbook again."
        )


if __name__ == "__main__":
    main(sys.argv[1], json.load(sys.stdin))
