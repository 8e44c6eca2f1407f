"""Where nobody is asked by pulses."""

from __future__ import annotations

from collections.abc import Callable

from failover_agent.core.lease.heartbeats import Pulse, PulseAnswer


class NoPulses:
    """Implements `ports.Pulses`: members hear the holder by its questions for reports alone."""

    def begin(
        self,
        pulse: Callable[[], Pulse | None],
        answer: Callable[[str, Pulse], PulseAnswer],
        answered: Callable[[PulseAnswer, int, float], None],
    ) -> None: ...

    def send(self) -> None: ...
