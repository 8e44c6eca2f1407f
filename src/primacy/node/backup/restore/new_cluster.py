"""Restores a cluster's data into a directory of its own, for `restore.yml` and for restore tests.

No client can connect: PostgreSQL listens on a private socket, and is stopped at the end. An interrupted
restore continues with the files that are there. A directory that something else filled is refused.
"""

from __future__ import annotations

import base64
import contextlib
import json
import re
import shutil
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from psycopg import sql

from failover_agent.adapters.postgres.data_dir import on_disk, timelines
from failover_agent.adapters.postgres.rebuild.executor import Executor, Position
from failover_agent.core.backup.restoring import Restoring
from failover_agent.errors import PostgresFailed, RestoreFailed, RestoreRefused
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore import (
    past_repository,
    planner,
    read_back,
    server_process,
    targets,
    times,
    versions,
)
from primacy.node.backup.restore.plan import Plan, Refusal
from primacy.node.backup.restore.private_server import PrivateServer
from primacy.node.backup.restore.server_process import POLL_S, STALLED_S
from primacy.node.backup.restore.staging.copy import SERVER_SETTINGS, Copy
from primacy.node.backup.restore.staging.foreign_keys import ChangedTwice
from primacy.node.backup.settings import Settings
from primacy_base.common import (
    database_names,
    files,
    isolation,
    migration_remains,
    postgres_conf,
    programs,
    progress,
)
from primacy_base.common.units import quantity

ATTEMPTS = 3
PROGRESS_EVERY_S = 30.0
DAMAGED = re.compile(r"\[0(26|29|55)\]")  # pgBackRest's errors: checksum, format, missing file
# They would consume what the publisher keeps for the old cluster. ALTER SUBSCRIPTION works only in the
# subscription's database, which may refuse connections; the catalog is shared.
DISABLE_SUBSCRIPTIONS = f"""
WITH disabled AS (UPDATE pg_subscription SET subenabled = false WHERE subenabled RETURNING subname, subdbid)
SELECT ARRAY(SELECT {database_names.printable("subname")} || ' in ' || {database_names.PRINTABLE}
               FROM disabled JOIN pg_database d ON d.oid = subdbid ORDER BY 1)
"""  # noqa: S608
USES_PGLOGICAL = "SELECT EXISTS (SELECT FROM pg_replication_origin WHERE starts_with(roname, 'pgl_'))"
DISABLE_PGLOGICAL = """
DO $$ BEGIN
    IF EXISTS (SELECT FROM pg_extension WHERE extname = 'pglogical') THEN
        UPDATE pglogical.subscription SET sub_enabled = false;
    END IF;
END $$
"""
# The playbook and the rotation set these passwords only once clients can connect.
REPLACED = """
SELECT rolname FROM pg_authid WHERE rolpassword IS NOT NULL AND (rolname = ANY (%s)
    OR starts_with(shobj_description(oid, 'pg_authid'), 'Primacy rotates this login of the role '))
"""
# Names are in base64, because they have the encoding of the database in which they were typed.
LEFT = """
SELECT ARRAY(SELECT encode(replace(rolname, chr(92), '')::bytea, 'base64') FROM pg_authid
              WHERE rolcanlogin AND rolpassword IS NOT NULL AND rolname NOT IN ('replicator', 'rewinder')
                AND NOT starts_with(rolname, 'primacy_') ORDER BY rolname)
"""
Read = Callable[[PrivateServer, progress.Sign], dict[str, Any]]  # the sign is that of the server's work


@dataclass(frozen=True, slots=True)
class Request:
    bin_dir: str
    data_dir: str
    config: str  # pgBackRest's
    cluster: str
    target: Mapping[str, str]  # as `targets.parse` reads it
    allow_invalid: bool = False
    base_backup: str = ""  # a label, instead of the planner's choice
    options: tuple[str, ...] = ()  # of `pgbackrest restore`
    proof: Mapping[str, Any] = field(default_factory=dict)  # of a restore test: `ledger`, `limit_s`
    user: str = "postgres"
    replaced_passwords: tuple[str, ...] = ()  # the roles for which the inventory has a password, or NULL
    is_copy: bool = False  # for `primacy clone`
    masking: Mapping[str, str] = field(default_factory=dict)  # SQL scripts, by database
    as_of_s: int = 0  # read the bucket as it was then


class NewCluster:
    """One restore. A copy is restored beside its destination, and moved there once it is masked."""

    def __init__(self, request: Request, read: Read | None = None) -> None:
        """With `read`, the data is only passed to that function, and is not prepared for a cluster."""
        self._request = request
        self._read = read
        self._bin = Path(request.bin_dir)
        self._destination = Path(request.data_dir)
        self._work = self._destination.with_name(f"{self._destination.name}.restoring")
        self._result = self._work / "result.json"

        is_staged = request.is_copy or bool(request.masking)
        self._data = self._work / "unmasked" if is_staged else self._destination  # while it is restored
        self._server = PrivateServer(self._bin, self._data, self._work, request.user)
        self._copy: Copy | None = None
        if is_staged:
            self._copy = Copy(self._server, self._destination, request.masking, detaches=request.is_copy)

        self._reported_at = 0.0
        self._warnings: list[str] = []  # of the plan that was carried out
        self._source_settings: list[str] = []

    def run(self) -> dict[str, Any]:
        """Returns system_identifier, last_commit and what a restore test asks for. Raises AgentError."""
        source = self._source()
        earlier = self._earlier_result()
        has_started = bool(earlier) and (self._destination / "standby.signal").exists()
        if earlier.get("asked") == source and (has_started or not self._is_outdated(earlier)):
            return earlier

        if has_started:
            why = f"a cluster has started from another restore of {earlier['asked']['cluster']}"
            raise _refused(self._destination, why)
        self._refuse_foreign_data()
        _refuse_running_server(self._destination)
        _refuse_running_server(self._data)

        report = self._restore_copy(self._copy) if self._copy else self._restore()

        # Last, because the result is the only proof that the data is complete.
        result = report | {"asked": source, "warnings": self._warnings}
        result["source_settings"] = self._source_settings
        files.write_durably(self._result, json.dumps(result), owner=self._request.user)
        return result

    def _source(self) -> dict[str, str]:
        """Return all that determines the data, to recognize an earlier run's."""
        request = self._request
        config = Path(request.config).read_text()
        source = {"cluster": request.cluster, "repository": config, **request.target}
        if request.as_of_s:
            source["as_of_s"] = str(request.as_of_s)
        if self._copy:
            source["copy"] = json.dumps([request.is_copy, request.masking], sort_keys=True)
        return source

    def _earlier_result(self) -> dict[str, Any]:
        """Return the result of an earlier run; empty unless its data is still there."""
        if not (self._result.exists() and (self._destination / "global/pg_control").exists()):
            return {}
        result: dict[str, Any] = json.loads(self._result.read_text())
        present = self._control(self._destination).system_identifier
        return result if result["system_identifier"] == present else {}

    def _is_outdated(self, earlier: Mapping[str, Any]) -> bool:
        is_unverified = self._copy is not None and "masked" not in earlier  # by an earlier release
        return is_unverified or self._request.target.get("time") == "latest"

    def _refuse_foreign_data(self) -> None:
        """The work directory is created before any file is restored, so it marks the data as a restore's."""
        has_files = self._destination.is_dir() and any(self._destination.iterdir())
        if has_files and not self._work.is_dir():
            raise _refused(self._destination, "it contains data that no restore put there")

    def _restore_copy(self, copy: Copy) -> dict[str, Any]:
        """Restore and mask. Only a success moves the data into place, and a failed masking deletes it."""
        try:
            report = self._restore()
        except ChangedTwice as error:
            print(f"the script of {error.database} changes both sides of a key: starting over", flush=True)
            copy.discard()
            copy.without_actions.add(error.database)
            return self._restore_copy(copy)
        except BaseException:
            copy.discard()
            raise

        copy.release()
        return report

    def _restore(self) -> dict[str, Any]:
        request = self._request
        settings = Settings(request.cluster, 0, config=request.config, user=request.user)
        if not request.as_of_s:
            return self._restore_from(Repository(settings), request.config)

        past, root = past_repository.load(Path(request.config), request.as_of_s, self._progress)
        with past_repository.served(past, Path(request.config), request.user) as config:
            return self._restore_from(Repository(settings, (past, root)), str(config))

    def _restore_from(self, repository: Repository, config: str) -> dict[str, Any]:
        target = targets.parse(self._request.target, times.from_seconds(time.time()), targets.VARIABLES)
        catalog = repository.catalog(all_wal=True, named=target.kind == "backup")
        executor = self._restore_files(repository, config, catalog, target)

        self._source_settings = _altered_settings(self._data)  # before `block` removes some
        if self._copy:
            self._copy.block()

        self._reserve_timelines(executor, catalog)
        return self._recover(executor)

    def _restore_files(
        self, repository: Repository, config: str, catalog: Catalog, target: targets.Target
    ) -> Executor:
        """Restore the files. Falls back to an earlier backup if one is damaged or not fully replicated."""
        request = self._request
        reader = partial(repository.reader, progress=self._progress)
        catalog, plan = versions.plan(catalog, target, reader, base_backup=request.base_backup)
        failure = None
        while True:
            if isinstance(plan, Refusal):
                raise failure or plan.error(targets.VARIABLES)
            source = planner.source_of(catalog, target)
            versions.refuse_other_version(request.cluster, source, self._version())

            order = Restoring(request.cluster, config, allow_invalid=request.allow_invalid, **plan.fields())
            self._announce(order, plan)
            self._prepare_directories()  # the first change, so a refusal leaves everything as it was
            executor = Executor(order, self._data, request.user, self._work)
            try:
                executor.restore_files(lambda text: self._progress(f"restored {text}"), *request.options)
                return executor
            except PostgresFailed as error:
                is_named_backup = bool(order.repository)
                if is_named_backup or not DAMAGED.search(error.args[0]):
                    raise
                print(error.args[0], flush=True)
                failure = error

            others = tuple(backup for backup in catalog.backups if backup.label != order.backup)
            catalog = replace(catalog, backups=others)
            catalog, plan = versions.plan(replace(catalog, earlier=()), target, reader)

    def _announce(self, order: Restoring, plan: Plan) -> None:
        wal = quantity(plan.segments, "WAL segment")
        print(f"restoring backup {order.backup} and {wal}, to {order.until}", flush=True)
        self._warnings = plan.warnings()
        for warning in self._warnings:
            print(f"WARNING: {warning}", flush=True)

    def _prepare_directories(self) -> None:
        for directory in (self._work, self._data):
            directory.mkdir(mode=0o700, exist_ok=True)
            shutil.chown(directory, self._request.user)

        # Before any file changes, or a crash would leave a result that vouches for half-restored data.
        self._result.unlink(missing_ok=True)
        if self._copy:
            self._copy.withdraw()

    def _reserve_timelines(self, executor: Executor, catalog: Catalog) -> None:
        """Give every used timeline a history file, because PostgreSQL takes the first ID without one."""
        # A named backup may be of an earlier cluster or an expired version, which this archive does not have.
        systems = {version.system_identifier for version in catalog.versions()}
        highest = 0
        if self._control().system_identifier in systems:
            highest = max(version.highest_timeline for version in catalog.versions())

        executor.fetch_histories(highest)
        for timeline in range(2, highest + 1):
            path = self._data / f"pg_wal/{timeline:08X}.history"
            if not path.exists():
                files.write_durably(path, timelines.MARK, owner=self._request.user)

    def _recover(self, executor: Executor) -> dict[str, Any]:
        """Recover up to the target. An attempt does not count if the next one has what it lacked."""
        (self._data / "standby.signal").rename(self._data / "recovery.signal")
        files.write_durably(self._server.log, "", owner=self._request.user)

        failures = 0
        required: dict[str, int] = {}
        while True:
            try:
                required = dict(self._control().required)
                return self._try_recovery(executor, required)
            except PostgresFailed as error:
                reason = server_process.last_fatal_error(self._server)
                is_remedied = self._created_location(reason) or self._control().required != required
                if not is_remedied:
                    failures += 1
                if failures >= ATTEMPTS:
                    hint = f"PostgreSQL's log is {self._server.log}."
                    raise RestoreFailed(f"{error.args[0]}. {reason}", hint=hint) from error

    def _try_recovery(self, executor: Executor, required: Mapping[str, int]) -> dict[str, Any]:
        settings = {**self._server_settings(), **required, **executor.recovery_settings()}
        with server_process.running(self._server, settings) as process:
            position = executor.await_recovery(
                self._server.row, lambda: process.poll() is None, self._progress
            )
            executor.verify(self._server.row, position)  # before the promotion, which cannot be undone

            activity = server_process.activity(process)
            if position.in_recovery:
                self._promote(activity)
            if self._read:
                report = self._read(self._server, activity)
            else:
                report = self._prepare_for_cluster(position, activity)
            return report | {"system_identifier": self._control().system_identifier}

    def _server_settings(self) -> dict[str, object]:
        settings: dict[str, object] = {
            **isolation.settings(int(self._version())),
            "shared_buffers": "128MB",
            "hot_standby": "on",
            "shared_preload_libraries": "",  # postgresql.auto.conf is read, and a scheduler must not run here
            "ssl": "off",
            "track_commit_timestamp": "on",  # a start without it erases the timestamps
        }
        if self._copy:
            settings |= SERVER_SETTINGS
        if self._read:
            settings["autovacuum"] = "off"
        return settings

    def _promote(self, activity: progress.Sign) -> None:
        with self._server.connect("postgres") as connection:
            connection.execute("SELECT pg_promote(false)")
            for _ in progress.poll(activity, stalled_s=STALLED_S, every_s=POLL_S):
                if connection.execute("SELECT pg_is_in_recovery()").fetchone() == (False,):
                    return
        raise PostgresFailed(f"the promotion made no progress for {STALLED_S:g} s", hint="Check the disk.")

    def _prepare_for_cluster(self, position: Position, activity: progress.Sign) -> dict[str, Any]:
        """Change what must not stay as it was in the source, and return the report."""
        request = self._request
        (databases,) = self._server.row(f"SELECT ARRAY({database_names.CONNECTABLE})")
        (prepared,) = self._server.row("SELECT coalesce(array_agg(gid), '{}') FROM pg_prepared_xacts")
        self._queue_history_file()

        self._warnings += migration_remains.remove(self._server.ask, PostgresFailed)
        (subscriptions,) = self._server.row(DISABLE_SUBSCRIPTIONS)
        (uses_pglogical,) = self._server.row(USES_PGLOGICAL)
        for database in databases if uses_pglogical else ():
            self._server.ask(database, DISABLE_PGLOGICAL)
        old_logins = self._end_replaced_logins()
        report = {
            "last_commit": position.last_commit,
            "prepared": prepared,
            "subscriptions": subscriptions,
            "old_logins": old_logins,
        }

        if self._copy:
            report |= self._copy.prepare(activity)
            report["prepared"] = []  # they were rolled back
        if request.is_copy:
            report |= {"subscriptions": [], "old_logins": []}  # detaching has disarmed them
        if request.proof:
            limit_s = float(request.proof["limit_s"])
            report |= read_back.read_all(self._server, databases, request.proof["ledger"], limit_s)
        return report

    def _queue_history_file(self) -> None:
        """Archiving is off here. Without this mark the archive would not know where the timeline began."""
        (segment,) = self._server.row("SELECT pg_walfile_name(pg_current_wal_insert_lsn())")
        ready = self._data / f"pg_wal/archive_status/{segment[:8]}.history.ready"
        files.write_durably(ready, "", owner=self._request.user)

    def _end_replaced_logins(self) -> list[str]:
        """Remove the passwords that will be replaced. Returns the roles that keep one of the target time."""
        with self._server.connect("postgres") as connection:
            replaced = connection.execute(REPLACED, (list(self._request.replaced_passwords),)).fetchall()
            for (role,) in replaced:
                connection.execute(sql.SQL("ALTER ROLE {} PASSWORD NULL").format(sql.Identifier(role)))
            ((names,),) = connection.execute(LEFT).fetchall()
        return [base64.b64decode(name).decode(errors="replace") for name in names]

    def _created_location(self, reason: str) -> bool:
        """Create the directory that a replayed CREATE TABLESPACE needs. True if it was created."""
        match = re.search(r'directory "(/.+)" does not exist', reason)
        if not match or Path(match[1]).exists():
            return False
        argv = ("mkdir", "-p", "-m", "0700", "--", match[1])
        return programs.run(argv, timeout_s=60, user=self._request.user).ok

    def _control(self, directory: Path | None = None) -> on_disk.ControlFile:
        argv = (str(self._bin / "pg_controldata"), "-D", str(directory or self._data))
        done = programs.run(argv, timeout_s=60)
        return on_disk.parse_control(done.out)

    def _version(self) -> str:
        """The major version of the installed programs."""
        done = programs.run((str(self._bin / "postgres"), "--version"), timeout_s=60)
        return str(re.findall(r"\d+", done.out)[0])

    def _progress(self, text: str) -> None:
        if time.monotonic() - self._reported_at > PROGRESS_EVERY_S:
            self._reported_at = time.monotonic()
            print(text, flush=True)


def _altered_settings(data_dir: Path) -> list[str]:
    """Return the names that the source set with ALTER SYSTEM. The values may be secrets.

    A new cluster keeps none of them: the agent sets the file aside when it adopts the data.
    """
    text = (data_dir / postgres_conf.AUTO_CONF).read_text(errors="replace")
    return sorted(postgres_conf.settings(text))


def _refuse_running_server(data_dir: Path) -> None:
    """A postmaster works in its data directory. That tells it from a process that has reused the PID."""
    with contextlib.suppress(OSError, IndexError):
        pid = (data_dir / "postmaster.pid").read_text().split()[0]
        if Path(f"/proc/{pid}/cwd").samefile(data_dir):
            raise _refused(data_dir, f"a server with PID {pid} runs on it")


def _refused(data_dir: Path, why: str) -> RestoreRefused:
    return RestoreRefused.about(
        f"data directory {data_dir}",
        value=why,
        expected="an empty one, or the same settings as in the earlier run",
        hint="Nothing was changed. If the data is not needed, stop what uses it and move it away.",
    )
