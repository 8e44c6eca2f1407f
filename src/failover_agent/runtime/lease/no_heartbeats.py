"""Null implementation of UDP heartbeats."""

from __future__ import annotations

from collections.abc import Callable

from failover_agent.core.lease.heartbeats import Heartbeat, HeartbeatAnswer


class NoHeartbeats:
    """Null `ports.Heartbeats`: members hear from the holder only when it polls for their reports."""

    def begin(
        self,
        heartbeat: Callable[[], Heartbeat | None],
        answer: Callable[[str, Heartbeat], HeartbeatAnswer],
        answered: Callable[[HeartbeatAnswer, int, float], None],
    ) -> None: ...

    def send(self) -> None: ...
