"""Performs the steps of maintenance. Each can be repeated after an interruption."""

from __future__ import annotations

import contextlib
import json
import math
from collections.abc import Sequence

from primacy.cli.cluster.choose import STATUS_TIMEOUT_S, require_primary
from primacy.cli.cluster.connection import Cluster
from primacy.cli.commands.maintain.due import CERTIFICATES, RESTORE_TEST, SEE_STATUS, UPDATES, VERIFY
from primacy.cli.console.errors import Failure, Unreachable
from primacy.cli.playbook.run_ansible import play
from primacy_base.common.wait import call_with_retry, poll

PLAYBOOKS = {UPDATES: "update", CERTIFICATES: "rotate_certificates", RESTORE_TEST: "prove_backup"}
# The steps that configure hosts, and the options that keep each to its purpose.
UNATTENDED = {UPDATES: ["update_keeps_settings"], CERTIFICATES: ["rotate_keeps_release"]}
UNIT = "primacy-maintain-verify.service"
# In a unit, because it can take longer than an SSH tunnel lasts. One that is still running is awaited,
# and so is the result of one that has passed since the last weekly window, while no controller waited.
START_VERIFY = f"""
case $(systemctl show -P SubState {UNIT}) in
running) exit ;;
exited)
    ended=$(TZ=UTC systemctl show -P ExecMainExitTimestamp {UNIT})
    [ "$(date -d "$ended" +%s)" -gt "$(date -d '8 days ago' +%s)" ] && exit ;;
esac
systemctl stop {UNIT} 2>/dev/null; systemctl reset-failed {UNIT} 2>/dev/null
exec systemd-run --quiet --unit={UNIT} --remain-after-exit failoverctl verify
"""
POLL_S = 5.0
SILENT_S = 300.0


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
    if not (started := cluster.run(node, ["sh", "-c", START_VERIFY])).ok:
        raise Failure("RemoteCommandFailed", f"cannot start {UNIT}: {started.error_line}", SEE_STATUS)

    def read_state() -> str:
        return cluster.run(node, ["systemctl", "show", "-P", "SubState", UNIT]).stdout.strip()

    for _ in poll(math.inf, POLL_S):  # `failoverctl verify` ends when it stalls
        try:
            state = call_with_retry(
                read_state, lambda error: isinstance(error, Unreachable), SILENT_S, POLL_S
            )
        except Unreachable as lost:
            lost.hint = "The verification continues if the node runs. The next run takes up its result."
            raise
        if state == "exited":
            with contextlib.suppress(Unreachable):
                cluster.run(node, ["systemctl", "stop", UNIT])  # a result counts once
            return
        if state in ("failed", "dead"):
            break
    log = cluster.run(node, ["journalctl", "-u", UNIT, "-o", "cat", "-n", "12"]).stdout.strip()
    hint = f"`primacy follow --node {node.name}` shows the whole result."
    raise Failure("MaintenanceFailed", f"`primacy verify` did not pass on {node.name}:\n{log}", hint)
