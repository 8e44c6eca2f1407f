"""UDP heartbeats, which the holder sends to the other members several times a second (F1, F6).

A heartbeat proves the same as a request for a full report, but is small enough to reveal a failure within a
second. If the members answer heartbeats, the holder writes a shorter suspicion timeout into the lease; if one
of them does not, the normal timeout applies to all.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from failover_agent.core.model import LeaseItem, NodeReport, Timings


@dataclass(frozen=True, slots=True)
class Heartbeat:
    """A heartbeat: the sender holds the lease in this epoch, and its last renewal has this token."""

    epoch: int
    token: str


@dataclass(frozen=True, slots=True)
class HeartbeatAnswer:
    """A member's answer. The fields are those of `NodeReport`."""

    name: str
    acknowledged_epoch: int
    sealed: tuple[int, int]
    suspects_after_s: float


def could_claim_early(reports: Collection[NodeReport]) -> frozenset[str]:
    """Return the standbys that are worth listing (F7)."""
    return frozenset(r.name for r in reports if r.reads_store and not r.nofailover)


def with_suspicion(
    item: LeaseItem, timings: Timings, answered: Mapping[str, float], now: float, supporters: Iterable[str]
) -> LeaseItem:
    """Return the renewal with its suspect_after_s and, in async mode, the nodes that may claim early (F7).

    Those are the `supporters` that answer heartbeats, because the gate then depends on their answers.
    """
    members = item.sync.members
    if item.mode == "async":
        fails_over = item.stack == "agents" and not item.paused and not item.is_upgrading
        candidates = sorted(supporters) if fails_over else []
        members = tuple(name for name in candidates if heartbeats_flow(timings, [name], answered, now))
        item = item.but(early_claimants=members)
    return item.but(suspect_after_s=may_be_suspected_after_s(timings, members, answered, now))


def may_be_suspected_after_s(
    timings: Timings, members: Iterable[str], answered: Mapping[str, float], now: float
) -> float:
    """Return the lease's suspect_after_s: the shorter value if the entire sync set answers heartbeats.

    `answered`: when each member's last answered heartbeat was sent. An age above beat_s means a network
    problem.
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
