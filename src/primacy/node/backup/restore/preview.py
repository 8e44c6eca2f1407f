"""Plans a restore into a new cluster on the controller, before any instance is launched.

The first node plans again with the same planner, so that `latest` includes what was archived meanwhile. It
also takes over a long search for a restore point or transaction: that WAL should not cross the internet.
"""

from __future__ import annotations

import heapq
import itertools
import math
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from failover_agent.errors import BackupFailed, RestoreRefused
from primacy.node.backup.bucket import Bucket, Version, region_of
from primacy.node.backup.catalog import Catalog, parse_backup_info
from primacy.node.backup.past_bucket import PastBucket, changes_around
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore import late_files, planner, targets, times, versions
from primacy.node.backup.restore.archived_wal import Reader
from primacy.node.backup.restore.plan import Plan, Refusal
from primacy.node.backup.restore.wal_records import Record
from primacy.node.backup.served.periods import split, stanza_of
from primacy.node.backup.served.store import PeriodStore
from primacy.node.backup.settings import Settings
from primacy.node.backup.storage import Storage
from primacy.node.backup.wal_gaps import Backup
from primacy_base.common.units import quantity

ROOT = "/primacy"
READ_SEGMENTS = 200
READ_CATALOGS = 20
_LATER = (
    "{files} reached the bucket only later. To read them, check that the backups were still intact then,"
    " and set restore_as_of={at}"
)
Counted = Callable[[Iterable[Version], str], Iterable[Version]]  # reports a long listing's progress


class _LeftToNode(Exception):
    """The controller cannot locate the target."""


@dataclass
class _Source:
    """A bucket that may have the backups, as it is or as it was at `as_of_s`."""

    bucket: str
    region: str
    as_of_s: int
    counted: Counted

    @cached_property
    def storage(self) -> Storage:
        bucket = Bucket(self.bucket, self.region)
        return PastBucket(bucket, self.versions, self.as_of_s) if self.as_of_s else bucket

    def losses(self, cluster: str) -> str:
        """Return sentences on when the cluster's catalog was lost; empty if S3 does not tell."""
        try:
            return self._losses(cluster)
        except BackupFailed:
            return ""

    def _losses(self, cluster: str) -> str:
        listed = [one for one in self.versions if f"/{cluster}/" in one.path]
        catalogs = [one for one in listed if one.path.startswith(f"{ROOT}/backup/{cluster}/backup.info")]
        if not catalogs:
            return ""

        catalogs.sort(key=lambda one: one.written_s)
        visible = [one for one in catalogs if not self.as_of_s or one.written_s < self.as_of_s]
        if not visible:
            oldest = _shown(catalogs[0].written_s)
            return f" Old versions expire: the oldest catalog in {self.bucket} is of {oldest}."

        intact_s = self._last_intact_s(visible)  # a backup overwrites files too
        changes = [at_s for at_s in changes_around(listed, visible[-1].written_s) if at_s > intact_s]
        if not changes:
            return ""
        return (
            f" The catalog in {self.bucket} was last changed in a series of {len(changes)} deletions and"
            f" overwrites. To read the bucket as it was before them, set restore_as_of={_shown(changes[0])}"
        )

    def _last_intact_s(self, catalogs: Sequence[Version]) -> int:
        """Return the time of the last catalog that lists a backup, or 0. Reads one of each size."""
        bucket = Bucket(self.bucket, self.region)
        by_size = {one.size: one for one in catalogs if one.size}
        for one in heapq.nlargest(READ_CATALOGS, by_size.values(), key=lambda one: one.written_s):
            with suppress(ValueError, KeyError):
                if parse_backup_info((bucket.read(one.path, one.id) or b"").decode()).backups:
                    return one.written_s
        return 0

    @cached_property
    def versions(self) -> list[Version]:
        versions = Bucket(self.bucket, self.region).versions(f"{ROOT}/")
        return list(self.counted(versions, f"versions in {self.bucket} listed"))

    def at(self, as_of_s: int) -> _Source:
        """Return the bucket as it was at another time, without listing it again."""
        source = replace(self, as_of_s=as_of_s)
        source.versions = self.versions
        return source


def preview(
    region: str,
    buckets: Sequence[str],
    cluster: str,
    typed: Mapping[str, object],
    major_version: str,
    base_backup: str = "",
    generation: int = 0,
    as_of: str = "",
    usual_generation: int = 0,
    counted: Counted = lambda versions, _: versions,
) -> dict[str, Any]:
    """The plan for the one of these buckets that has backups of the cluster. Raises AgentError.

    Without a `generation`, it is the one that had the clients, or else `usual_generation`. Without a
    `major_version`, any will do.
    """
    target = targets.parse(typed, times.from_seconds(time.time()), targets.VARIABLES)
    as_of_s = _parse_as_of(as_of, target)
    sources = []
    for bucket in dict.fromkeys(buckets):
        if bucket_region := region_of(bucket, region):
            sources.append(_Source(bucket, bucket_region, as_of_s, counted))

    generation = generation or _generation(sources, cluster, target, usual_generation)
    stanza = stanza_of(cluster, generation)
    source, repository, catalog = _find(sources, buckets, stanza, target)

    def plan_at(later_s: int) -> None:
        later = _repository(source.at(later_s).storage, stanza)
        _plan(later, later.catalog(all_wal=True, named=is_named), target, base_backup, major_version)

    is_named = target.kind == "backup"
    late = late_files.find(source.versions if as_of_s else (), as_of_s, ROOT, stanza, catalog)
    try:
        version, summary = _plan(repository, catalog, target, base_backup, major_version)
    except RestoreRefused as refusal:
        if later_s := _first_that_works(late.times_to_try(), plan_at):
            refusal.hint = (
                f"Nothing was changed. {_LATER.format(files='The missing files', at=_shown(later_s))}"
            )
        raise

    if late.repairs:
        files = f"{quantity(len(late.within), 'older file')}, such as {min(late.within)[1:]},"
        summary += f" WARNING: {_LATER.format(files=files, at=_shown(late.repairs[0]))}"
    system = planner.source_of(version, target)
    if major_version:
        versions.refuse_other_version(stanza, system, major_version)
    if generation > 1 or catalog.served.generation_at(sys.maxsize) > 1:
        summary = f"From generation {generation}. {summary}"
    if as_of_s:
        summary = f"The bucket is read as it was at {_shown(as_of_s)}. {summary}"
    warnings = (*targets.warnings(typed, target), times.season_warning(as_of, as_of_s * times.US))
    summary = " WARNING: ".join((summary, *filter(None, warnings)))

    return {
        "bucket": source.bucket,
        "region": source.region,
        "as_of_s": as_of_s,
        "generation": generation,
        "major_version": system.major_version,
        "target": target.fields(),
        "system_identifier": system.system_identifier,
        "summary": summary,
    }


def _first_that_works(times_s: Iterable[int], plan_at: Callable[[int], None]) -> int:
    """Return the first of these values of restore_as_of with which the plan is not refused, or 0."""
    for time_s in times_s:
        with suppress(RestoreRefused, BackupFailed):
            plan_at(time_s)
            return time_s
    return 0


def _plan(
    repository: Repository, catalog: Catalog, target: targets.Target, base_backup: str, major_version: str
) -> tuple[Catalog, str]:
    """Return the version that has the target, or probably has it, and a summary. Raises RestoreRefused."""
    try:
        version, plan = versions.plan(catalog, target, _limited_reader(repository), base_backup=base_backup)
    except (_LeftToNode, ImportError):  # of zstandard
        possible = versions.candidates(catalog, target)
        version = next((one for one in possible if one.major_version == major_version), possible[0])
        return version, f"The first node will search the archive for {target.value()}."

    if isinstance(plan, Refusal):
        raise plan.error(targets.VARIABLES)
    return version, " WARNING: ".join((_summary(plan), *plan.warnings()))


def _limited_reader(repository: Repository) -> Callable[[Catalog], Reader]:
    """Return `repository.reader`, which raises _LeftToNode after READ_SEGMENTS of all versions together."""
    reads = itertools.count(1)

    def reader(version: Catalog) -> Reader:
        read = repository.reader(version)

        def read_unless_too_many(names: Iterator[str]) -> Sequence[Record]:
            if next(reads) > READ_SEGMENTS:
                raise _LeftToNode
            return read(names)

        return read_unless_too_many

    return reader


def existing_systems(region: str, bucket: str, cluster: str) -> list[str]:
    """The system identifiers whose backups this bucket has under this cluster name, newest first."""
    bucket_region = region_of(bucket, region)
    return _repository(Bucket(bucket, bucket_region), cluster).systems() if bucket_region else []


def _parse_as_of(text: str, target: targets.Target) -> int:
    """Return the time in whole seconds, in which S3 dates versions; 0 if there is none."""
    if not text.strip():
        return 0
    now_us = times.from_seconds(time.time())
    try:
        as_of_us = times.parse_past(text, now_us)
    except ValueError as error:
        raise _refused_as_of(text, str(error), "a time such as 2026-12-24T16:05:00Z") from error

    if not times.US <= as_of_us <= now_us:
        raise _refused_as_of(text, times.show(as_of_us), f"a time before now, {times.show(now_us)}")
    if target.kind == "time" and target.number > as_of_us:
        why = f"before restore_to, {times.show(target.number)}"
        raise _refused_as_of(text, why, "a time at which the target's WAL was in the bucket")
    return as_of_us // times.US


def _refused_as_of(text: str, value: str, expected: str) -> RestoreRefused:
    return RestoreRefused.about(
        f"restore_as_of={text!r}", value=value, expected=expected, hint="Nothing was changed."
    )


def _shown(time_s: int) -> str:
    return times.show(times.from_seconds(time_s))


def _generation(sources: Sequence[_Source], cluster: str, target: targets.Target, usual: int) -> int:
    """Return the generation that had the clients at the target. Raises RestoreRefused rather than guess."""
    found = []
    for source in sources:
        if stanzas := PeriodStore(source.storage, Path(ROOT)).generations(cluster):
            found.append((source, stanzas))
    later = {split(stanza)[1] for _, stanzas in found for stanza in stanzas if stanza != cluster}
    if not later:
        return 1

    if len(found) == 1 and target.kind in ("time", "latest"):
        ((source, stanzas),) = found
        served = _repository(source.storage, stanzas[0]).served()
        time_us = target.number if target.kind == "time" else sys.maxsize
        if generation := served.generation_at(time_us):
            return generation
        period = served.at(time_us)
        if served.periods and (period is None or period.is_certain):  # its planner says who had the clients
            return served.generation_after(time_us) or split(stanzas[-1])[1]
    if usual:
        return usual

    raise RestoreRefused.about(
        f"backups of {cluster}",
        value=f"of the generations {', '.join(map(str, (1, *sorted(later))))}",
        expected="one generation, or a time for which they record the one with the clients",
        hint="Nothing was changed. Set restore_generation to the one that had the clients at that time.",
    )


def _find(
    sources: Sequence[_Source], buckets: Sequence[str], cluster: str, target: targets.Target
) -> tuple[_Source, Repository, Catalog]:
    """Return the only source that has backups of the cluster. Raises RestoreRefused and BackupFailed."""
    matches = []
    for source in sources:
        repository = _repository(source.storage, cluster)
        try:
            catalog = repository.catalog(all_wal=True, named=target.kind == "backup")
        except BackupFailed as error:
            if losses := source.losses(cluster):
                raise RestoreRefused(error.args[0], hint=f"Nothing was changed.{losses}") from error
            raise
        if catalog.all_backups() or catalog.named:
            matches.append((source, repository, catalog))
    if len(matches) == 1:
        return matches[0]

    ends = (f"in {source.bucket}, the last of {_last_backup(catalog)}" for source, _, catalog in matches)
    when = next((f" at {_shown(source.as_of_s)}" for source in sources if source.as_of_s), "")
    losses = "" if matches else "".join(source.losses(cluster) for source in sources)
    raise RestoreRefused.about(
        f"backups of {cluster}{when}",
        value="; and ".join(ends) or f"none in {' or '.join(buckets)}",
        expected="one bucket that has them",
        hint="Nothing was changed. Check restore_cluster, or name the bucket with restore_bucket. A standby"
        f" cluster that has never been the writer has no backups: use its partner's.{losses}",
    )


def _last_backup(catalog: Catalog) -> str:
    backups = catalog.all_backups()
    return times.show(times.from_seconds(backups[-1].ended)) if backups else "an unknown time"


def _repository(storage: Storage, cluster: str) -> Repository:
    return Repository(Settings(cluster, 0), (storage, Path(ROOT)))


def _summary(plan: Plan) -> str:
    assert isinstance(plan.base, Backup), "no standby was offered"
    ended = times.show(times.from_seconds(plan.base.ended))
    return (
        f"The data as of {times.show(plan.until_us())} on timeline {plan.timeline}: backup {plan.base.label}"
        f" of {ended} ({plan.base.size / 1e9:.1f} GB) and {quantity(plan.segments, 'WAL segment')}."
        f" That takes about {math.ceil(plan.takes_s() / 60)} min after the instances are up."
    )
