"""Times the first connection to a new primary, which ends the clients' outage.

A node other than the new primary connects through the writer endpoint, so the time that a route takes counts.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Mapping

from primacy.node.monitor.probes import Target
from primacy_base.common import endpoint_probe, logfmt
from primacy_base.common.endpoint_probe import Attempt

FRESH_S = 5.0  # an older journal entry is read too late to time anything
IDLE_S = 5.0
CONNECT_S = 0.2  # a route to a dead host gives no answer
SHORTEST_PAUSE_S = 0.05
RESOLUTION = 0.02  # of the time so far, as the pause between two attempts
LONGEST_S = 3600.0


class FirstConnection:
    """Connects to the writer endpoint as soon as the agent sees a new epoch, and until that succeeds.

    Threads: the journal's calls `read`, and one of its own calls `turn`.
    """

    def __init__(
        self,
        me: str,
        record: Callable[[int, Mapping[str, object]], None],
        failing_since: Callable[[], float | None],
        connect: Callable[[Target], Attempt] | None = None,
    ) -> None:
        self._me = me
        self._record = record
        self._failing_since = failing_since
        self._connect = connect or _connect
        self._epoch = 0  # the highest that the agent has seen; 0: not known
        self._has_changed = threading.Event()

    def learn(self, epoch: int) -> None:
        """Set the epoch that was current when the monitor started."""
        self._epoch = self._epoch or epoch

    def read(self, logged_at: float, message: str) -> None:
        values = logfmt.parse(message)
        epoch = values.get("epoch", "") if values.get("event") == "decision" else ""
        if not epoch.isdecimal() or int(epoch) <= self._epoch:
            return

        is_a_change = self._epoch > 0 and time.time() - logged_at < FRESH_S
        self._epoch = int(epoch)
        if is_a_change:
            self._has_changed.set()

    def turn(self, writer: Target | None, wait_s: float = IDLE_S) -> None:
        """Wait for a new epoch, and time it. `writer` is None if the clients are elsewhere."""
        if not self._has_changed.wait(wait_s):
            return
        self._has_changed.clear()
        if writer is not None:
            self._time(self._epoch, writer)

    def _time(self, epoch: int, writer: Target) -> None:
        began = time.monotonic()
        facts: dict[str, object] = {"at_failing": self._failing_since() or "", "was_refused": False}

        while (attempt := self._connect(writer)).error:
            facts["was_refused"] = True
            elapsed_s = time.monotonic() - began
            if elapsed_s > LONGEST_S or self._has_changed.wait(max(SHORTEST_PAUSE_S, RESOLUTION * elapsed_s)):
                return

        if attempt.server != self._me:  # the new primary's own connection takes no route
            self._record(epoch, facts | {"at_connected": time.time()})


def _connect(writer: Target) -> Attempt:
    return endpoint_probe.to_postgres(writer.address, writer.port, connect_s=CONNECT_S)
