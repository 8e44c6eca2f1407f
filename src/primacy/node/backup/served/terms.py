"""Finds in a cluster's own archive when each of its terms in a pair began. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from failover_agent.core.backup.archive import TimelineHistory
from primacy.node.backup.catalog import FIRST_TERMS, Catalog
from primacy.node.backup.restore.archived_wal import ArchivedWal, Reader
from primacy.node.backup.restore.times import from_seconds
from primacy.node.backup.served.periods import Period
from primacy.node.backup.wal_gaps import Backup


def unrecorded(stanza: str, catalog: Catalog, read: Reader, known: Collection[Period]) -> Iterator[Period]:
    """Yield the period of each term that has a backup, unless it is known."""
    first_backups = {backup.term: backup for backup in reversed(catalog.backups) if backup.term}
    for term, backup in first_backups.items():
        if any(is_term_of(period, stanza, backup) for period in known):
            continue

        line = catalog.lines.get(backup.timeline, TimelineHistory(backup.timeline, ()))
        timeline, fork_lsn = _promotion(catalog, line, term)
        since_us = from_seconds(backup.began)  # if the promotion's WAL has expired
        if fork_lsn:
            wal = ArchivedWal(catalog, line, read)
            numbers = [
                number
                for number in wal.numbers_from(fork_lsn)[:2]
                if number * wal.segment_bytes < backup.end_lsn
            ]
            promotions = (
                one for one in wal.forward(numbers) if one.kind == "promotion" and one.lsn >= fork_lsn
            )
            since_us = next((record.time_us for record in promotions), since_us)
        yield Period(since_us, stanza, timeline, term=term, follows_partner=bool(fork_lsn))


def is_term_of(period: Period, stanza: str, backup: Backup) -> bool:
    return (period.stanza, period.term) == (stanza, backup.term)


def _promotion(catalog: Catalog, line: TimelineHistory, term: int) -> tuple[int, int]:
    """Return the term's first timeline, and the LSN at which it left the partner's; 0 if it followed none.

    A term and its timelines are both odd or both even. Those from before the pair may be either.
    """
    timeline = line.timeline
    for parent, fork_lsn in reversed(line.ends):
        if parent % 2 != term % 2:
            was_writer = parent in catalog.last_segments or any(not one.term for one in catalog.backups)
            return timeline, 0 if term <= FIRST_TERMS and was_writer else fork_lsn
        timeline = parent
    return timeline, 0
