"""Checks that S3 has replicated every object of the repository to the backups' copy.

An object's replication status is PENDING, then COMPLETED or FAILED. One that no enabled rule covers has none.

S3 cannot list by time. So the cost follows the new objects in two ways: a final status is read once, and a
directory is no longer listed once it is finished and in the copy. Only the cluster's own bucket is read.
"""

from __future__ import annotations

import contextlib
import json
import re
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from failover_agent.errors import BackupFailed
from primacy.node.backup import named
from primacy.node.backup.wal_gaps import Backup
from primacy_base.common import copy_receipt, records
from primacy_base.common.copy_receipt import Receipt
from primacy_base.common.logfmt import log

if TYPE_CHECKING:
    from primacy.node.backup.bucket import Bucket, Listed

AT_ONCE = 16  # requests
TURN_S = 120.0  # a backup may be due, so the next check continues a longer one
PENDING = "PENDING"
COMPLETED = "COMPLETED"
FAILED = "FAILED"
# A directory of WAL segments, of a backup, or of a year's manifests.
_LEAF = re.compile(r".*/([0-9A-F]{16}|\d{8}-\d{6}F[^/]*|\d{4})/")
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class CopyStatus:
    problem: str = ""  # names an object that S3 will not replicate
    pending: str = ""  # the path of the oldest one that it has yet to
    pending_s: float = 0  # its age when it was last seen
    since: float = 0  # only in a state that 0.3.0 wrote: when it took its first sample


@dataclass(frozen=True, slots=True)
class _Seen:
    etag: str
    written_s: float
    status: str


@dataclass(frozen=True, slots=True)
class _Open:
    """The objects of the directories that are still listed. It is kept until reboot."""

    directories: Mapping[str, Mapping[str, _Seen]] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class _Closed:
    """The directories that are no longer listed. It is kept in the repository, for the next primary."""

    since_s: float  # the first check. Without a receipt, an older object may have been copied by an apply
    directories: Sequence[str] = ()


class _Directory(NamedTuple):
    name: str
    prefix: str
    is_finished: bool = False
    files: Mapping[str, Listed] | None = None  # of one that has subdirectories, and is always listed


class CopyCheck:
    def __init__(self, bucket: Bucket, root: Path, stanza: str, backups: Sequence[Backup]) -> None:
        self._bucket = bucket
        self._root = root
        self._stanza = stanza
        self._finished = {f"{root}/backup/{stanza}/{backup.label}/" for backup in backups}
        self._last_backup_began_s = max((backup.began for backup in backups), default=0)
        self._closed_path = f"{root}/checks/{stanza}/copied.json"

    def run(self, recorded: CopyStatus, state_file: Path) -> CopyStatus:
        """Check the objects that are new or were pending. If S3 fails, `recorded` stays."""
        try:
            return self._run(state_file)
        except BackupFailed as error:
            log("copy-not-checked", because=error.args[0])
            return recorded

    def _run(self, state_file: Path) -> CopyStatus:
        ends_at = time.monotonic() + TURN_S
        stored = self._load(_Closed, self._closed_path)
        since_s = stored.since_s if stored else int(time.time())
        receipt = self._load(Receipt, f"/{copy_receipt.KEY}") or Receipt(since_s)
        was_closed = set(stored.directories if stored else ())
        was_open = records.load_or_default(_Open, state_file).directories

        closed = []
        still_open = {}
        for directory in self._directories():
            earlier = was_open.get(directory.name, {})
            if directory.name in was_closed:
                closed.append(directory.name)
            elif time.monotonic() > ends_at:
                still_open[directory.name] = earlier
            else:
                objects = self._check(directory, earlier, receipt)
                if self._may_close(directory, objects):
                    closed.append(directory.name)
                else:
                    still_open[directory.name] = objects

        progress = _Closed(since_s, closed)
        if progress != stored:
            with contextlib.suppress(BackupFailed):  # then they are checked again
                self._bucket.write(self._closed_path, json.dumps(asdict(progress)).encode())
        records.save(state_file, _Open(still_open))
        return _summary({path: one for objects in still_open.values() for path, one in objects.items()})

    def _directories(self) -> Iterator[_Directory]:
        for kind in ("archive", "backup"):
            yield from self._walk(f"{self._root}/{kind}/{self._stanza}/")

        _, prefixes = self._bucket.listed(f"{self._root}/named/{self._stanza}/", recursive=False)
        for prefix in prefixes:
            if mark := self._bucket.replication(prefix + named.MARK):  # its time, as a name can be used again
                yield _Directory(f"{prefix}@{mark[1]:.0f}", prefix, is_finished=True)

    def _walk(self, prefix: str) -> Iterator[_Directory]:
        files, prefixes = self._bucket.listed(prefix, recursive=False)
        yield _Directory(prefix, prefix, files=files)
        for inner in prefixes:
            if _LEAF.fullmatch(inner):
                yield _Directory(inner, inner, is_finished=inner in self._finished)
            else:
                yield from self._walk(inner)

    def _check(
        self, directory: _Directory, earlier: Mapping[str, _Seen], receipt: Receipt
    ) -> dict[str, _Seen]:
        files = directory.files
        if files is None:
            files, _ = self._bucket.listed(directory.prefix, recursive=True)

        objects = {}
        for path, file in files.items():
            seen = earlier.get(path)
            if receipt.covers(path[1:], file.etag, file.written_s):
                objects[path] = _Seen(file.etag, file.written_s, COMPLETED)
            elif seen and (seen.etag, seen.written_s) == file and seen.status != PENDING:
                objects[path] = seen

        unknown = [path for path in files if path not in objects]
        with ThreadPoolExecutor(AT_ONCE) as pool:
            for path, answer in zip(unknown, pool.map(self._bucket.replication, unknown), strict=True):
                status = answer[0] if answer else PENDING  # it has expired, unless the next listing has it
                objects[path] = _Seen(files[path].etag, files[path].written_s, status)
        return objects

    def _may_close(self, directory: _Directory, objects: Mapping[str, _Seen]) -> bool:
        """A backup waits for all earlier WAL, so nothing joins a directory that it has left untouched."""
        if directory.files is not None or any(one.status != COMPLETED for one in objects.values()):
            return False
        newest_s = max((one.written_s for one in objects.values()), default=time.time())
        return directory.is_finished or newest_s < self._last_backup_began_s

    def _load(self, kind: type[T], path: str) -> T | None:
        """Read a record from the bucket. None if it is missing or damaged."""
        try:
            return records.from_json(kind, json.loads(self._bucket.read(path) or b""))
        except ValueError:
            return None


def _summary(objects: Mapping[str, _Seen]) -> CopyStatus:
    oldest_first = sorted(objects, key=lambda path: objects[path].written_s)
    holes = [path for path in oldest_first if objects[path].status not in (COMPLETED, PENDING)]
    pending = next((path for path in oldest_first if objects[path].status == PENDING), "")
    pending_s = time.time() - objects[pending].written_s if pending else 0

    problem = ""
    if holes:
        has_failed = objects[holes[0]].status == FAILED
        cause = "S3 could not replicate" if has_failed else "no enabled replication rule covers"
        more = f", and the copy lacks {len(holes) - 1} more" if len(holes) > 1 else ""
        problem = f"{cause} {holes[0][1:]}{more}"
    return CopyStatus(problem, pending, pending_s)
