"""Plans and restores a former primary's last state: a backup, the archive, and then the WAL in diverged/.

The kept WAL is presented as the end of the archive, so that the planner and the executor are the usual ones.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from failover_agent.adapters.postgres.rebuild.executor import Executor
from failover_agent.core.replication import lsn
from primacy.node.backup import wal_gaps
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.extract.diverged.kept import DESCRIPTION, KeptWal
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore import new_cluster, planner, targets, wal_records
from primacy.node.backup.restore.archived_wal import Reader
from primacy.node.backup.restore.plan import Plan, Refusal
from primacy.node.backup.settings import Settings
from primacy.node.backup.wal_gaps import Backup
from primacy_base.common.errors import Failure


class WithKeptWal(Repository):
    """A repository whose only timeline is the kept one, and whose archive ends with the kept segments."""

    def __init__(self, settings: Settings, kept: KeptWal) -> None:
        super().__init__(settings)
        self._kept = kept
        self.local = {path.name: path for path in kept.segments().values()}

    def catalog(self, *, all_wal: bool, named: bool = False) -> Catalog:
        catalog = super().catalog(all_wal=all_wal, named=named)
        line = self._kept.line()
        if catalog.system_identifier != self._kept.system_identifier:  # as after a major upgrade
            catalog = Catalog(True)

        local = {name: str(path) for name, path in self.local.items()}
        return Catalog(  # a new one, because all that describes the cluster's own history would refuse this
            has_stanza=True,
            backups=catalog.backups,
            highest_timeline=max(catalog.highest_timeline, line.timeline),
            system_identifier=catalog.system_identifier,
            major_version=catalog.major_version,
            line=line,
            lines={line.timeline: line},
            archived={**catalog.archived, **local},
            segment_bytes=self._kept.segment_bytes(),
        )

    def reader(self, catalog: Catalog, progress: Callable[[str], None] = lambda _: None) -> Reader:
        def load(name: str) -> bytes:
            progress(f"reading WAL segment {name}")
            return self._kept.content(self.local[name]) if name in self.local else self.segment(catalog, name)

        def read(names: Iterator[str]) -> Sequence[wal_records.Record]:
            return wal_records.read(map(load, names))

        return read


def plan(settings: Settings, kept: KeptWal) -> dict[str, Any]:
    """Return what `archive.plan` does, and the files to copy to the instance. Raises AgentError, OSError."""
    repository = WithKeptWal(settings, kept)
    if kept.end <= kept.fork or kept.fork // kept.segment_bytes() not in kept.segments():
        raise refused(kept, "it has no readable WAL from the fork on")

    catalog = repository.catalog(all_wal=True)

    def planned(position: int) -> Plan | Refusal:
        target = targets.Target("lsn", position, timeline=kept.timeline)
        return planner.plan(catalog, target, repository.reader(catalog))

    last = planned(kept.end)
    if isinstance(last, Refusal):
        raise refused(kept, f"no backup leads to its WAL: {last.why}")
    assert isinstance(last.base, Backup), "no standby was offered"

    fork = planned(kept.fork)
    histories = sorted(path.name for path in kept.path.glob("*.history"))
    return {
        "stanza": settings.stanza,
        "major_version": catalog.major_version,
        "target": last.target.fields(),
        # The controller finds the bucket by a target that the archive has.
        "archived_target": targets.Target("lsn", last.base.end_lsn, timeline=last.base.timeline).fields(),
        "fork_target": fork.target.fields() if isinstance(fork, Plan) else None,
        "time_us": last.until_us(),
        "takes_s": last.takes_s(),
        "directory": str(kept.path),
        "files": [DESCRIPTION, *histories, *repository.local],
    }


def refused(kept: KeptWal, why: str, remedy: str = "") -> Failure:
    """Return the refusal, which names what is left to do without a restore."""
    version = kept.path.parent.parent.name
    dump = f"/usr/lib/postgresql/{version}/bin/pg_waldump --path={kept.path} --timeline={kept.timeline}"
    start = max([kept.fork, *(end for _, end in kept.line().ends)])
    hint = (
        f"{remedy} Only the application can repeat these commits. {kept.path / DESCRIPTION} names their"
        f" tables, and on that node `{dump} --start={lsn.show(start)}` shows their times."
    )
    message = f"the state at the end of diverged/{kept.path.name} cannot be restored: {why}"
    return Failure("RestoreRefused", message, hint.strip())


class Restore(new_cluster.NewCluster):
    """A restore that puts the kept WAL into pg_wal, where recovery finds what it is not to fetch."""

    def __init__(self, request: new_cluster.Request, read: new_cluster.Read, directory: Path) -> None:
        super().__init__(request, read)
        settings = Settings(request.cluster, 0, config=request.config, user=request.user)
        self._kept = KeptWal.read(directory)
        self._repository = WithKeptWal(settings, self._kept)

    def _restore(self) -> dict[str, Any]:
        return self._restore_from(self._repository, self._request.config)

    def _restore_files(self, *arguments: Any) -> Executor:
        executor = super()._restore_files(*arguments)
        for path in (*self._kept.path.glob("*.history"), *self._repository.local.values()):
            shutil.chown(shutil.copyfile(path, executor.data_dir / "pg_wal" / path.name), executor.user)

        order = executor.request
        archived = _before(order.wal, min(self._kept.segments()), self._kept.segment_bytes())
        return replace(executor, request=replace(order, wal=archived))


def _before(ranges: str, first_kept: int, segment_bytes: int) -> str:
    """Return the part of `Restoring.wal` that precedes the segment of this number."""
    parts = []
    for first, last in (part.split("-") for part in ranges.split(",")):
        if wal_gaps.number_of(first, segment_bytes) < first_kept:
            limit = wal_gaps.name_of(int(first[:8], 16), first_kept - 1, segment_bytes)
            parts.append(f"{first}-{min(last, limit)}")
    return ",".join(parts)
