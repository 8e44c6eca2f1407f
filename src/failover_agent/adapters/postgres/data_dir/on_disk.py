"""Reads a data directory without a running server: control file, timeline history and WAL segments.

The formats are pg_controldata's untranslated output, xlog_internal.h for page headers, and timeline.c for
history files. WAL of an unknown version raises DataDirectoryRefused, so that its end is Unknown.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
from collections import deque
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from itertools import islice, takewhile
from pathlib import Path

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.failover.promotion import TimelineStart
from failover_agent.core.model import Fork, Unknown
from failover_agent.core.replication import lsn
from failover_agent.core.replication.history import parse_history as parse_history
from failover_agent.core.replication.reinit import SINGLE_COPY
from failover_agent.errors import DataDirectoryDamaged, DataDirectoryRefused, HalfClonedDirectory
from primacy_base.common import postgres_versions, programs

PROGRAM_TIMEOUT_S = 5.0
BRIEF_S = 1.0  # while a caller waits for the server to stop
WALDUMP_TIMEOUT_S = 30.0

# Settings that must not be lower on a standby than on its primary, by pg_controldata's label.
REQUIRED = {
    "max_connections setting": "max_connections",
    "max_worker_processes setting": "max_worker_processes",
    "max_wal_senders setting": "max_wal_senders",
    "max_prepared_xacts setting": "max_prepared_transactions",
    "max_locks_per_xact setting": "max_locks_per_transaction",
}
SHUT_DOWN = "shut down"  # the state after a primary's clean shutdown
_CLEAN_STATES = frozenset({SHUT_DOWN, "shut down in recovery"})
_SEGMENT = re.compile(r"^[0-9A-F]{24}$")
_RECORD = re.compile(
    r"len \(rec/tot\):\s*\d+/\s*(?P<total>\d+),.*? lsn: (?P<lsn>[0-9A-F]+/[0-9A-F]+),.*? desc: (?P<desc>\S+)"
)
_SHORT_HEADER = 24
_LONG_HEADER = 40
_ALIGN = 8
_CONTROL_BYTES = 8192
# A record may span segments. This many hold the longest possible one (1 GB).
_SEARCHED_SEGMENTS = 70


@dataclass(frozen=True, slots=True)
class ControlFile:
    """The fields of the control file that the agent uses."""

    system_identifier: str
    state: str
    checkpoint_timeline: int
    recovery_timeline: int  # 0 when there is none
    recovery_end: int  # the minimum recovery point; 0 if there is none
    segment_bytes: int
    page_bytes: int
    required: Mapping[str, int] = field(default_factory=dict)  # minimum settings for a standby of this WAL
    checkpoint: int = 0
    fake_lsn: int = 0  # the counter that stands in for LSNs in unlogged indexes

    @property
    def clean(self) -> bool:
        return self.state in _CLEAN_STATES

    @property
    def timeline(self) -> int:
        """The current timeline. Until the first checkpoint after a promotion, it is the recovery timeline."""
        return max(self.checkpoint_timeline, self.recovery_timeline)


# Cached by the file's content: a switchover reads it a dozen times, as does each check of a stopped server.
_last_read: dict[bytes, ControlFile] = {}


def parse_control(text: str) -> ControlFile:
    """Parse pg_controldata's output. Raises DataDirectoryRefused if a line is missing."""
    lines = dict(line.split(":", 1) for line in text.splitlines() if ":" in line)
    try:
        return ControlFile(
            system_identifier=lines["Database system identifier"].strip(),
            state=lines["Database cluster state"].strip(),
            checkpoint_timeline=int(lines["Latest checkpoint's TimeLineID"]),
            recovery_timeline=int(lines["Min recovery ending loc's timeline"]),
            recovery_end=lsn.parse(lines["Minimum recovery ending location"].strip()),
            segment_bytes=int(lines["Bytes per WAL segment"]),
            page_bytes=int(lines["WAL block size"]),
            required={name: int(lines[label]) for label, name in REQUIRED.items()},
            checkpoint=lsn.parse(lines["Latest checkpoint location"].strip()),
            fake_lsn=lsn.parse(lines["Fake LSN counter for unlogged rels"].strip()),
        )
    except (KeyError, ValueError) as error:
        raise DataDirectoryRefused(
            f"cannot parse pg_controldata's output: {error}", hint="Run pg_controldata manually."
        ) from error


def read_control(plan: PostgresPlan, data_dir: Path | None = None) -> ControlFile:
    """Read the control file. Raises DataDirectoryRefused."""
    where = data_dir or plan.data_dir
    refuse_half_cloned(where)
    content = _in_memory(where / "global/pg_control")
    if (cached := _last_read.get(content)) is not None:
        return cached
    control = _by_pg_controldata(plan, where)
    if content and content == _in_memory(where / "global/pg_control"):
        _last_read.clear()
        _last_read[content] = control
    return control


def _in_memory(path: Path) -> bytes:
    """Read the file from the page cache only, because the volume may hang. Empty if it is not cached."""
    content = bytearray(_CONTROL_BYTES)
    with contextlib.suppress(OSError), path.open("rb", buffering=0) as file:
        if os.preadv(file.fileno(), [content], 0, os.RWF_NOWAIT) == len(content):
            return bytes(content)
    return b""


def _by_pg_controldata(plan: PostgresPlan, where: Path) -> ControlFile:
    try:
        done = programs.run((plan.program("pg_controldata"), "-D", str(where)), timeout_s=PROGRAM_TIMEOUT_S)
    except (programs.TookTooLong, OSError) as error:
        raise DataDirectoryRefused(
            f"{where} cannot be read: {error}", hint="Check `journalctl -k` for disk errors."
        ) from error
    if not done.ok or postgres_versions.reports_damage(done.err + done.out):
        raise DataDirectoryDamaged.about(
            f"the control file of {where}",
            value=f"damaged: {done.error_line()}",
            expected="a valid checksum",
            hint=f"If another node is the primary, run `primacy reinit {plan.node}`. {SINGLE_COPY}",
        )
    return parse_control(done.out)


def is_shut_down(plan: PostgresPlan) -> bool:
    """True if the control file shows a clean shutdown. False if it cannot be read within BRIEF_S."""
    argv = (plan.program("pg_controldata"), "-D", str(plan.data_dir))
    try:
        done = programs.run(argv, timeout_s=BRIEF_S)
        return parse_control(done.out).clean and not postgres_versions.reports_damage(done.err + done.out)
    except (programs.TookTooLong, OSError, DataDirectoryRefused):
        return False


def refuse_half_cloned(where: Path) -> None:
    """Raise HalfClonedDirectory if the control file, which pg_basebackup writes last, is missing."""
    if (where / "global/pg_control").exists() or not where.is_dir() or not any(where.iterdir()):
        return
    found = "PG_VERSION" if (where / "PG_VERSION").exists() else "files, no PG_VERSION"
    raise HalfClonedDirectory.about(
        f"data directory {where}",
        value=f"{found} and no global/pg_control",
        expected="a complete data directory, or none",
        hint=f"A clone was interrupted here. Move {where} aside; the agent then clones the primary.",
    )


def read_history(wal_dir: Path, timeline: int) -> tuple[Fork, ...]:
    """Return a timeline's forks. Empty for timeline 1, and if the history file is missing or unreadable."""
    try:
        return parse_history((wal_dir / f"{timeline:08X}.history").read_text())
    except (OSError, ValueError):
        return ()


@dataclass(frozen=True, slots=True)
class Segment:
    path: Path
    timeline: int
    start: int  # WAL position of its first byte


def written_segments(wal_dir: Path, segment_bytes: int, *, partial: bool = False) -> list[Segment]:
    """Return the segments whose content matches their name, sorted by timeline and position.

    PostgreSQL renames recycled segments for future use, but their first page still has the old address. With
    `partial`, include the last segment of an earlier timeline, which a promotion renames for the archive.
    """
    return list(filter(_is_written, _named_segments(wal_dir, segment_bytes, partial=partial)))


def newest_segments(
    wal_dir: Path, segment_bytes: int, timeline: int, flushed_lsn: int = 0
) -> Iterator[Segment]:
    """Yield a timeline's written segments from the newest backwards, and read no others than needed.

    A primary writes its segments in order. So from `flushed_lsn` on, the first recycled one ends the WAL.
    """
    named = [segment for segment in _named_segments(wal_dir, segment_bytes) if segment.timeline == timeline]
    for index, segment in enumerate(named):
        holds_flushed = segment.start < flushed_lsn <= segment.start + segment_bytes
        if holds_flushed and (written := list(takewhile(_holds_own_wal, named[index:]))):
            yield from reversed(written)
            yield from filter(_holds_own_wal, reversed(named[:index]))
            return

    yield from filter(_holds_own_wal, reversed(named))


def _named_segments(wal_dir: Path, segment_bytes: int, *, partial: bool = False) -> list[Segment]:
    """Return the segments by their names alone, sorted by timeline and position."""
    found = []
    for path in wal_dir.iterdir():
        if _SEGMENT.match(path.name.removesuffix(".partial") if partial else path.name):
            found.append(segment_at(path, segment_bytes))
    return sorted(found, key=lambda segment: (segment.timeline, segment.start))


def segment_at(path: Path, segment_bytes: int) -> Segment:
    """Return the segment that a file's name stands for."""
    timeline, high, low = (int(path.name[i : i + 8], 16) for i in (0, 8, 16))
    return Segment(path, timeline, (high << 32) + low * segment_bytes)


def _is_written(segment: Segment) -> bool:
    return _first_header(segment) is not None


def _holds_own_wal(segment: Segment) -> bool:
    """True if the segment was written on its timeline, or is the one in which that timeline began.

    A promotion recycles the parent timeline's segments after the fork in the order of the directory
    (xlog.c, RemoveNonParentXlogFiles). One may keep its number, and then only the page's timeline differs.
    """
    header = _first_header(segment)
    if header is None:
        return False
    if postgres_versions.wal_page_timeline(header) >= segment.timeline:
        return True

    history = read_history(segment.path.parent, segment.timeline)
    return not history or segment.start < history[-1].lsn


def _first_header(segment: Segment) -> bytes | None:
    """Return the header of the first page, or None if it has another address than the file's name says."""
    try:
        with segment.path.open("rb", 0) as file:
            header = file.read(_SHORT_HEADER)
        return header if postgres_versions.wal_page_address(header) == segment.start else None
    except FileNotFoundError:  # a running server has just recycled it
        return None
    except postgres_versions.FormatUnknown as error:  # None would understate this node's WAL
        raise DataDirectoryRefused(f"{segment.path}: {error.message}", hint=error.hint) from error


def segment_name(timeline: int, position: int, segment_bytes: int) -> str:
    """The file that holds `position` (xlog_internal.h, XLogFileName)."""
    number = position // segment_bytes
    per_log = (1 << 32) // segment_bytes
    return f"{timeline:08X}{number // per_log:08X}{number % per_log:08X}"


def timeline_start(plan: PostgresPlan, timeline: int) -> TimelineStart | Unknown:
    """Return where `timeline` forked, and a digest of its first record (nearly always END_OF_RECOVERY).

    That record has the time of the promotion and a checksum, so no two promotions share it. The digest is
    empty if the segment has been recycled (and an older agent did not record it).
    """
    if timeline == 1:
        return TimelineStart(1, 0, "")
    history = read_history(plan.wal_dir, timeline)
    if not history:
        return Unknown(f"the history of timeline {timeline} is not in {plan.wal_dir}")
    fork = history[-1].lsn
    try:
        name = segment_name(timeline, fork, read_control(plan).segment_bytes)
        records = list(waldump(plan, plan.wal_dir, fork, name, name, most=1))
    except (DataDirectoryRefused, programs.TookTooLong, OSError) as error:
        return Unknown(f"the first record of timeline {timeline} cannot be read: {error}")
    first = next(iter(records), "")
    return TimelineStart(timeline, fork, hashlib.sha256(first.encode()).hexdigest() if first else "")


@dataclass(frozen=True, slots=True)
class Flushed:
    """A WAL position that a primary on this timeline reported as flushed; 0 if none is known."""

    timeline: int = 0
    lsn: int = 0


def wal_end(plan: PostgresPlan, flushed: Flushed = Flushed()) -> int | Unknown:
    """Return the end of the last complete record on disk, read from the segments (N3).

    WAL before `flushed` is skipped. That is nearly all of a busy server's last segment: a hundred thousand
    records for which every client would wait.
    """
    try:
        control = read_control(plan)
        flushed_lsn = flushed.lsn if flushed.timeline == control.timeline else 0
        end = end_on(plan, control, control.timeline, flushed_lsn)
    except (DataDirectoryRefused, OSError, programs.TookTooLong) as error:
        return Unknown(f"the local WAL cannot be read: {error}")
    return end or Unknown(f"no readable WAL of timeline {control.timeline} in {plan.wal_dir}")


def end_on(plan: PostgresPlan, control: ControlFile, timeline: int, flushed_lsn: int = 0) -> int:
    """Return the end of the last complete record on `timeline`, or 0 if there is none.

    Raises DataDirectoryRefused, OSError, TookTooLong.
    """
    segments = newest_segments(plan.wal_dir, control.segment_bytes, timeline, flushed_lsn)
    last = None
    for segment in islice(segments, _SEARCHED_SEGMENTS):
        last = last or segment
        end = _last_end(plan, control, segment, last, flushed_lsn)
        if end:
            return end
    return 0


def _last_end(
    plan: PostgresPlan, control: ControlFile, segment: Segment, last: Segment, flushed_lsn: int
) -> int:
    """End of the last record that begins in `segment` or after it; 0 when none begins there."""
    page = (flushed_lsn - 1) // control.page_bytes * control.page_bytes
    if segment.start < page < segment.start + control.segment_bytes:
        records = _records_from(plan, segment, last, page)
        # A record that begins before `flushed_lsn` belongs to the flushed chain; so does what follows.
        if records and record_start(records[0]) < flushed_lsn:
            return record_end(records[-1], control.page_bytes, control.segment_bytes)
    records = _records_from(plan, segment, last, segment.start)
    return record_end(records[-1], control.page_bytes, control.segment_bytes) if records else 0


def _records_from(plan: PostgresPlan, first: Segment, last: Segment, start: int) -> list[str]:
    """Return the first record from position `start` in segment `first`, and the last if there are more.

    The others are not kept, because their text is several times the size of the segment.
    """
    records = waldump(plan, plan.wal_dir, start, first.path.name, last.path.name)
    return [*islice(records, 1), *deque(records, maxlen=1)]


def waldump(
    plan: PostgresPlan,
    folder: Path,
    start: int,
    first: str,
    last: str,
    *,
    most: int = 0,
) -> Iterator[str]:
    """Yield pg_waldump's line for each record from `start` in `first` to the end of `last`, up to `most`.

    Both segments are named, or pg_waldump would read the segment size from any file, and a preallocated one
    says 0. Its exit status is ignored, since it always fails at the end of WAL. Raises TookTooLong, OSError.
    """
    lines = programs.lines(
        (
            plan.program("pg_waldump"),
            f"--path={folder}",
            f"--start={lsn.show(start)}",
            *((f"--limit={most}",) if most else ()),
            first,
            last,
        ),
        timeout_s=WALDUMP_TIMEOUT_S,
    )
    return (line.removesuffix("\n") for line in lines if line.startswith("rmgr"))


def record_start(line: str) -> int:
    """Return the start of the record in a pg_waldump line. Raises DataDirectoryRefused."""
    return lsn.parse(_record(line)["lsn"])


def _record(line: str) -> re.Match[str]:
    found = _RECORD.search(line)
    if found is None:
        raise DataDirectoryRefused(f"no WAL record: {line!r}", hint="Report this line of pg_waldump.")
    return found


def record_end(line: str, page_bytes: int, segment_bytes: int) -> int:
    """Return the end of the record in a pg_waldump line, with page headers. Raises DataDirectoryRefused."""
    found = _record(line)
    position = lsn.parse(found["lsn"])
    if found["desc"] == "SWITCH":  # the rest of the segment belongs to it
        return (position // segment_bytes + 1) * segment_bytes
    left = int(found["total"])
    while True:
        room = page_bytes - position % page_bytes
        if left <= room:
            break
        left -= room
        position += room
        position += _LONG_HEADER if position % segment_bytes == 0 else _SHORT_HEADER
    end = position + left
    return (end + _ALIGN - 1) // _ALIGN * _ALIGN


def segments_from(wal_dir: Path, control: ControlFile, position: int) -> Iterator[Segment]:
    """Segments that hold WAL at or after `position`, on any timeline that had not ended before it."""
    ended = {end.timeline for end in read_history(wal_dir, control.timeline) if end.lsn < position}
    for segment in _named_segments(wal_dir, control.segment_bytes, partial=True):
        is_later = segment.start + control.segment_bytes > position and segment.timeline not in ended
        if is_later and _is_written(segment):
            yield segment
