"""Choose the WAL that a takeover replays from the partner's archive (X9). Pure.

Invariant: all of it lies in the history of the archive's newest timeline. The archive also has what a
failover or an in-place restore has abandoned: an older timeline's WAL beyond the fork.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from failover_agent.core.model import Fork, Server
from failover_agent.core.replication.lsn import show


@dataclass(frozen=True, slots=True)
class Listing:
    """The partner's archive, from a standby's position on."""

    segment_bytes: int
    # by timeline; with those that the standby has streamed, without those that only reserve an ID (N2)
    histories: Mapping[int, tuple[Fork, ...]]
    segments: frozenset[tuple[int, int]]  # timeline and start
    partial: frozenset[tuple[int, int]] = frozenset()  # likewise; a promotion archives its last segment so
    has_system: bool = True  # False: the partner has never archived WAL with this system identifier


@dataclass(frozen=True, slots=True)
class Segment:
    timeline: int
    start: int
    end: int  # short of the segment's end if the timeline was left there: the rest must not be replayed
    is_partial: bool = False


@dataclass(frozen=True, slots=True)
class ReplayPlan:
    segments: tuple[Segment, ...] = ()
    left_out: str = ""  # why later WAL in the archive cannot be replayed; empty: there is none


def plan_replay(standby: Server, listing: Listing) -> ReplayPlan:
    """Return the segments that continue the standby's WAL, up to the first that is missing."""
    if not listing.has_system:
        return ReplayPlan(left_out="it has no WAL of this database system")

    newest = max([standby.timeline, *listing.histories])
    forks = listing.histories.get(newest, standby.history)
    position = standby.received_lsn
    shared_until = next((fork.lsn for fork in forks if fork.timeline == standby.timeline), 0)
    if newest != standby.timeline and position > shared_until:
        return ReplayPlan(left_out=f"its timeline {newest} branched off before {show(position)}")

    size = listing.segment_bytes
    segments: list[Segment] = []
    while position % size == 0 or not segments:
        segment = _segment_after(position, newest, forks, listing)
        if segment is None:
            break
        segments.append(segment)
        position = segment.end

    ends = {fork.timeline: fork.lsn for fork in forks}
    has_gap = any(
        start > position and (timeline == newest or start < ends.get(timeline, 0))
        for timeline, start in listing.segments
    )
    return ReplayPlan(tuple(segments), f"it has a gap at {show(position)}" if has_gap else "")


def _segment_after(position: int, newest: int, forks: tuple[Fork, ...], listing: Listing) -> Segment | None:
    """Return the file that reaches furthest beyond `position`.

    A timeline's first segment repeats the WAL before its fork. Until that is archived, the parent's will do.
    """
    start = position - position % listing.segment_bytes
    end = start + listing.segment_bytes
    for line in (Fork(newest, end), *reversed(forks)):
        reaches = min(line.lsn, end)
        if (line.timeline, start) in listing.segments and reaches > position:
            return Segment(line.timeline, start, reaches)

        if (line.timeline, start) in listing.partial:
            # Of several promotions within one segment, it is not known which has archived this file.
            every_fork = (fork for history in listing.histories.values() for fork in history)
            ends = [fork.lsn for fork in every_fork if fork.timeline == line.timeline and fork.lsn > start]
            reaches = min([reaches, *ends])
            if position < reaches < end:
                return Segment(line.timeline, start, reaches, is_partial=True)
    return None
