"""The archived WAL along the history of one timeline, searchable by time and LSN. Pure."""

from __future__ import annotations

from array import array
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, groupby

from failover_agent.core.backup.archive import TimelineHistory
from primacy.node.backup import wal_gaps
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.restore.wal_records import Record
from primacy.node.backup.wal_gaps import Backup

# Returns the records that begin in the first of these consecutive segments (`wal_records.read`).
Reader = Callable[[Iterator[str]], Sequence[Record]]
# A transaction reads the clock before it writes its commit record, so timestamps are slightly out of order.
DISORDER_US = 1_000_000
CACHED_SEGMENTS = 8


class ArchivedWal:
    def __init__(self, catalog: Catalog, line: TimelineHistory, read: Reader) -> None:
        self.line = line
        self.segment_bytes = catalog.segment_bytes
        self.ranges = wal_gaps.wal_ranges(catalog.archived, line, self.segment_bytes)
        self.numbers = array("q", chain.from_iterable(self.ranges))
        self.backups = [backup for backup in catalog.backups if wal_gaps.is_on(line, backup)]
        self.backups.sort(key=lambda backup: backup.end_lsn)
        self._read = read
        self._cache: dict[int, Sequence[Record]] = {}
        self._without_records: set[int] = set()  # a large transaction fills more than the cache holds

    def name(self, number: int) -> str:
        timeline = wal_gaps.timeline_of(self.line, number, self.segment_bytes)
        return wal_gaps.name_of(timeline, number, self.segment_bytes)

    def timeline_at(self, lsn: int) -> int:
        """The timeline that wrote the record at this LSN."""
        return next((timeline for timeline, end in self.line.ends if lsn < end), self.line.timeline)

    def range_at(self, lsn: int) -> range:
        """The unbroken range of segments that has this LSN; empty if it is not archived."""
        return next((segments for segments in self.ranges if lsn // self.segment_bytes in segments), range(0))

    def backups_in(self, segments: range) -> list[Backup]:
        """Return the backups whose own WAL is in this range, oldest first."""
        size = self.segment_bytes
        return [
            b for b in self.backups if b.begin_lsn // size in segments and (b.end_lsn - 1) // size in segments
        ]

    def files(self, first: int, last: int) -> tuple[tuple[str, str], ...]:
        """The first and last file name on each timeline, for this range of segments."""
        spans = []
        for _, same_timeline in groupby(map(self.name, range(first, last + 1)), lambda name: name[:8]):
            names = list(same_timeline)
            spans.append((names[0], names[-1]))
        return tuple(spans)

    def records(self, number: int) -> Sequence[Record]:
        if number in self._without_records:
            return ()
        if number in self._cache:
            return self._cache[number]

        following = range(number, self.range_at(number * self.segment_bytes).stop)
        records = self._read(map(self.name, following))
        if not records:
            self._without_records.add(number)
            return ()

        if len(self._cache) >= CACHED_SEGMENTS:
            del self._cache[next(iter(self._cache))]
        self._cache[number] = records
        return records

    def forward(self, numbers: Iterable[int]) -> Iterator[Record]:
        for number in numbers:
            yield from self.records(number)

    def backward(self, numbers: Sequence[int]) -> Iterator[Record]:
        for number in reversed(numbers):
            yield from reversed(self.records(number))

    def numbers_from(self, lsn: int) -> Sequence[int]:
        return self.numbers[bisect_left(self.numbers, lsn // self.segment_bytes) :]

    def around(self, time_us: int) -> tuple[Record | None, Record | None]:
        """The first record that is later than this time, and the one before it: (before, after)."""
        start = self._index_of_first_later(time_us)

        # Timestamps are out of order, so the segments before it may have a later record too.
        while start > 0:
            start -= 1
            records = self.records(self.numbers[start])
            if records and records[0].time_us < time_us - DISORDER_US:
                break

        before = None
        for record in self.forward(self.numbers[start:]):
            if record.time_us > time_us:
                return before, record
            before = record
        return before, None

    def _index_of_first_later(self, time_us: int) -> int:
        """Bisect `numbers` for the first segment with a later record. A segment may have no records."""
        low = 0
        high = len(self.numbers)
        middle = min(self._index_of_backup_before(time_us), high - 1)
        while low < high:
            index = next((i for i in range(middle, high) if self.records(self.numbers[i])), None)
            if index is None or any(one.time_us > time_us for one in self.records(self.numbers[index])):
                high = middle
            else:
                low = index + 1
            middle = (low + high) // 2
        return low

    def _index_of_backup_before(self, time_us: int) -> int:
        """Return where the last backup before this time ends. A search that begins there skips older WAL."""
        ends = (backup.end_lsn for backup in self.backups if backup.ended <= time_us / 1e6)
        return bisect_left(self.numbers, max(ends, default=0) // self.segment_bytes)

    def last_time_before(self, number: int) -> float | None:
        """Return the time, in seconds, of the last record in the range of segments before this one."""
        record = next(self.backward(self.range_at((number - 1) * self.segment_bytes)), None)
        return record.time_us / 1e6 if record else None
