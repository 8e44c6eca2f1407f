"""Runs a command whose work outlives the connection, and finds that work again.

The node's part is `primacy.node.long_work`.
"""

from __future__ import annotations

import contextlib
import uuid
from collections.abc import Sequence

from primacy.cli.cluster.connection import Cluster, Host, Result
from primacy.cli.console.errors import Interrupted, Unreachable
from primacy_base.common.wait import call_with_retry

RECONNECT_S = 300.0
AGAIN_S = 2.0


class LastingRun:
    """One run on one host. `variable` belongs in the command's environment, and `follow` continues it."""

    def __init__(self, cluster: Cluster, host: Host) -> None:
        self._cluster = cluster
        self._host = host
        run_id = uuid.uuid4().hex
        self.variable = f"PRIMACY_RUN_ID={run_id}"
        self.follow = ["failoverctl", "follow", f"--run={run_id}"]

    def find_again(self, lost: Unreachable) -> None:
        """Reconnect. Raises `lost` if the work had not begun, or the node has rebooted or is too old."""

        def is_there() -> bool:
            return self._cluster.run(self._host, [*self.follow, "--json"]).ok

        try:
            found = call_with_retry(is_there, _is_unreachable, RECONNECT_S, AGAIN_S)
        except Unreachable:
            name = self._host.name
            lost.hint = f"It may still be running. Follow it with `primacy follow --node {name}`."
            raise lost from None
        if not found:
            raise lost


def run(cluster: Cluster, host: Host, argv: Sequence[str], call_s: float, stdin: str = "") -> Result:
    """Send a command once, and wait for its result in as many calls of `call_s` as it takes."""
    lasting = LastingRun(cluster, host)
    try:
        return cluster.run(host, ["env", lasting.variable, *argv], call_s, stdin)
    except Interrupted as error:
        lost = error

    while True:  # the work ends when it stalls
        lasting.find_again(lost)
        with contextlib.suppress(Unreachable):
            return cluster.run(host, lasting.follow, call_s)


def _is_unreachable(error: Exception) -> bool:
    return isinstance(error, Unreachable)
