"""Marks the WAL that a standby received as ready for archiving; PostgreSQL considers it archived (N8).

PostgreSQL keeps a status file per segment, NAME.ready or NAME.done, and archives the ready ones once it is
primary. A segment at whose end the stream broke has no status file.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Collection, Iterable
from dataclasses import replace
from pathlib import Path

from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.adapters.postgres.file_errors import changing
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.backup.archive import Unarchived, is_segment
from primacy_base.common import files

DONE = ".done"
READY = ".ready"


def offer(
    plan: PostgresPlan, unarchived: Unarchived, segment_bytes: int, offered: Collection[str] = ()
) -> list[str]:
    """Mark unarchived segments as ready, except those in `offered`. Returns them. Raises PostgresFailed."""
    place = plan.wal_dir / "archive_status"
    with changing(f"a file in {place}", "renamed"):
        marks = {path.name for path in place.iterdir()}
        done = {name.removesuffix(DONE) for name in marks if name.endswith(DONE)}
        segments = {path.name for path in plan.wal_dir.iterdir() if is_segment(path.name)}
        unmarked = {name for name in segments - done if name + READY not in marks}
        names = unarchived.among((done | unmarked) - set(offered), segment_bytes)
        for name in unmarked.intersection(names):
            files.write_if_other(place / f"{name}{READY}", "", owner=plan.user)
        if renamed := [name for name in names if name in done]:
            _mark(place, renamed)
    return names


def offer_last_complete(plan: PostgresPlan, current: str) -> None:
    """Mark the segment before `current` if its writer was killed before it did. Raises PostgresFailed.

    PostgreSQL would do that only once it wants to recycle the segment, which `wal_keep_size` delays.
    """
    place = plan.wal_dir / "archive_status"
    with changing(f"a file in {place}"):
        names = (path.name for path in plan.wal_dir.glob(f"{current[:8]}*"))
        last = max((name for name in names if is_segment(name) and name < current), default="")
        if last and not is_ready(plan, last) and not (place / f"{last}{DONE}").exists():
            files.write_if_other(place / f"{last}{READY}", "", owner=plan.user)


def is_ready(plan: PostgresPlan, name: str) -> bool:
    return (plan.wal_dir / "archive_status" / f"{name}{READY}").exists()


def leave_to_source(plan: PostgresPlan) -> None:
    """Mark as done the .ready files that pg_rewind copied from its source. Raises PostgresFailed.

    The source archives those segments. Archiving them again would block an archive that rejects duplicates.
    """
    place = plan.wal_dir / "archive_status"
    with changing(f"a file in {place}", "renamed"):
        for path in place.glob(f"*{READY}"):
            path.rename(path.with_suffix(DONE))


def _mark(place: Path, names: Iterable[str]) -> None:
    """Mark segments as ready as of now. Clients wait, and there may be a thousand. Raises OSError."""
    fd = os.open(place, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        for name in names:
            with contextlib.suppress(FileNotFoundError):  # just recycled, along with its segment
                os.utime(name + DONE, dir_fd=fd)
                os.rename(name + DONE, name + READY, src_dir_fd=fd, dst_dir_fd=fd)
    finally:
        os.close(fd)
    files.sync_directory(place)


def offer_rest(
    plan: PostgresPlan, unarchived: Unarchived, segment_bytes: int, offered: Collection[str], timeline: int
) -> None:
    """Mark the segments that arrived after the first `offer`, once the start of `timeline` is known."""
    forks = on_disk.read_history(plan.wal_dir, timeline)
    line = replace(unarchived, ends=tuple((fork.timeline, fork.lsn) for fork in forks))
    offer(plan, line, segment_bytes, offered)
