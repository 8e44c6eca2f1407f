"""Pulses: what the holder asks the other members several times a second, and what they answer (F1, F6).

A pulse says no more than a question for a whole report does, so each is a heartbeat to whom it reaches. It is
small enough to come often: silence shows within a second. Where members answer pulses the holder writes into
the lease that it may be missed sooner; where one does not, nothing changes for anybody.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from failover_agent.core.model import Timings


@dataclass(frozen=True, slots=True)
class Heartbeat:
    """Who sends it holds the lease in this epoch, and its last renewal that landed has this token."""

    epoch: int
    token: str


@dataclass(frozen=True, slots=True)
class HeartbeatAnswer:
    """As in a report of the member: see `NodeReport`."""

    name: str
    noted: int
    sealed: tuple[int, int]
    suspects_after_s: float


def may_be_suspected_after_s(
    timings: Timings, members: Iterable[str], answered: Mapping[str, float], now: float
) -> float:
    """What the holder writes as suspect_after: the shorter silence where all of the sync set answer pulses.

    `answered`: when each member's last answer was asked for. One that is older than a beat says that the way
    between the two is not what it was, or that an agent of a42a8e5 is there.
    """
    names = tuple(members)
    if not timings.pulse_s or not names or not heartbeats_flow(timings, names, answered, now):
        return timings.suspect_after_s
    return timings.pulse_suspect_after_s


def heartbeats_flow(
    timings: Timings, members: Iterable[str], answered: Mapping[str, float], now: float
) -> bool:
    """Whether each of `members` answered a pulse within the last beat."""
    return all(name in answered and now - answered[name] <= timings.beat_s for name in members)
