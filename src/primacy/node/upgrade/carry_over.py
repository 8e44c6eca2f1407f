"""`primacy-node carry-over`: takes the roles of an upgraded cluster to the standby that was held back.

upgrade_postgresql.yml runs `read` on the upgraded nodes, and passes the output in base64 to `store` on that
standby, once its agent has stopped. The agent applies the roles before it admits clients
(`failover_agent.runtime.saved_roles`), and `findings` returns what it did.
"""

from __future__ import annotations

import argparse
import base64
import json
import sys
from collections.abc import Mapping
from typing import Any

from failover_agent import config, plans
from failover_agent.adapters.linux.state_files import JsonStateFiles
from failover_agent.adapters.postgres.data_dir.on_disk import read_control
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.rebuild import after_restore
from failover_agent.core.backup.restoring import ROLES_STATE_FILE
from failover_agent.core.model import LeaseItem, Unknown
from failover_agent.errors import UpgradeFailed, UpgradeRefused
from primacy.node.upgrade.go_back import lease_store


def store(
    plan: PostgresPlan, lease: LeaseItem | Unknown | None, read: bytes, restores_roles: bool = False
) -> None:
    """Save the output of `read`, which is empty if no server answered. Raises AgentError.

    A repeated run finds their servers stopped, and keeps what the first one saved. With `restores_roles`, the
    standby keeps its own roles, and the agent only reports the differences.
    """
    if not isinstance(lease, LeaseItem):
        raise UpgradeRefused("the lease cannot be read", hint="Repeat the command.")
    identifier = read_control(plan).system_identifier
    if lease.system_identifier == identifier:  # it has gone back, and may have served since
        return

    state_files = JsonStateFiles(plan.state_dir)
    saved: Mapping[str, Any] = state_files.load(ROLES_STATE_FILE) or {}
    has_earlier_run = saved.get("key") == identifier and "before" in saved and "why" not in saved["before"]
    if not (read or has_earlier_run or restores_roles):
        raise UpgradeRefused(
            "no upgraded server has told its roles, so replaced passwords would work again",
            hint="The data is unchanged. To accept that, repeat the command with"
            " `-e upgrade_restore_roles=true`.",
        )
    if read or not has_earlier_run:
        before = json.loads(read) if read else {"why": "no upgraded server answered"}
        saved = {"key": identifier, "before": before}
    state_files.save(ROLES_STATE_FILE, {**saved, "restores_roles": restores_roles})


def _findings(plan: PostgresPlan) -> list[str]:
    saved = JsonStateFiles(plan.state_dir).load(ROLES_STATE_FILE) or {}
    findings = saved.get("findings")
    if not isinstance(findings, list):
        raise UpgradeFailed("the roles were not carried over", hint="Run `primacy apply`.")
    return findings


def main() -> dict[str, Any]:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("step", choices=("read", "store", "findings"))
    parser.add_argument("--restore-roles", action="store_true", help="for `store`: keep the old roles")
    args = parser.parse_args()

    settings = config.load(config.DEFAULT_PATH)
    plan = plans.postgres_plan(settings)
    if args.step == "read":
        return {**after_restore.current(plan), "slots": []}  # the playbook names them
    if args.step == "findings":
        return {"findings": _findings(plan)}
    store(plan, lease_store(settings).read(), base64.b64decode(sys.stdin.read()), args.restore_roles)
    return {}
