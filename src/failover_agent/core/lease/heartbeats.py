"""UDP heartbeats, which the holder sends to the other members several times a second (F1, F6).

A heartbeat proves the same as a request for a full report, but is small enough to reveal a failure within a
second. If the members answer heartbeats, the holder writes a shorter suspicion timeout into the lease; if one
of them does not, the normal timeout applies to all.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from failover_agent.core.model import Timings


@dataclass(frozen=True, slots=True)
class Heartbeat:
    """A heartbeat: the sender holds the lease in this epoch, and its last renewal has this token."""

    epoch: int
    token: str


@dataclass(frozen=True, slots=True)
class HeartbeatAnswer:
    """A member's answer. The fields are those of `NodeReport`."""

    name: str
    noted: int
    sealed: tuple[int, int]
    suspects_after_s: float


def may_be_suspected_after_s(
    timings: Timings, members: Iterable[str], answered: Mapping[str, float], now: float
) -> float:
    """Return the lease's suspect_after_s: the shorter value if the entire sync set answers heartbeats.

    `answered`: when each member's last answered heartbeat was sent. An age above beat_s means a network
    problem, or an agent of release a42a8e5.
    """
    names = tuple(members)
    if not timings.pulse_s or not names or not heartbeats_flow(timings, names, answered, now):
        return timings.suspect_after_s
    return timings.pulse_suspect_after_s


def heartbeats_flow(
    timings: Timings, members: Iterable[str], answered: Mapping[str, float], now: float
) -> bool:
    """True if each of `members` answered a heartbeat within the last beat_s."""
    return all(name in answered and now - answered[name] <= timings.beat_s for name in members)
