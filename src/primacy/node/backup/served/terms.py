"""Finds in a cluster's own archive when each of its terms in a pair began. Pure.

A term and its timelines are both odd or both even. Timelines from before the pair may be either.
"""

from __future__ import annotations

from collections.abc import Iterator

from failover_agent.core.backup.archive import TimelineHistory
from primacy.node.backup.catalog import FIRST_TERMS, Catalog
from primacy.node.backup.restore.archived_wal import ArchivedWal, Reader
from primacy.node.backup.restore.times import from_seconds
from primacy.node.backup.served.periods import Period, Served


def unrecorded(served: Served, catalog: Catalog, read: Reader) -> Iterator[Period]:
    """Yield the period of each of this cluster's terms that the record lacks."""
    first_backups = {backup.term: backup for backup in reversed(catalog.backups) if backup.term}
    has_written_alone = any(not backup.term for backup in catalog.backups)
    for term, backup in first_backups.items():
        if served.has_term(term):
            continue

        line = catalog.lines.get(backup.timeline, TimelineHistory(backup.timeline, ()))
        timeline, fork_lsn = _first_timeline(line, term)
        if term <= FIRST_TERMS and has_written_alone:
            fork_lsn = 0
        promoted_us = _promoted_us(catalog, line, fork_lsn, read)  # 0 once that WAL has expired
        since_us = min(promoted_us or 1 << 63, from_seconds(backup.began + 1))
        yield Period(since_us, served.stanza, timeline, term=term, follows_partner=bool(fork_lsn))

    if served.partner and catalog.line:
        yield from _without_backup(served, catalog, catalog.line, read)


def _without_backup(
    served: Served, catalog: Catalog, line: TimelineHistory, read: Reader
) -> Iterator[Period]:
    """Yield the current term while its first backup runs, which may take hours. Its number is not known."""
    timeline, fork_lsn = _first_timeline(line, line.timeline)
    parent = max((ended for ended, _ in line.ends if ended < timeline), default=0)
    if any(backup.timeline >= parent for backup in catalog.backups):
        return
    if promoted_us := _promoted_us(catalog, line, fork_lsn, read):
        yield Period(promoted_us, served.stanza, timeline, follows_partner=True)


def _first_timeline(line: TimelineHistory, term: int) -> tuple[int, int]:
    """Return the term's first timeline, and the LSN at which it left the partner's; 0 if it followed none."""
    timeline = line.timeline
    for parent, fork_lsn in reversed(line.ends):
        if parent % 2 != term % 2:
            return timeline, fork_lsn
        timeline = parent
    return timeline, 0


def _promoted_us(catalog: Catalog, line: TimelineHistory, fork_lsn: int, read: Reader) -> int:
    """Return the time of the promotion at this LSN; 0 if the archive lacks its record."""
    wal = ArchivedWal(catalog, line, read)
    segments = wal.range_at(fork_lsn) if fork_lsn else range(0)
    first = fork_lsn // wal.segment_bytes
    records = wal.forward(number for number in (first, first + 1) if number in segments)
    return next((one.time_us for one in records if one.kind == "promotion" and one.lsn >= fork_lsn), 0)
