"""Performs the steps of maintenance. Each can be repeated after an interruption."""

from __future__ import annotations

import json
import math
from collections.abc import Collection, Sequence

from primacy.cli.cluster import lasting
from primacy.cli.cluster.choose import STATUS_TIMEOUT_S, require_primary
from primacy.cli.cluster.connection import Cluster
from primacy.cli.commands.maintain.due import CERTIFICATES, RESTORE_TEST, SEE_STATUS, UPDATES, VERIFY
from primacy.cli.console.errors import Failure, Unreachable
from primacy.cli.playbook.run_ansible import play
from primacy_base.common.jobs import Job

PLAYBOOKS = {UPDATES: "update", CERTIFICATES: "rotate_certificates", RESTORE_TEST: "prove_backup"}
# The steps that configure hosts, and the options that keep each to its purpose.
UNATTENDED = {UPDATES: ["update_keeps_settings"], CERTIFICATES: ["rotate_keeps_release"]}
# One that still runs is awaited, and so is one that has passed unseen since the last weekly window.
VERIFICATION = Job(
    "primacy-maintain-verify", ("failoverctl", "verify"), joins=True, result_counts_s=8 * 86400
)
SHOWN_LINES = 12


def require_possible(cluster: Cluster, due: Collection[str]) -> None:
    """Refuse before the first step what would fail after it. Raises Failure."""
    if VERIFY in due:
        lasting.require_jobs(cluster, require_primary(cluster, SEE_STATUS, STATUS_TIMEOUT_S).name)


def perform(cluster: Cluster, step: str, extra: Sequence[str], closes_at: float) -> None:
    """Raises Failure."""
    if step == VERIFY:
        _verify(cluster)
        return
    variables: dict[str, object] = dict.fromkeys(UNATTENDED.get(step, ()), True)
    if step == UPDATES and closes_at < math.inf:
        variables["update_until"] = int(closes_at)
    play(PLAYBOOKS[step], cluster.inventory, *extra, "-e", json.dumps(variables), as_typed=True)


def _verify(cluster: Cluster) -> None:
    node = require_primary(cluster, SEE_STATUS, STATUS_TIMEOUT_S)
    try:
        outcome = lasting.run_job(cluster, node, VERIFICATION, show=lambda _lines: None)
    except Unreachable as lost:
        lost.hint = "The verification continues if the node runs. The next run takes up its result."
        raise

    if outcome.error:
        lines = outcome.output.splitlines() or outcome.log or [outcome.error["message"]]
        message = "\n".join([f"`primacy verify` did not pass on {node.name}:", *lines[-SHOWN_LINES:]])
        hint = f"`primacy follow --node {node.name}` shows the whole result."
        raise Failure("MaintenanceFailed", message, hint)
