"""Makes restore_command fail at once, while a standby is expected to get its WAL by streaming.

PostgreSQL asks the archive for up to a dozen files when it starts, loses its upstream or is promoted, and
waits for each answer. The agent would refuse them (N6), but every question starts a program. The command
therefore first looks for a marker file. A pause is always safe: it only delays WAL that the archive has.
"""

from __future__ import annotations

import contextlib
import math

from failover_agent.adapters.postgres.plan import PostgresPlan
from primacy_base.common.wait import now

PAUSE_S = 3.0  # enough to start, or to find the next primary
# A WAL receiver calls itself streaming while it connects, also if it then fails every time.
STEADY_S = 1.0


class RestorePause:
    """There is no lock: at worst, a race between the loop and a job ends a pause early."""

    def __init__(self, plan: PostgresPlan) -> None:
        self._plan = plan
        self._ends_at = 0.0
        self._streams_since = math.inf

    def renew(self) -> None:
        """Begin a pause, or let it last PAUSE_S from now."""
        self._ends_at = now() + PAUSE_S
        with contextlib.suppress(OSError):
            self._plan.nothing_to_restore.touch()

    def update(self, is_streaming: bool) -> None:
        """Renew the pause while the standby streams steadily, or end it when it is due."""
        self._streams_since = min(self._streams_since, now()) if is_streaming else math.inf
        if now() - self._streams_since >= STEADY_S:
            self.renew()
        elif now() >= self._ends_at:
            end(self._plan)


def end(plan: PostgresPlan) -> None:
    """End any pause. Call this before running restore_command: a pause looks like a missing file."""
    with contextlib.suppress(OSError):  # where it cannot be removed, it cannot be created
        plan.nothing_to_restore.unlink()
