"""Masks the databases, renews what was derived from their rows, and reports what has changed."""

from __future__ import annotations

import contextlib
import shutil
import tempfile
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import NamedTuple

import psycopg

from primacy.node.backup.restore.private_server import Connection, PrivateServer
from primacy.node.backup.restore.staging import derived, foreign_keys, script, triggers
from primacy.node.backup.restore.staging.errors import described, masking_failed
from primacy_base.common import progress
from primacy_base.common.units import quantity

# The functions of views and indexes expect the database's own settings. They run as the relation's owner.
OWN_SETTINGS = dict.fromkeys(("search_path", "TimeZone", "DateStyle", "IntervalStyle"))
COLLECTOR_S = 1.0  # before PostgreSQL 15, a session may see statistics that are half a second old
SHOWN = 1000  # the report is the only list that the user gets
_TABLES = """
SELECT oid, oid::regclass::text, pg_stat_get_tuples_updated(oid), pg_stat_get_tuples_deleted(oid),
       pg_stat_get_tuples_inserted(oid), relfilenode,
       (SELECT count(*) FROM pg_attribute WHERE attrelid = c.oid AND attisdropped)
  FROM pg_class c WHERE relkind = 'r' AND relpersistence <> 't'
   AND (oid > 16383 OR relname = 'pg_largeobject' AND pg_relation_size('pg_largeobject') > 0) ORDER BY 2
"""
# A row's xmin has 32 bits.
_UNTOUCHED = """
SELECT count(*) FROM ONLY {table}
 WHERE (xmin::text::bigint - {first_xid}) & 4294967295 > (SELECT txid_current() - {first_xid})
"""
# Triggers enforce these, and none has fired.
_DEFERRABLE_KEYS = """
SELECT quote_ident(conname), conrelid::regclass::text, conindid::regclass::text FROM pg_constraint
 WHERE condeferrable AND contype IN ('p', 'u', 'x') AND conrelid = ANY (%s::oid[]) ORDER BY 2, 1
"""
_VIEWS = "SELECT oid::regclass::text FROM pg_class c WHERE relkind = 'm' AND relispopulated ORDER BY c.oid"


class Table(NamedTuple):
    name: str
    updated: int
    deleted: int
    inserted: int
    filenode: int
    dropped_columns: int

    def keeps_all_rows_of(self, earlier: Table | None) -> bool:
        return earlier is not None and self._replace(name=earlier.name, inserted=earlier.inserted) == earlier


@dataclass(frozen=True, slots=True)
class Masked:
    """The outcome in one database."""

    changed: dict[str, str]  # by table, in words
    unchanged: list[str]
    warnings: list[str]
    untouched: dict[str, int] = field(default_factory=dict)  # the real rows that a changed table still has


def mask(
    server: PrivateServer,
    scripts: Mapping[str, str],
    databases: Sequence[str],
    without_actions: Collection[str],
    activity: progress.Sign,
) -> dict[str, Masked]:
    """Run each database's script. Raises RestoreFailed, and ChangedTwice except for `without_actions`."""
    if not scripts:
        return {}
    _refuse_unknown_databases(scripts, databases)

    with_actions = {name for name, text in scripts.items() if "session_replication_role" not in text.lower()}
    with_actions -= set(without_actions)
    with _derived_values(server, databases) as computed:
        before = {database: _tables(server, database) for database in databases}
        computing = {
            name: [trigger.can_fire for trigger in one.triggers if trigger.can_fire]
            for name, one in computed.items()
        }
        with triggers.firing(server, computing):
            (first_xid,) = server.row("SELECT txid_current()")
            visited, aborted = _run(server, scripts, with_actions, activity)

        if server.row("SELECT current_setting('server_version_num')::int < 150000") == (True,):
            time.sleep(COLLECTOR_S)
        accepted = derived.accepted(scripts.values())
        masked = {}
        for name in sorted(visited):
            earlier = before.get(name, {})
            masked[name] = _complete(
                server, name, earlier, first_xid, aborted, have_keys_acted=name in with_actions
            )
            if name in computed:
                found = _real_values(server, name, computed[name], earlier, first_xid)
                masked[name].warnings.extend(_refuse_real_values(name, found, accepted))
        return masked


def _run(
    server: PrivateServer, scripts: Mapping[str, str], with_actions: Collection[str], activity: progress.Sign
) -> tuple[set[str], list[int]]:
    """Return the databases that the scripts have entered, and their aborted subtransactions."""
    visited: set[str] = set()
    aborted: list[int] = []
    for database, text in scripts.items():
        print(f"masking {database}", flush=True)
        with foreign_keys.acting(server, database) if database in with_actions else contextlib.nullcontext():
            run = script.run(server, database, text, activity)
        visited |= run.databases
        aborted += run.aborted
    return visited, aborted


@contextlib.contextmanager
def _derived_values(server: PrivateServer, databases: Sequence[str]) -> Iterator[dict[str, derived.Derived]]:
    """Of every database, because a script may connect to others. Their files go with the unmasked data."""
    with contextlib.ExitStack() as stack:
        found = {}
        for database in databases:
            print(f"reading the triggers of {database}", flush=True)
            place = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=server.data_dir)))
            shutil.chown(place, server.user)
            with server.connect(database) as connection:
                found[database] = derived.Derived(connection, place)
        yield found


def _real_values(
    server: PrivateServer,
    database: str,
    computed: derived.Derived,
    before: Mapping[int, Table],
    first_xid: int,
) -> dict[str, str]:
    after = _tables(server, database)
    both = [(oid, table, after[oid]) for oid, table in before.items() if oid in after]
    unchanged = {oid for oid, earlier, table in both if table.keeps_all_rows_of(earlier)}
    with server.connect(database) as connection:
        work = derived.Work(
            names={oid: table.name for oid, table in after.items()},
            masked=before.keys() - unchanged,
            grown={oid for oid, earlier, table in both if table.inserted > earlier.inserted},
            count_real_rows=lambda table: _untouched(connection, table, first_xid),
        )
        return computed.real_values(connection, work)


def _refuse_real_values(database: str, found: Mapping[str, str], accepted: Collection[str]) -> list[str]:
    """Raise RestoreFailed, unless the script accepts all these triggers. Returns a warning for each."""
    refused = sorted(found.keys() - set(accepted))
    if refused:
        why = "; ".join(f"{name} {found[name]}" for name in refused[:SHOWN])
        remedy = (
            "Let the script update those columns, and mask or empty those tables. If a trigger keeps nothing"
            f" that you mask, add a line such as `{derived.ACCEPT} {refused[0]}` to the script."
        )
        raise masking_failed(database, f"triggers or rules may have kept real values: {why}", remedy)
    return [f"{name}, which the script accepts, {why}" for name, why in sorted(found.items())]


def _refuse_unknown_databases(scripts: Mapping[str, str], databases: Sequence[str]) -> None:
    """A misspelt name would leave the database that was meant unmasked."""
    for database in scripts:
        if database not in databases:
            remedy = (
                "Correct its name in restore_masking, which `primacy clone` keeps in the copy's"
                f" group_vars/all/masking.yml, and in --mask. The databases are: {', '.join(databases)}."
            )
            raise masking_failed(database, "it does not exist", remedy)


def _complete(
    server: PrivateServer,
    database: str,
    before: Mapping[int, Table],
    first_xid: int,
    aborted: list[int],
    *,
    have_keys_acted: bool,
) -> Masked:
    """Check a script's work, and renew what was derived from the old rows."""
    after = _tables(server, database)
    changed = {oid: table for oid, table in after.items() if table != before.get(oid)}

    print(f"checking the foreign keys of {database}", flush=True)
    with server.connect(database) as connection:
        if aborted:
            for table in changed.values():
                _refuse_abandoned_rows(connection, table.name, aborted)
        warnings = list(foreign_keys.check(connection, changed, have_acted=have_keys_acted))
        views = [name for (name,) in connection.execute(_VIEWS)]
        keys = connection.execute(_DEFERRABLE_KEYS, (list(changed),)).fetchall()
        masked = [
            table.name for oid, table in changed.items() if not table.keeps_all_rows_of(before.get(oid))
        ]
        untouched = {table: count for table in masked if (count := _untouched(connection, table, first_xid))}

    with server.connect(database, OWN_SETTINGS) as connection:
        for key in keys:
            _check_key(connection, *key)
        warnings += _refresh(connection, views)
    return replace(_outcome(before, after, warnings), untouched=untouched)


def _untouched(connection: Connection, table: str, first_xid: int) -> int:
    return int(connection.execute(_UNTOUCHED.format(table=table, first_xid=first_xid)).fetchall()[0][0])


def _check_key(connection: Connection, name: str, table: str, index: str) -> None:
    try:
        connection.execute(f"REINDEX INDEX {index}")
    except (psycopg.errors.UniqueViolation, psycopg.errors.ExclusionViolation):
        why = f"rows of {table} violate the constraint {name}"
        raise masking_failed(
            connection.info.dbname, why, "Let the script give them distinct values."
        ) from None


def _outcome(before: Mapping[int, Table], after: Mapping[int, Table], warnings: list[str]) -> Masked:
    changed = {table.name: "dropped" for oid, table in before.items() if oid not in after}
    unchanged = []
    for oid, table in after.items():
        if table.keeps_all_rows_of(before.get(oid)):
            unchanged.append(table.name)
        else:
            changed[table.name] = _change(before.get(oid), table)
    return Masked(changed, unchanged, warnings)


def _tables(server: PrivateServer, database: str) -> dict[int, Table]:
    with server.connect(database) as connection:
        return {oid: Table(*fields) for oid, *fields in connection.execute(_TABLES)}


def _refuse_abandoned_rows(connection: Connection, table: str, aborted: list[int]) -> None:
    """A row keeps the transaction that failed to change it as its xmax, unless a later attempt succeeds."""
    rows = f"ONLY {table.replace('%', '%%')} WHERE xmax::text::bigint IN (SELECT unnest(%s::bigint[]))"
    if connection.execute(f"SELECT 1 FROM {rows} LIMIT 1", (aborted,)).fetchone():  # noqa: S608  # a regclass
        why = f"its changes to rows of {table} were rolled back"
        raise masking_failed(connection.info.dbname, why, "Remove the EXCEPTION clause that hides the error.")


def _refresh(connection: Connection, views: Sequence[str]) -> list[str]:
    """Refresh the views, and warn of those that stay empty.

    All are emptied first. So one that reads another, even through a function, fails until that is refreshed.
    """
    for view in views:
        connection.execute(f"REFRESH MATERIALIZED VIEW {view} WITH NO DATA")

    while True:
        failed = {}
        for view in views:
            print(f"refreshing {view}", flush=True)
            try:
                connection.execute(f"REFRESH MATERIALIZED VIEW {view}")
            except psycopg.Error as error:
                failed[view] = described(error)

        if len(failed) == len(views):  # no progress, or none is left
            return [
                f"{view} is unpopulated, because its refresh failed: {why}" for view, why in failed.items()
            ]
        views = list(failed)


def _change(before: Table | None, after: Table) -> str:
    if before is None:
        return "created"
    counts = {
        "updated": after.updated - before.updated,
        "deleted": after.deleted - before.deleted,
        "inserted": after.inserted - before.inserted,
    }
    parts = [f"{count} {verb}" for verb, count in counts.items() if count > 0]
    if after.filenode != before.filenode:
        parts.append("truncated or rewritten")
    return ", ".join(parts) or "altered"


def report(masked: Mapping[str, Masked], databases: Sequence[str]) -> Iterator[str]:
    """Yield the lines that say what was masked, and what was not."""
    for database, one in masked.items():
        whole = [f"{name} ({how})" for name, how in one.changed.items() if name not in one.untouched]
        partial = [
            f"{name} ({one.changed[name]}, {quantity(count, 'row')} untouched)"
            for name, count in one.untouched.items()
        ]
        if not one.changed:
            yield f"WARNING: the script masked no table in {database}"
        if whole:
            yield f"Masked in {database}: {_listed(whole)}"
        if partial:
            yield f"Partly masked in {database}: {_listed(partial)}"
        if one.unchanged:
            yield f"Not masked in {database}: {_listed(one.unchanged)}"
        yield from (f"WARNING: in {database}, {warning}" for warning in one.warnings)
    if others := [name for name in databases if name not in masked]:
        yield f"Databases that are not masked: {', '.join(others)}"


def _listed(names: Sequence[str]) -> str:
    more = f" and {len(names) - SHOWN} more" if len(names) > SHOWN else ""
    return ", ".join(names[:SHOWN]) + more
