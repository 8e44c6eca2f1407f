"""Reads the WAL records that have a timestamp: transaction ends, restore points and promotions. Pure.

pg_waldump cannot do this job: the controller has no PostgreSQL, and plans restores of every major version.
The layouts are those of xlogrecord.h, xlog_internal.h and xact.h on little-endian hosts. WAL of another
version than CHECKED_VERSIONS raises FormatUnknown.
"""

from __future__ import annotations

import re
import struct
from bisect import bisect_right
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Literal

from primacy_base.common.postgres_versions import WAL_MAGIC, FormatUnknown

CHECKED_VERSIONS = (13, 14, 15, 16, 17, 18, 19)
PAGE = 8192
BACKUP_END_BYTES = 40  # of the record that ends a backup
_HEADER = 24
_LONG_HEADER = 40  # of a segment's first page
_RECORD_HEADER = 24
_CONTINUES = 1  # XLP_FIRST_IS_CONTRECORD
_VERSION_BY_MAGIC = {WAL_MAGIC[version]: version for version in CHECKED_VERSIONS}
# Resource managers.
_XLOG = 0
_XACT = 1
HEAP2 = 9
HEAP = 10

_FIRST_FILE_END = 47  # after the headers of the record, its first block and that block's image

# Kinds of _XLOG records.
_SHUTDOWN = 0x00
_SWITCH = 0x40
_RESTORE_POINT = 0x70
_END_OF_RECOVERY = 0x90

# Its offset in the struct CheckPoint (pg_control.h).
_CHECKPOINT_TIME = 64
_CHECKPOINT_TIME_SINCE_19 = 72
_EPOCH_US = 946_684_800_000_000  # PostgreSQL counts from the year 2000
_LENGTH = struct.Struct("<I").unpack_from

Kind = Literal["commit", "abort", "prepare", "restore point", "promotion", "shutdown"]
_XACT_KINDS: dict[int, Kind] = {0: "commit", 0x10: "prepare", 0x20: "abort", 0x30: "commit", 0x40: "abort"}


@dataclass(frozen=True, slots=True)
class Record:
    kind: Kind
    lsn: int
    end_lsn: int
    time_us: int
    xids: tuple[int, ...] = ()  # of a commit or abort: the transaction and its subtransactions
    name: str = ""  # of a restore point
    removes_files: bool = False  # of a commit


@dataclass(frozen=True, slots=True)
class PageRecord:
    """A record that changes pages of a table, or has their images."""

    lsn: int
    xid: int
    manager: int
    info: int
    body: bytes  # what follows the record's header


def start_of(end_lsn: int, length: int, segment_bytes: int) -> int:
    """The LSN of the short record that ends at `end_lsn`; a page header may interrupt it."""
    page = (end_lsn - 1) // PAGE * PAGE
    header = _HEADER if page % segment_bytes else _LONG_HEADER
    return end_lsn - length - (header if end_lsn - length < page + header else 0)


def shutdown_in(segment: bytes) -> Record | None:
    """The shutdown checkpoint that this segment begins with, as it does on a server that archives.

    Its time is rounded up: the record has whole seconds, and every commit precedes it.
    """
    magic, flags, _, address = struct.unpack_from("<HHIQ", segment)
    if not magic:  # the file was allocated, and never written
        return None
    version = _version(magic)

    length, info, manager = struct.unpack_from("<I12xBB", segment, _LONG_HEADER)
    if flags & _CONTINUES or (manager, info & 0xF0) != (_XLOG, _SHUTDOWN) or not length:
        return None
    main = _main_data(segment[_LONG_HEADER + _RECORD_HEADER : _LONG_HEADER + length])
    (seconds,) = struct.unpack_from(
        "<q", main, _CHECKPOINT_TIME_SINCE_19 if version >= 19 else _CHECKPOINT_TIME
    )
    begins = address + _LONG_HEADER
    return Record("shutdown", begins, begins + _aligned(length), (seconds + 1) * 1_000_000)


def final_shutdown_in(segment: bytes) -> Record | None:
    """The shutdown checkpoint that this segment begins with, if no record follows it."""
    record = shutdown_in(segment)
    return record if record and not _LENGTH(segment, record.end_lsn % len(segment))[0] else None


class _Stream:
    """Consecutive segments without their page headers."""

    def __init__(self, segments: Iterator[bytes]) -> None:
        self._segments = segments
        self.data = bytearray()
        self._offsets: list[int] = []  # where each page's content begins in `data`
        self._lsns: list[int] = []  # and in the WAL
        self.fresh: list[int] = []  # offsets of the pages that continue no record

        first = next(segments)
        magic, flags, _, self._lsn, rest = struct.unpack_from("<HHIQI", first)
        self.version = _version(magic)
        self.start = _aligned(rest) if flags & _CONTINUES else 0
        self._append(first)

    def _append(self, segment: bytes) -> None:
        view = memoryview(segment)
        for page in range(0, len(segment), PAGE):
            header = _HEADER if page else _LONG_HEADER
            if not segment[page + 2] & _CONTINUES:
                self.fresh.append(len(self.data))
            self._offsets.append(len(self.data))
            self._lsns.append(self._lsn + page + header)
            self.data += view[page + header : page + PAGE]
        self._lsn += len(segment)

    def reaches(self, offset: int) -> bool:
        """True if the archive has the WAL up to `offset`. Loads the following segments as needed."""
        while len(self.data) < offset:
            if (segment := next(self._segments, None)) is None:
                return False
            self._append(segment)
        return True

    def fresh_after(self, offset: int) -> float:
        index = bisect_right(self.fresh, offset)
        return self.fresh[index] if index < len(self.fresh) else float("inf")

    def lsn(self, offset: int) -> int:
        page = bisect_right(self._offsets, offset) - 1
        return self._lsns[page] + offset - self._offsets[page]


def read(segments: Iterator[bytes]) -> list[Record]:
    """The records that begin in the first segment. The others are read only to complete its last record."""
    stream = _Stream(segments)
    records = (_record(stream, offset, length) for offset, length in _walk(stream, {_XLOG, _XACT}))
    return [record for record in records if record]


def read_with_pages(segments: Iterator[bytes], filenodes: Iterable[int]) -> Iterator[Record | PageRecord]:
    """Yield what `read` returns, and the records about these tables' pages. A few others slip in."""
    stream = _Stream(segments)
    data = stream.data
    search = re.compile(b"|".join(re.escape(struct.pack("<I", one)) for one in filenodes)).search
    for offset, length in _walk(stream, {_XLOG, _XACT, HEAP2, HEAP}):
        if data[offset + 17] <= _XACT and (record := _record(stream, offset, length)):
            yield record
        elif search(data, offset + _RECORD_HEADER, offset + _FIRST_FILE_END):
            xid, info, manager = struct.unpack_from("<I8xBB", data, offset + 4)
            body = bytes(data[offset + _RECORD_HEADER : offset + length])
            yield PageRecord(stream.lsn(offset), xid, manager, info, body)


def _walk(stream: _Stream, managers: set[int]) -> Iterator[tuple[int, int]]:
    """Yield the offset and length of these resource managers' records that begin in the first segment."""
    data = stream.data
    limit = len(data)
    offset = int(min(stream.start, stream.fresh_after(0)))
    fresh = stream.fresh_after(offset)

    while offset < limit and (length := _LENGTH(data, offset)[0]):
        end = offset + ((length + 7) & ~7)
        if end > limit:
            is_other = offset + _RECORD_HEADER <= limit and data[offset + 17] not in managers
            if fresh >= limit and (is_other or not stream.reaches(end)):
                break
            fresh = stream.fresh_after(offset)

        if end > fresh:  # a crash cut this record short, and the WAL continues with the next page
            offset = int(fresh)
        else:
            if data[offset + 17] in managers:
                if data[offset + 17] == _XLOG and data[offset + 16] & 0xF0 == _SWITCH:
                    break
                yield offset, length
            offset = end
        if offset >= fresh:
            fresh = stream.fresh_after(offset)


def _record(stream: _Stream, offset: int, length: int) -> Record | None:
    xid, info, manager = struct.unpack_from("<I8xBB", stream.data, offset + 4)
    kind: Kind | None = _XACT_KINDS.get(info & 0x70)
    if manager == _XLOG:
        kinds: dict[int, Kind] = {_RESTORE_POINT: "restore point", _END_OF_RECOVERY: "promotion"}
        kind = kinds.get(info & 0xF0)
    if kind is None:
        return None

    main = _main_data(bytes(stream.data[offset + _RECORD_HEADER : offset + length]))
    (time_us,) = struct.unpack_from("<q", main, 16 if kind == "prepare" else 0)
    xids: tuple[int, ...] = ()
    if kind in ("commit", "abort"):
        xids = _xids(main, xid, stream.version) if info & 0x80 else (xid,)
    name = main[8:].partition(b"\0")[0].decode(errors="replace") if kind == "restore point" else ""

    end_lsn = stream.lsn(offset + _aligned(length) - 1) + 1
    removes_files = kind == "commit" and bool(info & 0x80 and main[8] & 4)
    return Record(kind, stream.lsn(offset), end_lsn, time_us + _EPOCH_US, xids, name, removes_files)


def _main_data(body: bytes) -> bytes:
    """Return the main data of a record without block references, skipping any origin and top-level xid."""
    offset = 0
    while body[offset] < 254:
        offset += 3 if body[offset] == 253 else 5
    return body[offset + (2 if body[offset] == 255 else 5) :]


def _xids(main: bytes, xid: int, version: int) -> tuple[int, ...]:
    """Return a record's transaction IDs. COMMIT PREPARED has its own after the arrays in `xinfo`."""
    (xinfo,) = _LENGTH(main, 8)
    offset = 20 if xinfo & 1 else 12
    subtransactions: tuple[int, ...] = ()
    for flag, item_bytes in ((2, 4), (4, 12), (256, 16 if version >= 18 else 12), (8, 16)):
        if xinfo & flag:
            (count,) = _LENGTH(main, offset)
            if flag == 2:
                subtransactions = struct.unpack_from(f"<{count}I", main, offset + 4)
            offset += 4 + count * item_bytes
    return (_LENGTH(main, offset)[0] if xinfo & 16 else xid, *subtransactions)


def _version(magic: int) -> int:
    """Return the major version that wrote a page. Raises FormatUnknown."""
    if magic not in _VERSION_BY_MAGIC:
        raise FormatUnknown(f"the WAL has the magic number 0x{magic:04X}")
    return _VERSION_BY_MAGIC[magic]


def _aligned(length: int) -> int:
    return (length + 7) & ~7
