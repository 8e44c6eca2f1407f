"""What the holder's pulses told this node: that it lives, and the token of its last renewal."""

from __future__ import annotations

import math

from failover_agent.core.lease.heartbeats import Heartbeat
from failover_agent.core.model import LeaseItem

MISSED = 3  # in a row, that are no accident any more


class ReceivedHeartbeats:
    def __init__(self, pulse_s: float) -> None:
        self._silence_s = MISSED * pulse_s
        self._at = -math.inf  # when the last one came
        self._newest: tuple[Heartbeat | None, float] = None, -math.inf  # and the first with its token

    def hear(self, heartbeat: Heartbeat, now: float) -> None:
        self._at = now
        if self._newest[0] != heartbeat:
            self._newest = heartbeat, now

    def come(self, now: float) -> bool:
        """As soon as they do not, this node looks more often."""
        return now - self._at <= self._silence_s

    def token_since(self) -> float:
        """Since when the newest token is known."""
        return self._newest[1]

    def knows_since(self, item: LeaseItem) -> float | None:
        """Since when the token of `item` is known; None: not by pulses.

        Said by who renewed, after the renewal had landed: as good as a read that showed it (L4).
        """
        heartbeat, since = self._newest
        return since if heartbeat == Heartbeat(item.epoch, item.token) else None
