"""Tries everything that can be tried while the old version serves, and reports all findings at once."""

from __future__ import annotations

import math
import os
import shutil
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.upgrade import tools
from failover_agent.adapters.postgres.upgrade.workspace import Step, Workspace, locations
from failover_agent.errors import AgentError, UpgradeFailed
from primacy.node import databases
from primacy.node.backup import settings as backup_settings
from primacy.node.indexes.objects import Dependent
from primacy.node.upgrade import afterwards, catalogs, libraries, settings, suspects
from primacy.node.upgrade.findings import Finding, refusal, warning
from primacy.node.upgrade.rehearsal import Rehearsal
from primacy.node.upgrade.scratch import Scratch
from primacy.node.upgrade.target import Target
from primacy_base.common import postgres_conf

MB = 1 << 20
PROGRAMS = ("postgres", "initdb", "pg_upgrade", "pg_dump", "pg_dumpall", "pg_restore", "psql", "vacuumdb")
# The catalogs are written three times: as a dump, into the new directory, and into the standbys' bundle.
CATALOG_COPIES = 3
RESERVE_BYTES = 256 * MB  # initdb's files, and the WAL of the restore
# The one part that cannot be rehearsed: the agents stop the servers, restart themselves and promote.
AGENTS_S = 5.0
# The new catalogs are then flushed twice on the primary, and twice on a standby, at gp3's lowest throughput.
CATALOGS_MB_PER_S = 125 / 4
# Large objects' data is linked like a table. The shared catalogs count once.
_CATALOG_BYTES = """
SELECT sum(pg_total_relation_size(oid)) FROM pg_class
 WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind = 'r' AND relname <> 'pg_largeobject'
   AND (NOT relisshared OR current_database() = 'postgres')
"""


class Check:
    def __init__(self, plan: PostgresPlan, target: Target) -> None:
        self._plan = plan
        self._target = target
        self._findings: list[Finding] = []
        self._measured: dict[str, float] = {}
        self._dependents: dict[str, list[Dependent]] = {}

    def run(self) -> dict[str, object]:
        """Return the report. Raises AgentError if the server is not running, or another check is."""
        plan = self._plan
        is_primary = databases.is_primary(plan)
        self._add(catalogs.database_states(plan), catalogs.logical_slots(plan), self._directories())
        self._add(afterwards.physical_slots(plan), afterwards.room_for_wal(plan))

        if is_primary:
            self._add(afterwards.origins(plan), afterwards.unqualified_names(plan))
            self._add(catalogs.prepared_transactions(plan), catalogs.subscriptions(plan))
            self._add(catalogs.lost_relations(plan), catalogs.lock_table(plan), self._archive())
        else:
            self._add(catalogs.replay(plan), catalogs.room_for_clone(plan))

        self._add(self._installation(), self._disk())
        if not self._refused() & {"installation", "disk"}:  # the scratch server must not fill the volume
            with Workspace(plan).locked("check the upgrade"):
                self._add(self._on_scratch_server(is_primary))

        return {
            "ok": not self._refused(),
            "node": plan.node,
            "primary": is_primary,
            "findings": [one.fields() for one in sorted(self._findings, key=lambda one: one.severity)],
            "expected_downtime_s": expected_downtime_s(self._measured),
            "measured": {name: round(value, 2) for name, value in self._measured.items()},
        }

    def _add(self, *checks: Iterable[Finding]) -> None:
        """Run each check. One that cannot finish refuses the upgrade, and does not stop the others."""
        for check in checks:
            try:
                for finding in check:
                    self._findings.append(finding)
            except AgentError as error:
                object = error.object or self._plan.node
                value = error.value or error.args[0]
                failed = refusal("unchecked", object, f"could not be checked: {value}", error.hint)
                if failed not in self._findings:
                    self._findings.append(failed)

    def _refused(self) -> set[str]:
        return {one.check for one in self._findings if one.severity == "error"}

    def _on_scratch_server(self, is_primary: bool) -> Iterator[Finding]:
        self._dependents = suspects.remember(self._plan)
        scratch = Scratch(self._plan, self._target)
        with scratch.directory():
            self._initialize(scratch)
            self._add(self._backups(scratch))

            # The configuration comes first: all later servers start with as much of it as works.
            files = settings.Files(self._plan, scratch)
            yield from files.check()
            usable_settings = files.usable | scratch.for_upgrade()

            with scratch.running(usable_settings):
                self._compare_installations(scratch.plan, files, is_primary)
            if is_primary:
                yield from self._rehearse(scratch, usable_settings)

    def _initialize(self, scratch: Scratch) -> None:
        began_at = time.monotonic()
        initdb, _ = tools.initdb_command(self._plan, self._target)
        tools.run(self._plan, (*initdb, f"--pgdata={scratch.plan.data_dir}"))
        self._measured["initdb_s"] = time.monotonic() - began_at

    def _compare_installations(self, new: PostgresPlan, files: settings.Files, is_primary: bool) -> None:
        old = self._plan
        self._add(libraries.extensions(old, new), libraries.libraries(old, new))
        self._add(settings.of_sessions(old, new, files))
        self._add(afterwards.text_search_files(old, new))
        if is_primary:
            self._add(libraries.jit(old, new), settings.lock_capacity(old, new))

    def _rehearse(self, scratch: Scratch, usable_settings: dict[str, object]) -> Iterator[Finding]:
        """Run pg_upgrade's checks while the server is empty, then restore the schemas and examine them."""
        rehearsal = Rehearsal(self._plan, scratch, self._measured)
        self._add(rehearsal.pg_upgrade_check(usable_settings, self._refused()))

        if "locks" not in self._refused():  # the dump would take the clients' locks
            with scratch.running(usable_settings, "-b"):  # binary upgrade mode
                yield from rehearsal.schemas(tuple(self._findings))
        if "restore_s" not in self._measured:
            return

        with scratch.running(usable_settings):
            self._add(suspects.check(self._plan, scratch.plan, self._target, self._dependents))
            if "schema" not in self._refused():
                yield from afterwards.extension_updates(scratch.plan, self._target.pinned_extensions)

    def _backups(self, scratch: Scratch) -> Iterator[Finding]:
        """A pgBackRest that is older than the new version would fail only after the point of no return."""
        if not backup_settings.PATH.exists():
            return

        paths = (f"--{name}-path={scratch.root}/pgbackrest" for name in ("repo1", "lock"))
        args = ("--no-config", "--stanza=check", "--no-online", "--log-level-file=off", *paths)
        try:
            tools.run(
                self._plan, ("pgbackrest", *args, f"--pg1-path={scratch.plan.data_dir}", "stanza-create")
            )
        except UpgradeFailed as error:
            yield refusal(
                "backups",
                f"pgBackRest on {self._plan.node}",
                f"cannot read the data of PostgreSQL {scratch.plan.version}: {error.args[0]}",
                "Install a newer one: set primacy_pgdg: true, and run"
                f" `primacy update -e postgresql_version={self._plan.version}`.",
            )

    def _installation(self) -> Iterator[Finding]:
        plan = self._plan
        target = self._target
        if not plan.version == target.from_version < target.to_version:
            value = f"runs version {plan.version}; the plan is {target.from_version} to {target.to_version}"
            yield refusal("installation", plan.node, value, "Set postgresql_version to a newer version.")

        if missing := [name for name in PROGRAMS if not os.access(target.bin_dir / name, os.X_OK)]:
            hint = f"Install postgresql-{target.to_version} on {plan.node}."
            yield refusal("installation", str(target.bin_dir), f"lacks {', '.join(missing)}", hint)
        elif tools.has_column_versions(plan.bin_dir) and not tools.has_column_versions(target.bin_dir):
            value = "is an earlier minor release than the old server's, without the fix for CVE-2026-6460"
            hint = f"Install the newest minor release of {target.to_version} as soon as you can."
            yield warning("minor_release", str(target.bin_dir), value, hint)

    def _directories(self) -> Iterator[Finding]:
        if self._target.hold_back:
            return
        yield from self._new_directories()

        plan = self._plan
        for link in plan.data_dir.glob("pg_tblspc/*"):
            location = link.resolve()
            if location.is_relative_to(plan.data_dir.resolve()):
                hint = "Move its contents to a tablespace outside the data directory, and drop it."
                yield refusal("directories", f"tablespace {location}", "inside the data directory", hint)

        if plan.wal_dir.is_symlink():
            value = f"a link to {plan.wal_dir.readlink()}; the new version keeps its WAL on the data volume"
            yield warning("directories", str(plan.wal_dir), value, "Leave room for max_wal_size there.")

    def _new_directories(self) -> Iterator[Finding]:
        plan = self._plan
        new = self._target.data_dir
        if _existing(new).stat().st_dev != plan.data_dir.stat().st_dev:
            value = f"on another file system than {plan.data_dir}, so files cannot be linked"
            yield refusal("directories", str(new), value, "Keep postgresql_data_dir on the data volume.")

        workspace = Workspace(plan)
        hint = "It may hold the data of an earlier upgrade. Move it aside."
        is_ours = workspace.load().step in (Step.UNUSABLE, Step.INITIALIZED)  # `prepare` replaces it
        if not is_ours and new.exists() and any(new.iterdir()):
            yield refusal("directories", f"{new} on {plan.node}", "already contains files", hint)
        for path in workspace.new_tablespaces(self._target.to_version):
            value = "already contains files" if any(path.iterdir()) else "already exists"
            yield refusal("directories", f"{path} on {plan.node}", value, hint)

    def _disk(self) -> Iterator[Finding]:
        plan = self._plan
        catalog_bytes = sum(
            int(databases.value(plan, _CATALOG_BYTES, name)) for name in databases.names(plan)
        )
        logs = (*plan.data_dir.glob("pg_xact/*"), *plan.data_dir.glob("pg_multixact/*/*"))
        log_bytes = sum(path.stat().st_size for path in logs)

        needs = [(plan.data_dir, RESERVE_BYTES + CATALOG_COPIES * (catalog_bytes + log_bytes))]
        needs += [(location, catalog_bytes) for location in locations(plan.data_dir)]
        for path, needed_bytes in needs:
            free_bytes = shutil.disk_usage(path).free
            if free_bytes < needed_bytes:
                value = f"{free_bytes // MB} MB free; the new catalogs need {math.ceil(needed_bytes / MB)} MB"
                yield refusal(
                    "disk", f"the volume of {path} on {plan.node}", value, "Grow it, or free space."
                )

    def _archive(self) -> Iterator[Finding]:
        """The new version begins again at timeline 1. Only pgBackRest keeps the versions' files apart."""
        plan = self._plan
        if databases.setting(plan, "archive_mode") == "off" or backup_settings.PATH.exists():
            return

        staged = postgres_conf.settings(tools.staged(plan, plan.config_file).read_text())
        if staged.get("archive_command") == databases.setting(plan, "archive_command"):
            yield refusal(
                "archive",
                "postgresql_archive_command",
                "is the same for both versions, so the new one would overwrite archived files, or stop"
                " archiving",
                "Give the new version another location, there and in postgresql_restore_command.",
            )


def _existing(path: Path) -> Path:
    return next(one for one in (path, *path.parents) if one.exists())


def expected_downtime_s(measured: dict[str, float]) -> int | None:
    """Return how long writes will stop; None if the schema was not restored, as on a standby.

    Besides the dump and the restore, pg_upgrade repeats its checks, starts and stops servers as often again,
    and analyzes and freezes the catalogs, which costs about as much as initdb.
    """
    if "restore_s" not in measured:
        return None
    fixed_s = 2 * measured.get("check_s", 0) + measured["initdb_s"]
    copies_s = measured["catalogs_mb"] / CATALOGS_MB_PER_S
    return math.ceil(AGENTS_S + fixed_s + measured["dump_s"] + measured["restore_s"] + copies_s)
