"""Plans a restore in a stanza that holds several major versions. Pure.

WAL cannot be replayed across pg_upgrade, so each version has its own backups and archive, and a target
belongs to one of them. Between the old version's shutdown and the new one's first backup it belongs to none.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from failover_agent.errors import RestoreRefused
from primacy.node.backup import wal_gaps
from primacy.node.backup.catalog import Catalog, NamedBackup
from primacy.node.backup.restore import planner
from primacy.node.backup.restore.archived_wal import ArchivedWal, Reader
from primacy.node.backup.restore.plan import DelayedStandby, Plan, Refusal
from primacy.node.backup.restore.targets import Target
from primacy.node.backup.restore.times import from_seconds, show
from primacy.node.backup.served import verdicts


def candidates(catalog: Catalog, target: Target) -> Sequence[Catalog]:
    """The versions that may have this target, newest first. Only a search needs more than one."""
    versions = catalog.versions()
    if target.timeline:  # every version begins on timeline 1, but only the first has backups of it
        for version in versions:
            line = version.lines.get(target.timeline)
            if line and any(wal_gaps.is_on(line, backup) for backup in version.backups):
                return [version]
        return [catalog]

    if target.kind in ("time", "lsn"):
        for version in versions:
            if any(_position(backup, target) <= target.number for backup in version.backups):
                return [version]
        return [versions[-1]]

    return versions if target.kind in ("name", "xid") else [catalog]


def _position(backup: wal_gaps.Backup, target: Target) -> int:
    return from_seconds(backup.ended) if target.kind == "time" else backup.end_lsn


def plan(
    catalog: Catalog,
    target: Target,
    reader: Callable[[Catalog], Reader],
    standbys: Sequence[DelayedStandby] = (),
    base_backup: str = "",
) -> tuple[Catalog, Plan | Refusal]:
    """Return the version that has the target, and its plan. Raises RestoreRefused for an unknown backup."""
    base_version = _version_with(catalog, base_backup)
    with_base_only = base_version.only(base_backup)

    absent = None
    for version in candidates(catalog, target):
        usable = with_base_only if version is base_version else version
        usable_standbys = standbys if version is catalog else ()
        outcome = planner.plan(usable, target, reader(version), usable_standbys)
        if isinstance(outcome, Refusal) and outcome.where == "absent":
            absent = absent or outcome
            continue

        if base_backup and version is not base_version:
            base = f"backup {base_backup} of PostgreSQL {base_version.major_version}"
            outcome = Refusal(target, f"it is not in the WAL that follows {base}", None)
        elif isinstance(outcome, Refusal) and not base_backup:
            outcome = _explained(catalog.versions(), version, outcome, reader)
        return usable, verdicts.corrected(catalog.served, usable, outcome, reader(version))

    assert absent is not None, "there is a candidate"
    return catalog, absent


def _version_with(catalog: Catalog, label: str) -> Catalog:
    """Return the version that has this backup, or else the current one."""
    for version in catalog.versions():
        if any(backup.label == label for backup in version.backups):
            return version
    return catalog


def _explained(
    versions: Sequence[Catalog], version: Catalog, refusal: Refusal, reader: Callable[[Catalog], Reader]
) -> Refusal:
    """Explain a target between two versions. Other refusals are returned as they are."""
    old_index = next(index for index, one in enumerate(versions) if one is version)
    if refusal.where == "early":  # then `version` is the new one
        old_index += 1
    if not refusal.where or not 0 < old_index < len(versions) or refusal.target.timeline:
        return refusal
    old = versions[old_index]
    new = versions[old_index - 1]

    edges = []
    until = "which has not been taken yet"
    if new.backups:
        edges.append(Target("time", from_seconds(new.backups[0].ended)))
        until = f"which ended at {edges[0].value()}"

    since = ""
    wal = ArchivedWal(old, old.line, reader(old)) if old.line else None
    if wal and (last := next(wal.backward(wal.numbers), None)):
        edges.append(Target("time", last.time_us))
        since = f" at {show(last.time_us)}"

    why = (
        f"it is between the end of PostgreSQL {old.major_version}'s WAL{since} and the first backup of"
        f" PostgreSQL {new.major_version}, {until}. WAL cannot be replayed across a major upgrade"
    )
    if refusal.target.kind == "time":
        edges.sort(key=lambda edge: abs(edge.number - refusal.target.number))
    return replace(refusal, why=why, nearest=_first_restorable(versions[0], edges, reader))


def _first_restorable(
    catalog: Catalog, targets: Sequence[Target], reader: Callable[[Catalog], Reader]
) -> Target | None:
    for target in targets:
        version = candidates(catalog, target)[0]
        if isinstance(planner.plan(version, target, reader(version)), Plan):
            return target
    return None


def refuse_other_version(cluster: str, source: Catalog | NamedBackup, major_version: str) -> None:
    """Raise RestoreRefused unless a new cluster of this version can be restored from `source`."""
    if source.major_version not in ("", major_version):
        raise RestoreRefused.about(
            f"backups of {cluster} for this target",
            value=f"PostgreSQL {source.major_version}",
            expected=f"postgresql_version, which is {major_version}",
            hint=f"Nothing was changed. Set postgresql_version: {source.major_version} in the new inventory.",
        )
