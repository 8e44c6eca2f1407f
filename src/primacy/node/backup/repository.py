"""Reads a cluster's pgBackRest repository, on any node or on the controller."""

from __future__ import annotations

import contextlib
import gzip
import hashlib
import json
import re
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, replace
from functools import partial
from itertools import chain, dropwhile, groupby
from pathlib import Path

from failover_agent.adapters import wal_batch
from failover_agent.core.backup.archive import TimelineHistory
from failover_agent.core.replication.history import gone_back_from, parse_history, restored_timeline
from failover_agent.errors import BackupFailed
from primacy.node.backup import checks, damage, wal_gaps
from primacy.node.backup.catalog import BackupInfo, Catalog, parse_backup_info
from primacy.node.backup.checks import Check, Checks, MeasuredRestore
from primacy.node.backup.copy_status import CopyCheck, CopyStatus
from primacy.node.backup.damage import Damage
from primacy.node.backup.named import NamedBackups
from primacy.node.backup.restore import wal_records
from primacy.node.backup.restore.archived_wal import ArchivedWal, Reader
from primacy.node.backup.restore.times import US
from primacy.node.backup.segments import DIRECTORY, Segments, pack
from primacy.node.backup.served import store, terms
from primacy.node.backup.served.periods import Period, Served, in_order, of_lifetimes, split
from primacy.node.backup.served.store import PeriodStore
from primacy.node.backup.settings import Settings
from primacy.node.backup.storage import Storage, open_storage
from primacy.node.backup.wal_gaps import Restorable
from primacy_base.common import records
from primacy_base.common.wait import poll

AT_ONCE = 16  # requests
UPLOAD_S = 10.0  # for which a segment may arrive after later ones of its batch
UNARCHIVED_S = 120  # twice archive_timeout. During a migration, both sides commit every few seconds
_SEGMENT = re.compile(r"([0-9A-F]{24})-[0-9a-f]{40}(?:\.(?:gz|zst))?")
_HISTORY = re.compile(r"[0-9A-F]{8}\.history")
_DIRECTORY = re.compile(r"[0-9A-F]{16}")
_DATABASE = re.compile(rb'^(.+)=\{"db-id":', re.MULTILINE)  # in a manifest's section [db]
_READY = """
select left(name, 24) from pg_ls_archive_statusdir(), pg_control_system()
 where name like '%.ready' and system_identifier = '{system}' and not pg_is_in_recovery()
"""


class SearchProgress:
    """Prints some of the lines that it is given to standard error, while the WAL is searched."""

    def __init__(self, every_s: float) -> None:
        self._every_s = every_s
        self._reported_at = time.monotonic()

    def __call__(self, text: str) -> None:
        if time.monotonic() - self._reported_at > self._every_s:
            self._reported_at = time.monotonic()
            print(f"  {text}", file=sys.stderr)


class Repository:
    """A cluster's repository. Every method raises BackupFailed."""

    def __init__(self, settings: Settings, storage: tuple[Storage, Path] | None = None) -> None:
        """Open the repository's storage. Raises ConfigRefused."""
        self._stanza = settings.stanza
        self._node = None if storage else settings  # the controller brings its storage, and has no server
        self._storage, self._root = storage or open_storage(Path(settings.config))
        self.named = NamedBackups(self._storage, self._root, self._stanza)
        self.periods = PeriodStore(self._storage, self._root)

    def systems(self) -> list[str]:
        """Return every system identifier that the stanza has been bound to, newest first."""
        info = self._backup_info()
        return [one.system_identifier for one in (info, *info.earlier)] if info else []

    def archived_system(self) -> str:
        """Return the system identifier whose WAL the stanza accepts; empty without a stanza."""
        text = self._storage.read(f"{self._root}/archive/{self._stanza}/archive.info") or b""
        match = re.search(rb"^db-system-id=(\d+)", text, re.MULTILINE)
        return match[1].decode() if match else ""

    def catalog(self, *, all_wal: bool, named: bool = False) -> Catalog:
        """All backups, with the WAL since the last one or `all_wal`, and the `named` backups."""
        info = self._backup_info()
        named_backups = self.named.restorable() if named else {}
        catalog = self._versions(info, all_wal) if info else Catalog(False)
        catalog = replace(catalog, named=named_backups)
        return replace(catalog, served=self.served(catalog)) if all_wal else catalog

    def generations(self) -> list[str]:
        """Return the stanzas of all of this cluster's generations, oldest first."""
        return self.periods.generations(split(self._stanza)[0])

    def served(self, catalog: Catalog | None = None) -> Served:
        """Read who served when, and derive what is not recorded. A pair's terms need all WAL's `catalog`."""
        generations = self.generations()
        stored = self.periods.read(generations)
        partner, partners_terms = store.of_partner(Path(self._node.config)) if self._node else (None, [])

        if len(generations) > 1:
            own = (period.since_us for period in stored if period.stanza in generations)
            stored += self._unrecorded_generations(generations, min(own, default=sys.maxsize))

        served = Served(self._stanza, in_order([*stored, *partners_terms]))
        recorded = next(filter(served.is_partners, reversed(served.periods)), None)
        served = replace(served, partner=replace(recorded, is_certain=False) if recorded else partner)

        derived: list[Period] = []
        with contextlib.suppress(ImportError, BackupFailed):  # without zstandard; a damaged segment
            derived.extend(terms.unrecorded(served, catalog, self.reader(catalog)) if catalog else ())
        return replace(served, periods=in_order([*derived, *served.periods]))

    def _unrecorded_generations(self, generations: Sequence[str], until_us: int) -> list[Period]:
        """Derive the periods before the record begins."""
        born_us = {}
        repositories = {one: Repository(Settings(one, 0), (self._storage, self._root)) for one in generations}
        for stanza, repository in repositories.items():
            try:
                systems = repository.systems()
            except BackupFailed:  # a retired generation's damage must not prevent a restore
                return [Period(0, self._stanza, is_certain=False)]
            if systems:  # an identifier begins with initdb's time
                born_us[stanza] = (int(systems[-1]) >> 32) * US

        early = [stanza for stanza in born_us if born_us[stanza] < until_us]
        if len(early) < 2:
            return [Period(born_us[stanza], stanza) for stanza in early]
        lifetimes = {stanza: (born_us[stanza], repositories[stanza].ran_until_us()) for stanza in early}
        periods = of_lifetimes(lifetimes, close_us=UNARCHIVED_S * US)
        return [period for period in periods if period.since_us < until_us]

    def ran_until_us(self) -> int:
        """Return a time after which this stanza's cluster wrote nothing, as far as its archive tells."""
        try:
            catalog = self.catalog(all_wal=False)
            wal = ArchivedWal(catalog, catalog.line, self.reader(catalog)) if catalog.line else None
            last = next(wal.backward(wal.numbers), None) if wal else None
        except (BackupFailed, ImportError):
            return sys.maxsize
        return last.time_us + UNARCHIVED_S * US if last else sys.maxsize

    def _versions(self, info: BackupInfo, all_wal: bool) -> Catalog:
        earlier = []
        for version in info.earlier:
            if version.backups:
                superseded = self._catalog_of(version, all_wal) if all_wal else _without_wal(version)
                earlier.append(replace(superseded, is_superseded=True))

        current = self._await_uploads(self._catalog_of(info, all_wal))
        return replace(current, earlier=tuple(earlier))

    def _await_uploads(self, catalog: Catalog) -> Catalog:
        """Account for a batch that is being uploaded. It arrives out of order, which is no gap.

        On the primary, the catalog ends before a segment that is still to be archived. Other hosts cannot
        tell that from a lost one, and give it a moment to arrive.
        """
        archived = catalog.archived
        if not isinstance(archived, Segments) or not archived or not catalog.first:
            return catalog

        last = max(archived)
        archive = archived[last].rsplit("/", 2)[0]
        missing = _missing_in_last_batch(catalog, last)
        for _ in poll(UPLOAD_S, every_s=0.5):
            if not missing:
                break
            ready = self._ready_segments(catalog)  # before the listing, so that a segment is in one of them
            listing, _size = self._segments(archive, sorted({name[:16] for name in missing}))
            archived = archived.updated(listing)
            missing = {name for name in missing if name not in archived}

            is_backed_up = any(backup.last_wal >= min(missing, default="") for backup in catalog.backups)
            if missing and missing <= ready and not is_backed_up:
                return replace(catalog, archived=archived.before(min(missing)))

        # A later listing may show the holes of a later batch.
        size = catalog.segment_bytes
        following = wal_gaps.name_of(int(last[:8], 16), wal_gaps.number_of(last, size) + 1, size)
        return replace(catalog, archived=archived.before(following))

    def _ready_segments(self, catalog: Catalog) -> set[str]:
        """Return the segments that this host has yet to archive, if it is the primary of that system."""
        if self._node is None:
            return set()
        return set(self._node.sql(_READY.format(system=int(catalog.system_identifier))).out.split())

    def _catalog_of(self, info: BackupInfo, all_wal: bool) -> Catalog:
        archive = f"{self._root}/archive/{self._stanza}/{info.major_version}-{info.database}"
        names = self._storage.names(archive)
        directories = list(filter(_DIRECTORY.fullmatch, names))
        reserved = [int(name[:8], 16) for name in names if _HISTORY.fullmatch(name)]
        histories = self._histories(archive, reserved, all_wal)
        lines = _timeline_histories(directories, histories)
        line = lines[max(lines)] if lines else None

        starts = [backup.first_wal for backup in info.backups if line and wal_gaps.is_on(line, backup)]
        if all_wal:
            first = min(starts, key=_without_timeline, default="")
        else:
            first = max(starts, key=_without_timeline, default="")
            directories = [name for name in directories if first and name[8:] >= first[8:16]]
        archived, stored = self._segments(archive, directories)

        catalog = Catalog(
            has_stanza=True,
            backups=info.backups,
            line=line,
            first=first,
            archived=archived,
            wal_stored=stored,
            gone_back_from=gone_back_from(histories.get(line.timeline, "")) if line else 0,
            lines=lines,
            restored=frozenset(restored_timeline(*history) for history in histories.items()) - {0},
            highest_timeline=max([*reserved, *lines], default=0),
            system_identifier=info.system_identifier,
            major_version=info.major_version,
        )
        return replace(catalog, segment_bytes=self._segment_bytes(catalog))

    def _segment_bytes(self, catalog: Catalog) -> int:
        """Return the size of a WAL segment. One is read unless the backups leave a single size."""
        if len(wal_gaps.segment_sizes(catalog.backups)) != 1 and catalog.archived:
            with contextlib.suppress(ImportError):  # a controller without zstandard does not read the WAL
                return len(self.segment(catalog, max(catalog.archived)))
        return wal_gaps.segment_bytes(catalog.backups)

    def reader(self, catalog: Catalog, progress: Callable[[str], None] = lambda _: None) -> Reader:
        """Return the function with which the planner reads this repository's WAL."""
        last = max(catalog.archived, default="") if catalog.is_superseded else ""

        def load(name: str) -> bytes:
            progress(f"reading WAL segment {name}")
            return self._segment(catalog.archived[name])

        def read(names: Iterator[str]) -> Sequence[wal_records.Record]:
            first = next(names)
            content = load(first)
            if first == last and (shutdown := wal_records.final_shutdown_in(content)):
                return [shutdown]  # it proves that the old version committed nothing later
            return wal_records.read(chain([content], map(load, names)))

        return read

    def segment(self, catalog: Catalog, name: str) -> bytes:
        return self._segment(catalog.archived[name])

    def restorable(self, catalog: Catalog) -> Restorable:
        """The times that can be restored on the current timeline, from the timestamps in the WAL."""
        if catalog.line is None:
            return Restorable(None, None, ())
        wal = ArchivedWal(catalog, catalog.line, self.reader(catalog))
        period = wal_gaps.restorable(
            wal.ranges, wal.backups, wal.line, wal.last_time_before, wal.segment_bytes
        )
        gaps = (replace(gap, is_partners=catalog.is_partners(gap.wal_gap)) for gap in period.gaps)
        return replace(period, gaps=tuple(gaps))

    def damage(self, catalog: Catalog, recorded: Damage | None = None) -> Damage | None:
        """Describe the last backup's damage. A manifest can be large, so `recorded` pages are reused."""
        finding = damage.of_last(catalog.all_backups())
        if finding is None:
            return None
        if recorded and recorded.label == finding.label and recorded.pages:
            return replace(finding, pages=recorded.pages)

        pages = damage.pages_in(self._manifest(finding.label))
        if self._node:
            pages = [damage.with_relation(self._node, page) for page in pages]
        return replace(finding, pages=pages)

    def only_wrong_sizes(self) -> tuple[str, list[str]]:
        """Return the last backup's label and the files of `damage.only_wrong_sizes`, if it seems damaged."""
        info = self._backup_info()
        finding = damage.of_last(info.backups if info else ())
        return (
            (finding.label, damage.only_wrong_sizes(self._manifest(finding.label))) if finding else ("", [])
        )

    def copy_status(self, catalog: Catalog, recorded: CopyStatus, state_file: Path) -> CopyStatus:
        """Check S3's replication of the objects that are new since the check that wrote `state_file`."""
        from primacy.node.backup.bucket import Bucket  # botocore takes long to import

        if not isinstance(self._storage, Bucket):
            return recorded
        check = CopyCheck(self._storage, self._root, self._stanza, catalog.all_backups())
        return check.run(recorded, state_file)

    def databases(self, label: str) -> list[str]:
        """Return the names of the databases that existed when a backup began."""
        return [name.decode(errors="replace") for name in _DATABASE.findall(self._manifest(label))]

    def _manifest(self, label: str) -> bytes:
        return self._storage.read(f"{self._root}/backup/{self._stanza}/{label}/backup.manifest") or b""

    def checks(self) -> Checks:
        return Checks(read=self._check(checks.READ), restored=self._check(checks.RESTORED))

    def _check(self, kind: str) -> Check | None:
        text = self._storage.read(self._check_path(kind))
        return records.from_json(Check, json.loads(text)) if text else None

    def measured_restore(self) -> MeasuredRestore | None:
        text = self._storage.read(self._check_path(checks.MEASURED))
        return records.from_json(MeasuredRestore, json.loads(text)) if text else None

    def save_check(self, kind: str, check: Check | MeasuredRestore) -> None:
        self._storage.write(self._check_path(kind), json.dumps(asdict(check)).encode())

    def _check_path(self, kind: str) -> str:
        return f"{self._root}/checks/{self._stanza}/{kind}.json"

    def _backup_info(self) -> BackupInfo | None:
        """Read `backup.info`, or its copy if that is damaged. None without a stanza."""
        path = f"{self._root}/backup/{self._stanza}/backup.info"
        error = None
        for text in filter(None, map(self._storage.read, (path, f"{path}.copy"))):
            try:
                return parse_backup_info(text.decode())
            except (ValueError, KeyError) as unreadable:
                error = unreadable
        if error:
            raise _damaged(path, repr(error))
        return None

    def _histories(self, archive: str, timelines: Sequence[int], all_wal: bool) -> dict[int, str]:
        """Read all history files, or only the newest. One without a parent only reserves a timeline ID."""

        def read(timeline: int) -> tuple[int, str]:
            content = self._storage.read(f"{archive}/{timeline:08X}.history") or b""
            return timeline, content.decode(errors="replace")

        if all_wal:
            with ThreadPoolExecutor(AT_ONCE) as pool:
                return {timeline: text for timeline, text in pool.map(read, timelines) if parse_history(text)}

        for timeline, text in map(read, reversed(timelines)):
            if parse_history(text):
                return {timeline: text}
        return {}

    def _segments(self, archive: str, directories: Sequence[str]) -> tuple[Segments, int]:
        """Return the segments, and their total size. Listing 16 directories at once fills S3 pages."""
        neighbours = Counter(name[:15] for name in directories)
        prefixes = {name[:15] if neighbours[name[:15]] > 4 else f"{name}/" for name in directories}

        packed: dict[str, str] = {}
        stored_bytes = 0
        with ThreadPoolExecutor(AT_ONCE) as pool:
            for listing, size_bytes in pool.map(partial(self._list, archive), sorted(prefixes)):
                packed |= listing
                stored_bytes += size_bytes
        return Segments(archive, packed), stored_bytes

    def _list(self, archive: str, prefix: str) -> tuple[dict[str, str], int]:
        """Return the packed segments of each directory with this prefix, and their total size."""
        listed = self._storage.files(f"{archive}/{prefix}")
        begins = len(f"{archive}/") + DIRECTORY + len("/")
        sizes = {path[begins:]: size for path, size in listed.items() if _SEGMENT.fullmatch(path, begins)}

        copies = Counter(file[:24] for file in sizes)
        unique = sorted(file for file in sizes if copies[file[:24]] == 1)  # pgBackRest refuses to choose
        by_directory = groupby(unique, lambda file: file[:16])
        return {directory: pack(files) for directory, files in by_directory}, sum(sizes.values())

    def _segment(self, path: str) -> bytes:
        """Read a segment, and verify it against the SHA-1 that pgBackRest puts in the file name."""
        stored = self._storage.read(path)
        if stored is None:
            raise _damaged(path, "it was just deleted")

        try:
            content = _decompressed(stored, Path(path).suffix)
        except ImportError:
            raise
        except Exception as error:  # each format has errors of its own
            raise _damaged(path, str(error)) from error

        if hashlib.sha1(content, usedforsecurity=False).hexdigest() not in path:
            raise _damaged(path, "its checksum is wrong")
        return content


def _missing_in_last_batch(catalog: Catalog, last: str) -> set[str]:
    """Return the segments that the last archived one may have overtaken."""
    size = catalog.segment_bytes
    end = wal_gaps.number_of(last, size)
    start = max(end - wal_batch.SEGMENTS_MAX, wal_gaps.number_of(catalog.first, size))
    recent = [wal_gaps.name_of(int(last[:8], 16), number, size) for number in range(start, end)]

    # A batch follows an archived segment of its timeline.
    batch = dropwhile(lambda name: name not in catalog.archived, recent)
    return {name for name in batch if name not in catalog.archived}


def _timeline_histories(directories: Sequence[str], texts: Mapping[int, str]) -> dict[int, TimelineHistory]:
    """Return the history of every timeline that has WAL or a history file."""
    histories = {}
    for name in directories:
        timeline = int(name[:8], 16)
        histories[timeline] = TimelineHistory(timeline, ())

    for timeline, text in texts.items():
        forks = tuple((fork.timeline, fork.lsn) for fork in parse_history(text))
        histories[timeline] = TimelineHistory(timeline, forks)
    return histories


def _without_timeline(segment: str) -> str:
    return segment[8:]


def _without_wal(info: BackupInfo) -> Catalog:
    return Catalog(
        True, info.backups, system_identifier=info.system_identifier, major_version=info.major_version
    )


def _decompressed(stored: bytes, suffix: str) -> bytes:
    if suffix == ".zst":
        import zstandard  # a controller may lack it

        return zstandard.ZstdDecompressor().stream_reader(stored, read_across_frames=True).read()
    return gzip.decompress(stored) if suffix == ".gz" else stored


def _damaged(path: str, why: str) -> BackupFailed:
    return BackupFailed.about(
        f"{path} in the backup repository",
        value=f"it cannot be read: {why}",
        expected="an intact file",
        hint="Run `runuser -u postgres -- failover-backup --verify` on the primary."
        " restore_as_of restores from older versions.",
    )
