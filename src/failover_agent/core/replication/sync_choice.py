"""Chooses the members of the sync set, and how many of them must acknowledge each commit.

S has at most two members (MOST_MEMBERS), so k is 1; further standbys are spares. The reason is that `ANY k`
counts connections, not names. Take S = {B, C, D} and k = 2. B loses power and reconnects while its old
walsender is half-open. Both walsenders are counted, so a commit is acknowledged that only the primary and B
have, and it is lost if C and D seal. A slot admits one walsender, but a standby starts without its slot.

The arithmetic holds for any m members. Commits block when more than m - k members are down. A failover needs
m - k + 1 seals, so it blocks when more than k - 1 members fail together with the primary. A larger k favours
failovers over commits; no choice loses data.

    k = (m + 1) // 2: the primary and k members are a majority of the m + 1 nodes.

      m   k   member failures that commits survive   that a failover survives
      1   1                    0                                0
      2   1                    1                                0
      3   2                    1                                1
      4   2                    2                                1
      5   3                    2                                2

With m >= 2, no single node failure blocks commits or a failover. The failed member then leaves S (S6), and
the cluster survives one more. With m = 1, commits block until the member has left.

A zone failure must leave enough members to seal. So at most k - 1 members are in the primary's zone, unless
there are no standbys elsewhere.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from failover_agent.core.model import Mode
from failover_agent.core.replication.quorum import NO_QUORUM, CommitQuorum, waits

MOST_MEMBERS = 2


@dataclass(frozen=True, slots=True)
class Standby:
    """A candidate for the sync set."""

    name: str
    az: str
    fit: bool  # may claim, streams on the epoch's timeline, has flushed the promotion LSN (S2), stays (S5)
    silent_s: float = 0.0  # for how long it has not streamed
    drained: bool = False  # about to stop (S10)
    differs: bool = False  # its data is marked as differing (S12)
    unwritable: bool = False  # a volume keeps refusing writes, so it may be unable to save a seal (S12)
    copies_slots: bool = False  # a newcomer that is about to have the primary's logical slots (C3)


@dataclass(frozen=True, slots=True)
class Choice:
    wanted: CommitQuorum
    enough: bool  # the mode admits clients with this quorum
    waiting_for: tuple[str, ...]  # the standbys that would make it enough


def acknowledgements(members: int) -> int:
    """Return k for a sync set of this size: a majority of the nodes, counting the primary."""
    return (members + 1) // 2


def choose(
    mode: Mode,
    az: str,
    standbys: Iterable[Standby],
    present: CommitQuorum,
    leave_after_s: float,
    most: int = MOST_MEMBERS,
) -> Choice:
    """Choose the quorum for a primary in zone `az`; `present` is its current one.

    An unreachable member stays for `leave_after_s`, so that a standby's restart does not change S. It then
    leaves even if k is still met (S6), because the next failover would otherwise need its seal. A drained
    standby leaves at once (S10), and one that is copying slots does not join yet (C3), unless strict mode
    could not commit without it.
    """
    all_standbys = sorted(standbys, key=lambda s: s.name)
    if mode == "async":
        return Choice(NO_QUORUM, enough=True, waiting_for=())

    usable = [s for s in all_standbys if _is_usable(s, present, leave_after_s)]
    ready = [s for s in usable if not s.drained and not s.copies_slots]
    needed = least_acknowledgements(len(all_standbys), most) if mode == "strict" else 1
    writable = _without(lambda s: s.unwritable, az, ready, needed)
    intact = _without(lambda s: s.differs, az, writable, needed)
    chosen = _spread(az, intact, present, most)
    if mode == "quorum":
        return Choice(waits(chosen, acknowledgements(len(chosen))), enough=True, waiting_for=())

    if len(chosen) < least_acknowledgements(len(all_standbys), most):
        chosen = _spread(az, usable, present, most)
    return _strict(all_standbys, chosen, present, most)


def _is_usable(standby: Standby, present: CommitQuorum, leave_after_s: float) -> bool:
    streams = standby.silent_s == 0
    may_stay = standby.name in present.members and standby.silent_s < leave_after_s
    return standby.fit and (streams or may_stay)


def least_acknowledgements(standbys: int, most: int = MOST_MEMBERS) -> int:
    """Return the minimum k in strict mode for this many configured standbys, reachable or not."""
    return acknowledgements(min(standbys, most))


def _without(
    has_defect: Callable[[Standby], bool], az: str, usable: list[Standby], needed: int
) -> list[Standby]:
    """Leave out the standbys with a defect, if the others protect commits as well (S12).

    A failover needs a member's seal. It may be the only one that has a commit, and must then be promoted.
    """
    sound = [s for s in usable if not has_defect(s)]
    streaming = [s for s in sound if s.silent_s == 0]
    spans_zones = any(s.az != az for s in streaming) or all(s.az == az for s in usable)
    if len(streaming) >= needed and spans_zones:
        return sound
    return usable


def _spread(az: str, usable: list[Standby], present: CommitQuorum, most: int) -> list[str]:
    """Pick as many members as allowed, at most k - 1 in the primary's zone, current members first."""
    ranked = sorted(usable, key=lambda s: (s.name not in present.members, s.name))
    elsewhere = [s.name for s in ranked if s.az != az][:most]
    near = [s.name for s in ranked if s.az == az][:most]
    if not elsewhere:
        return near
    for count in range(min(len(near), most - len(elsewhere)), 0, -1):
        if count <= acknowledgements(len(elsewhere) + count) - 1:
            return [*elsewhere, *near[:count]]
    return elsewhere


def has_room_for(standby: Standby, az: str, members: list[Standby]) -> bool:
    """True if `standby` would join these members of a primary in zone `az`, once it is fit."""
    present = waits([member.name for member in members], 1)
    return standby.name in _spread(az, [*members, standby], present, MOST_MEMBERS)


def _strict(all_standbys: list[Standby], chosen: list[str], present: CommitQuorum, most: int) -> Choice:
    """Keep k at or above `least_acknowledgements`, even if commits then block."""
    least = least_acknowledgements(len(all_standbys), most)
    waiting_for = tuple(s.name for s in all_standbys if s.name not in chosen)
    if len(chosen) >= least:
        k = max(least, acknowledgements(len(chosen)))
        return Choice(waits(chosen, k), enough=True, waiting_for=())
    if present.k >= least:
        return Choice(present, enough=True, waiting_for=waiting_for)
    return Choice(NO_QUORUM, enough=False, waiting_for=waiting_for)
