"""Where nobody is asked by pulses."""

from __future__ import annotations

from collections.abc import Callable

from failover_agent.core.lease.heartbeats import Heartbeat, HeartbeatAnswer


class NoHeartbeats:
    """Implements `ports.Heartbeats`: members hear the holder by its questions for reports alone."""

    def begin(
        self,
        heartbeat: Callable[[], Heartbeat | None],
        answer: Callable[[str, Heartbeat], HeartbeatAnswer],
        answered: Callable[[HeartbeatAnswer, int, float], None],
    ) -> None: ...

    def send(self) -> None: ...
