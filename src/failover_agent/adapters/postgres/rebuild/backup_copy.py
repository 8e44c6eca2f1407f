"""Clones this node from the cluster's last backup, if that is faster than copying the primary.

As with `clone`, the copy replaces the data directory only when it is complete, and the old one is kept (N5).
At startup, PostgreSQL fetches the later WAL from the archive and streams the rest.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

import psycopg

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.data_dir import on_disk, tablespaces
from failover_agent.adapters.postgres.data_dir.interrupted import forget_rewind
from failover_agent.adapters.postgres.plan import REWINDER, PostgresPlan
from failover_agent.adapters.postgres.rebuild import space
from failover_agent.adapters.postgres.rebuild.executor import Executor
from failover_agent.adapters.postgres.rebuild.initdb_and_clone import fresh_place, moment_of, take_place
from failover_agent.adapters.postgres.server import settings
from failover_agent.core.backup.restoring import Restoring
from failover_agent.core.replication import lsn
from failover_agent.core.replication.copying import Source
from failover_agent.errors import PostgresFailed
from failover_agent.ports import Progress
from primacy.common import files, programs

ASK_PRIMARY_S = 10
CHOOSE_S = 60.0  # S3 may stall; after this long, the primary is copied instead
CHOOSE = (sys.executable, "-m", "primacy.node.backup.restore.clone_source")
_ABOUT_PRIMARY = """
SELECT pg_walfile_name(pg_current_wal_insert_lsn()), pg_current_wal_insert_lsn()::text,
 (SELECT coalesce(json_object_agg(oid, pg_tablespace_location(oid)), '{}') FROM pg_tablespace
  WHERE pg_tablespace_location(oid) <> ''),
 (SELECT system_identifier::text FROM pg_control_system())
"""


@dataclass(frozen=True, slots=True)
class Primary:
    """The primary's position, tablespaces and system identifier."""

    timeline: int
    lsn: int
    tablespaces: Mapping[str, str]  # their locations, by OID
    system_identifier: str


class BackupCopies:
    """Implements `ports.BackupCopies`."""

    def __init__(
        self, plan: PostgresPlan, forget: Callable[[], None], *, always: bool, settings_file: str = ""
    ) -> None:
        """`forget` clears what was known about the replaced data. `settings_file` has the backup settings."""
        self._plan = plan
        self._forget = forget
        self._always = always
        self._settings_file = settings_file

    def take(self, upstream: str, progress: Progress) -> Source:
        try:
            return self._take(upstream, progress)
        except OSError as error:
            raise _failed(f"{error.filename}: {error.strerror or error}") from error

    def _take(self, upstream: str, progress: Progress) -> Source:
        plan = self._plan
        settings.write_passfile(plan)
        tablespaces.create_on_data_volume(plan, upstream)
        space.require_for_clone(plan, upstream)
        primary = self._ask(upstream)
        chosen = self._choose(primary)
        source = Source(chosen.get("backup", ""), chosen["because"])
        if not source.backup:
            return source
        if source.backup == self._last():
            return Source("", f"backup {source.backup} was restored here before, and is lost or unusable")
        restoring = Restoring(chosen["stanza"], chosen["config"], source.backup, "", primary.timeline)
        executor = Executor(restoring, plan.data_dir, plan.user, plan.socket_dir / ".pgbackrest")
        if executor.tablespaces() != primary.tablespaces:
            return Source("", f"backup {source.backup} has other tablespaces than the primary")
        locations = {oid: Path(name) for oid, name in primary.tablespaces.items()}
        tablespaces.refuse_missing(plan, locations.values())
        place = fresh_place(plan, "clone", tuple(locations.values()))
        self._restore(replace(executor, data_dir=place), chosen["first_wal"], locations, progress)
        if on_disk.read_control(plan, place).system_identifier != primary.system_identifier:
            raise _failed(f"backup {source.backup} has a different system identifier than {upstream}")
        if self._ask(upstream).timeline != primary.timeline:
            raise _failed(f"{upstream} has switched to another timeline meanwhile")
        settings.put_standby_signal(plan, place)
        files.write_durably(self._marker, source.backup)
        self._forget()
        take_place(plan, place)
        forget_rewind(plan)
        return source

    def _ask(self, upstream: str) -> Primary:
        """Query the primary. Raises PostgresFailed."""
        source = session.elsewhere(self._plan, upstream, REWINDER, f"copy-{self._plan.node}", "postgres")
        try:
            with psycopg.connect(source, connect_timeout=ASK_PRIMARY_S, autocommit=True) as connection:
                row = connection.execute(_ABOUT_PRIMARY).fetchone()
        except psycopg.Error as error:
            raise _failed(f"{upstream} cannot be queried: {str(error).strip()}") from error
        assert row is not None, "the query returns one row"
        return Primary(int(row[0][:8], 16), lsn.parse(row[1]), row[2], row[3])

    def _choose(self, primary: Primary) -> dict[str, str]:
        """Run `clone_source` to choose between backup and primary. Raises PostgresFailed."""
        parameters: dict[str, object] = {"timeline": primary.timeline, "lsn": primary.lsn}
        parameters |= {"system_identifier": primary.system_identifier}
        parameters |= {"always": self._always, "settings": self._settings_file}
        try:
            done = programs.run(
                CHOOSE, timeout_s=CHOOSE_S, stdin=json.dumps(parameters), user=self._plan.user
            )
        except programs.TookTooLong as error:
            raise _failed(f"the repository does not answer within {CHOOSE_S:g} s") from error
        if not done.ok:
            raise _failed(done.error_line())
        chosen: dict[str, str] = json.loads(done.out)
        return chosen

    def _restore(
        self, executor: Executor, first_wal: str, locations: Mapping[str, Path], progress: Progress
    ) -> None:
        """Restore the backup into an empty directory. Raises PostgresFailed and OSError."""
        mapped = []
        for oid, location in locations.items():
            copied = tablespaces.place_for_copy(location, moment_of(executor.data_dir))
            copied.mkdir()
            settings.give_to_postgres(self._plan, copied, 0o700)
            mapped.append(f"--tablespace-map={oid}={copied}")
        progress("clone from the backup")
        try:
            executor.restore_files(lambda text: progress(f"clone from the backup {text}"), *mapped)
            # Without any WAL the end of this copy would be unknown, and it would count as diverged.
            executor.fetch(first_wal)
        except PostgresFailed as error:
            raise _failed(error.args[0]) from error

    @property
    def _marker(self) -> Path:
        """The state file that names the last restored backup, so that an unusable copy is not repeated."""
        return self._plan.state_dir / "copied-backup"

    def _last(self) -> str:
        try:
            return self._marker.read_text()
        except FileNotFoundError:
            return ""


def _failed(why: str) -> PostgresFailed:
    return PostgresFailed(
        f"copy of the last backup: {why}", hint="Nothing to do: the agent copies the primary instead."
    )
