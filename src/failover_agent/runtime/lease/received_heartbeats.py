"""Track the holder's heartbeats, which show that it is alive and carry its latest renewal token."""

from __future__ import annotations

import math

from failover_agent.core.lease.heartbeats import Heartbeat
from failover_agent.core.model import LeaseItem

MISSED = 3  # consecutive losses that are no longer put down to chance


class ReceivedHeartbeats:
    """Written by the heartbeat thread and read by the loop. No lock: each field is replaced as a whole."""

    def __init__(self, pulse_s: float) -> None:
        self._silence_s = MISSED * pulse_s
        self._at = -math.inf  # when the last heartbeat arrived
        self._newest: tuple[Heartbeat | None, float] = None, -math.inf  # the first with the newest token

    def record(self, heartbeat: Heartbeat, now: float) -> None:
        self._at = now
        if self._newest[0] != heartbeat:
            self._newest = heartbeat, now

    def are_arriving(self, now: float) -> bool:
        """True while heartbeats are arriving. When they stop, this node polls more often."""
        return now - self._at <= self._silence_s

    def token_since(self) -> float:
        """Return when the newest token was first seen."""
        return self._newest[1]

    def knows_since(self, item: LeaseItem) -> float | None:
        """Return when a heartbeat first carried the token of `item`, or None if none did.

        The holder sends a token only after its renewal succeeded, so this is as good as a read (L4).
        """
        heartbeat, since = self._newest
        return since if heartbeat == Heartbeat(item.epoch, item.token) else None
