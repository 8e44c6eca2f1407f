"""Plans an in-place restore on the primary, and refuses whatever can be known before PostgreSQL stops."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from failover_agent.adapters.postgres.plan import MIGRATOR
from failover_agent.adapters.postgres.rebuild.executor import Executor
from failover_agent.core.backup.restoring import from_plain
from failover_agent.errors import AgentError, RestoreRefused
from primacy.node.backup.catalog import Catalog, NamedBackup
from primacy.node.backup.repository import Repository, SearchProgress
from primacy.node.backup.restore import planner, targets, versions
from primacy.node.backup.restore.plan import DelayedStandby, Plan, Refusal
from primacy.node.backup.runner import BackupRunner, NotAllowed, Permission
from primacy.node.backup.settings import Settings
from primacy_base.common import database_names, programs

PROGRESS_EVERY_S = 5.0
FIND = programs.Stall(300)
SHOWN = 10
MIGRATION_ENDS = "the migration's replication ends: afterwards, run `primacy migrate finish` or `abort`"
LOGICAL_SLOTS = "SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical' AND NOT temporary"
# Unlike pg_relation_size, this waits for no lock.
UNLOGGED = """
SELECT oid::regclass FROM pg_class
 WHERE relpersistence = 'u' AND relkind = 'r' AND (pg_stat_file(pg_relation_filepath(oid), true)).size > 0
"""


def plan(
    settings: Settings,
    system_identifier: str,
    target: targets.Target,
    standbys: Sequence[DelayedStandby],
    base_backup: str,
) -> tuple[Plan, dict[str, Any]]:
    """Return the plan, and the request for the agent. Raises AgentError."""
    repository = Repository(settings)
    catalog = repository.catalog(all_wal=True, named=target.kind == "backup")
    reader = partial(repository.reader, progress=SearchProgress(PROGRESS_EVERY_S))
    version, outcome = versions.plan(catalog, target, reader, standbys, base_backup)
    if isinstance(outcome, Refusal):
        raise outcome.error(targets.OPTIONS)
    _refuse_incomplete_wal(outcome)

    source = planner.source_of(version, target)
    if version.is_superseded or source.system_identifier not in ("", system_identifier):
        is_upgraded = source.system_identifier in repository.systems()[1:]
        raise _of_another_system(settings.stanza, system_identifier, target, source, is_upgraded=is_upgraded)

    order = outcome.fields() | {"stanza": settings.stanza, "config": settings.config}
    order["highest_timeline"] = catalog.highest_timeline
    if "backup" in order:
        refuse_missing_locations(order, settings.user)
    return outcome, order


def hint_in_standby_cluster(settings: Settings, target: targets.Target) -> str:
    """Return how to restore a time at which this standby cluster was the writer; else nothing."""
    if target.kind != "time":
        return ""
    try:
        repository = Repository(settings)
        _, outcome = versions.plan(repository.catalog(all_wal=True), target, repository.reader)
    except AgentError:
        return ""

    if isinstance(outcome, Refusal) and outcome.elsewhere:
        return ""
    own = outcome.target if isinstance(outcome, Plan) else outcome.nearest
    if own is None or own.kind != "time":
        return ""
    options = own.spelled(targets.OPTIONS)
    nearest = "" if own.number == target.number else f" The nearest that they can restore is {own.value()}."
    return (
        f"Only this cluster's backups have that time.{nearest} Make it the writer with"
        f" `primacy region switchover`, and run `primacy restore --in-place {options}`. For some tables, run"
        f" `primacy extract {options} --database NAME`."
    )


def _refuse_incomplete_wal(outcome: Plan) -> None:
    """This primary has the commits after a missing segment, and no restore could bring them back."""
    if not outcome.first_missing:
        return

    reachable = targets.Target("lsn", outcome.end_lsn, timeline=outcome.target.timeline)
    raise RestoreRefused.about(
        f"restore with {outcome.target.spelled(targets.OPTIONS)}",
        value=f"the archive lacks WAL segment {outcome.first_missing}",
        expected="all WAL since a backup",
        hint="Nothing was changed. Take a backup first. Or, to discard all later commits for good, use"
        f" {reachable.spelled(targets.OPTIONS)}",
    )


def _of_another_system(
    stanza: str, own_system: str, target: targets.Target, source: Catalog | NamedBackup, *, is_upgraded: bool
) -> RestoreRefused:
    """Build the refusal of data that only a new cluster can take."""
    whose = "before a major upgrade" if is_upgraded else "an earlier cluster of this name"
    options = target.spelled(targets.OPTIONS)

    return RestoreRefused.about(
        f"restore with {options}",
        value=f"it is data of PostgreSQL {source.major_version} from {whose}"
        f" (system {source.system_identifier})",
        expected=f"data of the running version and system, {own_system}",
        hint="Nothing was changed. Restore it into a new cluster, whose inventory has postgresql_version:"
        f" {source.major_version}: `primacy restore --from {stanza} --into inventory/NEW {options}`",
    )


def refuse_missing_locations(order: Mapping[str, Any], user: str) -> None:
    """Refuse if a tablespace location is missing. Reading the manifest also proves that the backup exists."""
    for location in Executor(from_plain(order), Path(), user, Path()).tablespaces().values():
        if not Path(location).is_dir():
            raise RestoreRefused.about(
                f"tablespace location {location} of backup {order['backup']}",
                value="there is no such directory",
                expected="one on every node",
                hint=f"Nothing was changed. On every node: install -d -o {user} -g {user} -m 0700 {location}",
            )


def refuse_foreign_files(data_dir: Path, user: str) -> None:
    """Refuse if a file belongs to another user: pgBackRest runs as PostgreSQL's user and would fail."""
    argv = ("find", f"{data_dir}/", "-not", "-user", user, "-print", "-quit")
    if path := programs.run(argv, timeout_s=FIND).out.strip():
        raise RestoreRefused.about(
            path,
            value="it belongs to another user",
            expected=f"only files of {user} in the data directory",
            hint=f"Nothing was changed. Move it away, or: chown -R {user}: {data_dir}",
        )


def unlogged_tables(settings: Settings) -> list[str]:
    """Return the unlogged tables that have pages, and so may have rows."""
    tables = []
    for database in _names(settings, "postgres", database_names.CONNECTABLE):
        tables += [f"{database}.{table}" for table in _names(settings, database, UNLOGGED)]
    return tables


def warnings(settings: Settings) -> list[str]:
    """List what a restore of this server loses besides the commits after the target."""
    unlogged = unlogged_tables(settings)
    subscriptions = _names(settings, "postgres", "SELECT subname FROM pg_subscription")
    is_migrating = MIGRATOR in subscriptions
    subscriptions = [name for name in subscriptions if name != MIGRATOR]
    slots = _names(settings, "postgres", LOGICAL_SLOTS)

    return [
        *([MIGRATION_ENDS] if is_migrating else []),
        *_listed("unlogged tables are emptied, and no restore brings their rows back", unlogged),
        *_listed("subscriptions are disabled, and must copy their tables again", subscriptions),
        *_listed(
            "logical replication slots are dropped, and their consumers need a new copy of the data", slots
        ),
    ]


def prepared_transactions(settings: Settings) -> list[str]:
    """Warn of prepared transactions that the restore reopened: their manager considers them finished."""
    return _listed(
        "prepared transactions are open again and hold their locks. End them with COMMIT PREPARED or ROLLBACK"
        " PREPARED",
        _names(settings, "postgres", "SELECT gid FROM pg_prepared_xacts"),
    )


def _listed(what: str, names: Sequence[str]) -> list[str]:
    more = f" and {len(names) - SHOWN} more" if len(names) > SHOWN else ""
    return [f"{what}: {', '.join(names[:SHOWN])}{more}"] if names else []


def _names(settings: Settings, database: str, query: str) -> list[str]:
    """Run a query. Empty if PostgreSQL does not respond, as during a restore that is being replaced."""
    done = settings.sql(f"SELECT json_agg(name) FROM ({query}) AS found (name)", database)  # noqa: S608
    return list(json.loads(done.out.strip() or "[]")) if done.ok else []


def archive_until_now(settings: Settings) -> None:
    """Archive the current WAL segment, which may contain the target. Raises AgentError."""
    try:
        BackupRunner(settings, Permission(settings.agent)).check()
    except NotAllowed as why:
        raise RestoreRefused.about(
            "in-place restore",
            value=str(why),
            expected="a primary that serves",
            hint="Nothing was changed. `primacy status` shows the state of the cluster.",
        ) from why
