"""Which WAL this node may put into the archive (N6), must offer to it again (N8), and may take from it (N6).

Invariant: into the archive goes only what the holder of the lease wrote, and out of it comes only the
line that the holder is on: an old timeline up to the recorded fork, never past it. Otherwise a deposed
primary archives WAL beyond the fork, and a standby that has not heard of the fork yet replays it.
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
    """The timelines of the cluster's history, as the node that serves knows them."""

    timeline: int
    ends: tuple[tuple[int, int], ...]  # of its ancestors: timeline, where it was left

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
    """What the archive may lack of the WAL that this standby received: PostgreSQL never archives it."""

    after: str  # the last segment that is known to be archived; empty: none is
    ends: tuple[tuple[int, int], ...]  # of the cluster's line: each timeline, and where it ends

    def among(self, names: Iterable[str], segment_bytes: int) -> list[str]:
        """Those of these complete segments and histories of timelines that are to be archived again.

        No segment that reaches past its timeline's end. → a standby followed its new primary while it
        received segment 8, PostgreSQL called what it had of it complete, and the archive had another
        segment 8: it refused this one, and all that came after.

        Histories, because a restore finds the latest timeline by them, and stops at one that is missing.
        """
        ends, archived, newest = dict(self.ends), 0, 0
        if (last := _SEGMENT.fullmatch(self.after)) and (left := ends.get(int(last[1], 16))):
            archived, newest = min(_end(last, segment_bytes), left), int(last[1], 16)

        def is_lacked(name: str) -> bool:
            if segment := _SEGMENT.fullmatch(name):
                return archived < _end(segment, segment_bytes) <= ends.get(int(segment[1], 16), 0)
            history = _HISTORY.fullmatch(name)
            return history is not None and int(history[1], 16) in ends and int(history[1], 16) > newest

        return sorted(filter(is_lacked, names))


def unarchived(standby: Server, last_archived: str) -> Unarchived:
    line = line_of(standby)
    return Unarchived(last_archived, (*line.ends, (line.timeline, standby.received_lsn)))


def why_not_archive(mine: HeldLease | None, name: str) -> str:
    """Empty when the file may be archived. `mine` is the lease while it is valid."""
    if not (_SEGMENT.fullmatch(name) or _PART_OF_ONE.fullmatch(name) or _HISTORY.fullmatch(name)):
        return f"{name!r} is no file of WAL"
    return "" if mine is not None and _HISTORY.fullmatch(name) else why_not_back_up(mine)


def why_not_back_up(mine: HeldLease | None) -> str:
    """Empty when a backup may run here: beside the one primary of the cluster, and nowhere else."""
    if mine is None:
        return "this node does not hold the lease"
    return "" if mine.was_primary else f"this node was not seen as primary in epoch {mine.epoch} yet"


def why_not_restore(line: TimelineHistory | None, name: str, segment_bytes: int) -> str:
    """Empty when the file may be taken. `line` is None while no node serves, or none is heard."""
    if _PART_OF_ONE.fullmatch(name):
        return ""
    segment, history = _SEGMENT.fullmatch(name), _HISTORY.fullmatch(name)
    if not segment and not history:
        return f"{name!r} is no file of WAL"
    if line is None:
        return "no node serves, so nobody can say where the old timelines end"
    timeline = int(name[:8], 16)
    if timeline == line.timeline:
        return ""
    fork = line.end_of(timeline)
    if fork is None:
        return (
            f"timeline {timeline} is not in the history of timeline {line.timeline}, on which the primary is"
        )
    if segment and (end := _end(segment, segment_bytes)) > fork:
        return f"it reaches up to {show(end)}, and timeline {timeline} was left at {show(fork)}"
    return ""


def is_streamed(line: TimelineHistory | None, oldest_wal: int, name: str, segment_bytes: int) -> bool:
    """Whether the primary, whose WAL begins at `oldest_wal`, sends a standby what this file has.

    Histories, too: a standby gets them before the first WAL.
    """
    if line is None or not oldest_wal:
        return False
    segment = _SEGMENT.fullmatch(name)
    return _end(segment, segment_bytes) > oldest_wal if segment else _HISTORY.fullmatch(name) is not None


def is_of_today(line: TimelineHistory | None, name: str) -> bool:
    """Whether it is a segment of the primary's own timeline."""
    return line is not None and is_segment(name) and int(name[:8], 16) == line.timeline


def _end(segment: re.Match[str], segment_bytes: int) -> int:
    high, low = int(segment[2], 16), int(segment[3], 16)
    return (high << 32) + (low + 1) * segment_bytes
