"""Decide which WAL this node may archive (N6), must archive again (N8), and may restore (N6).

Invariant: only WAL written by the lease holder is archived, and only WAL in the holder's timeline history is
restored: an old timeline up to its fork, never beyond. Otherwise a deposed primary could archive WAL beyond
the fork, and a standby that does not know of the fork would replay it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass

from failover_agent.core.model import Server
from failover_agent.core.replication.lsn import show
from failover_agent.core.snapshot import HeldLease

_SEGMENT = re.compile(r"([0-9A-F]{8})([0-9A-F]{8})([0-9A-F]{8})")
_PART_OF_ONE = re.compile(r"[0-9A-F]{24}(\.partial|\.[0-9A-F]{8}\.backup)")
_HISTORY = re.compile(r"([0-9A-F]{8})\.history")


@dataclass(frozen=True, slots=True)
class TimelineHistory:
    """The cluster's timeline history, as the primary knows it."""

    timeline: int
    ends: tuple[tuple[int, int], ...]  # each ancestor timeline, and the LSN at which it was left

    def end_of(self, timeline: int) -> int | None:
        return dict(self.ends).get(timeline)

    def includes(self, timeline: int) -> bool:
        return timeline == self.timeline or self.end_of(timeline) is not None


def line_of(server: Server) -> TimelineHistory:
    return TimelineHistory(server.timeline, tuple((fork.timeline, fork.lsn) for fork in server.history))


def is_segment(name: str) -> bool:
    return _SEGMENT.fullmatch(name) is not None


@dataclass(frozen=True, slots=True)
class Unarchived:
    """WAL that this standby received and the archive may lack: PostgreSQL never archives it."""

    after: str  # the last segment that is known to be archived; empty: none is
    ends: tuple[tuple[int, int], ...]  # the cluster's history: each timeline, and where it ends

    def among(self, names: Iterable[str], segment_bytes: int) -> list[str]:
        """Return the complete segments and history files among `names` that must be archived again.

        A segment that extends past its timeline's end is excluded. PostgreSQL may consider it complete after
        a timeline switch, but the archive has a different version and would reject it, blocking all later
        WAL.

        History files are included because a restore finds the latest timeline through them, and stops at a
        gap.
        """
        ends = dict(self.ends)
        archived = 0
        newest = 0
        if last := _SEGMENT.fullmatch(self.after):
            timeline = int(last[1], 16)
            if left_at := ends.get(timeline):
                archived = min(_end(last, segment_bytes), left_at)
                newest = timeline

        def is_lacked(name: str) -> bool:
            if segment := _SEGMENT.fullmatch(name):
                timeline_end = ends.get(int(segment[1], 16), 0)
                return archived < _end(segment, segment_bytes) <= timeline_end
            history = _HISTORY.fullmatch(name)
            return history is not None and int(history[1], 16) in ends and int(history[1], 16) > newest

        return sorted(filter(is_lacked, names))


def unarchived(standby: Server, last_archived: str) -> Unarchived:
    line = line_of(standby)
    return Unarchived(last_archived, (*line.ends, (line.timeline, standby.received_lsn)))


def why_not_archive(held_lease: HeldLease | None, name: str) -> str:
    """Return why the file may not be archived; empty if it may. `held_lease` must be valid."""
    if not (_SEGMENT.fullmatch(name) or _PART_OF_ONE.fullmatch(name) or _HISTORY.fullmatch(name)):
        return f"{name!r} is not a WAL file"
    if held_lease is not None and _HISTORY.fullmatch(name):
        return ""
    return why_not_back_up(held_lease)


def why_not_back_up(held_lease: HeldLease | None) -> str:
    """Return why a backup may not run here; empty if it may. Backups run only on the primary."""
    if held_lease is None:
        return "this node does not hold the lease"
    if not held_lease.was_primary:
        return f"this node was not seen as primary in epoch {held_lease.epoch} yet"
    return ""


def why_not_restore(line: TimelineHistory | None, name: str, segment_bytes: int) -> str:
    """Return why the file may not be restored; empty if it may. `line` is None if no primary is known."""
    if _PART_OF_ONE.fullmatch(name):
        return ""
    segment = _SEGMENT.fullmatch(name)
    history = _HISTORY.fullmatch(name)
    if not segment and not history:
        return f"{name!r} is not a WAL file"
    if line is None:
        return "no node serves, so the ends of the old timelines are unknown"

    timeline = int(name[:8], 16)
    if timeline == line.timeline:
        return ""
    fork = line.end_of(timeline)
    if fork is None:
        return f"timeline {timeline} is not in the history of the primary's timeline {line.timeline}"
    if not segment:
        return ""
    end = _end(segment, segment_bytes)
    if end > fork:
        return f"it extends to {show(end)}, but timeline {timeline} ended at {show(fork)}"
    return ""


def is_streamed(line: TimelineHistory | None, oldest_wal: int, name: str, segment_bytes: int) -> bool:
    """True if the primary, whose WAL begins at `oldest_wal`, can stream this segment or history file."""
    if line is None or not oldest_wal:
        return False
    if segment := _SEGMENT.fullmatch(name):
        return _end(segment, segment_bytes) > oldest_wal
    return _HISTORY.fullmatch(name) is not None


def is_of_today(line: TimelineHistory | None, name: str) -> bool:
    """True if `name` is a segment of the primary's current timeline."""
    return line is not None and is_segment(name) and int(name[:8], 16) == line.timeline


def _end(segment: re.Match[str], segment_bytes: int) -> int:
    high = int(segment[2], 16)
    low = int(segment[3], 16)
    return (high << 32) + (low + 1) * segment_bytes
