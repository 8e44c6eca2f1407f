"""Plans a restore into a new cluster on the controller, before any instance is launched.

The first node plans again with the same planner, so that `latest` includes what was archived meanwhile. It
also takes over a long search for a restore point or transaction: that WAL should not cross the internet.
"""

from __future__ import annotations

import math
import re
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from failover_agent.errors import RestoreRefused
from primacy.node.backup.bucket import Bucket, region_of
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore import planner, targets, times, versions
from primacy.node.backup.restore.archived_wal import Reader
from primacy.node.backup.restore.plan import Plan, Refusal
from primacy.node.backup.restore.wal_records import Record
from primacy.node.backup.settings import Settings
from primacy.node.backup.wal_gaps import Backup

ROOT = "/primacy"
READ_SEGMENTS = 200


class _LeftToNode(Exception):
    """The controller cannot locate the target."""


def preview(
    region: str,
    buckets: Sequence[str],
    cluster: str,
    typed: Mapping[str, object],
    major_version: str,
    base_backup: str = "",
    generation: int = 0,
) -> dict[str, Any]:
    """The plan for the one of these buckets that has backups of the cluster. Raises AgentError."""
    target = targets.parse(typed, times.from_seconds(time.time()), targets.VARIABLES)
    if not generation:
        _refuse_several_generations(region, buckets, cluster)
    cluster += f"-g{generation}" if generation > 1 else ""
    bucket, bucket_region, repository, catalog = _find(region, buckets, cluster, target)
    left = READ_SEGMENTS

    def limited(version: Catalog) -> Reader:
        read = repository.reader(version)

        def read_unless_too_many(names: Iterator[str]) -> Sequence[Record]:
            nonlocal left
            if (left := left - 1) < 0:
                raise _LeftToNode
            return read(names)

        return read_unless_too_many

    try:
        version, plan = versions.plan(catalog, target, limited, base_backup=base_backup)
        if isinstance(plan, Refusal):
            raise plan.error(targets.VARIABLES)
        summary = " WARNING: ".join((_summary(plan), *plan.warnings()))
    except (_LeftToNode, ImportError):  # of zstandard
        possible = versions.candidates(catalog, target)
        version = next((one for one in possible if one.major_version == major_version), possible[0])
        summary = f"The first node will search the archive for {target.value()}."
    system = planner.source_of(version, target)
    versions.refuse_other_version(cluster, system, major_version)
    found = {"bucket": bucket, "region": bucket_region, "target": target.fields()}
    return found | {"system_identifier": system.system_identifier, "summary": summary}


def existing_systems(region: str, bucket: str, cluster: str) -> list[str]:
    """The system identifiers whose backups this bucket has under this cluster name, newest first."""
    found = region_of(bucket, region)
    return _repository(bucket, found, cluster).systems() if found else []


def _refuse_several_generations(region: str, buckets: Sequence[str], cluster: str) -> None:
    """After a blue/green upgrade, the stanza with the cluster's name lacks all later writes."""
    stanzas = (
        name
        for bucket in buckets
        if (bucket_region := region_of(bucket, region))
        for name in Bucket(bucket, bucket_region).names(f"{ROOT}/backup")
    )
    matches = (re.fullmatch(rf"{re.escape(cluster)}-g(\d+)", name) for name in stanzas)
    if later := sorted({int(match[1]) for match in matches if match}):
        raise RestoreRefused.about(
            f"backups of {cluster}",
            value=f"of the generations {', '.join(map(str, (1, *later)))}",
            expected="one generation",
            hint="Nothing was changed. Set restore_generation to the one that had the clients at that time.",
        )


def _find(
    region: str, buckets: Sequence[str], cluster: str, target: targets.Target
) -> tuple[str, str, Repository, Catalog]:
    found = []
    for bucket in buckets:
        if bucket_region := region_of(bucket, region):
            repository = _repository(bucket, bucket_region, cluster)
            catalog = repository.catalog(all_wal=True, named=target.kind == "backup")
            if catalog.all_backups() or catalog.named:
                found.append((bucket, bucket_region, repository, catalog))
    if len(found) == 1:
        return found[0]
    ends = (f"in {bucket}, the last of {_last_backup(catalog)}" for bucket, _, _, catalog in found)
    raise RestoreRefused.about(
        f"backups of {cluster}",
        value="; and ".join(ends) or f"none in {' or '.join(buckets)}",
        expected="one bucket that has them",
        hint="Nothing was changed. Check restore_cluster, or name the bucket with restore_bucket.",
    )


def _last_backup(catalog: Catalog) -> str:
    backups = catalog.all_backups()
    return times.show(times.from_seconds(backups[-1].ended)) if backups else "an unknown time"


def _repository(bucket: str, region: str, cluster: str) -> Repository:
    return Repository(Settings(cluster, 0), (Bucket(bucket, region), Path(ROOT)))


def _summary(plan: Plan) -> str:
    assert isinstance(plan.base, Backup), "no standby was offered"
    ended = times.show(times.from_seconds(plan.base.ended))
    return (
        f"The data as of {times.show(plan.until_us())} on timeline {plan.timeline}: backup {plan.base.label}"
        f" of {ended} ({plan.base.size / 1e9:.1f} GB) and {plan.segments} WAL segments. That takes about"
        f" {math.ceil(plan.takes_s() / 60)} min after the instances are up."
    )
