"""Finds in the running server's catalogs what pg_upgrade refuses, or loses without saying so."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from psycopg import sql

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.rebuild import space
from failover_agent.adapters.postgres.upgrade.tools import JOBS
from failover_agent.errors import ReinitRefused
from primacy.node import databases
from primacy.node.upgrade.findings import Finding, listed, refusal, warning

KEEPS_LOGICAL_REPLICATION = 17  # the oldest version whose slots and subscriptions pg_upgrade carries over

_TABLESPACES = "SELECT pg_tablespace_location(oid), pg_tablespace_size(oid) FROM pg_tablespace"
_SLOTS = """
SELECT slot_name, database, active,
       wal_status = 'lost' OR to_jsonb(s) ->> 'invalidation_reason' IS NOT NULL,
       coalesce((to_jsonb(s) -> 'synced')::bool, false)
  FROM pg_replication_slots s WHERE slot_type = 'logical' AND NOT temporary ORDER BY 1
"""
_SUBSCRIPTIONS = """
SELECT subname, ARRAY(SELECT srrelid::regclass::text FROM pg_subscription_rel
                       WHERE srsubid = s.oid AND srsubstate NOT IN ('i', 'r') ORDER BY 1)
  FROM pg_subscription s JOIN pg_database d ON d.oid = subdbid WHERE datname = current_database() ORDER BY 1
"""
_LOCKED_BY_DUMP = "SELECT count(*) FROM pg_class WHERE relkind IN ('r', 'p') AND oid >= 16384"
_INVALID_INDEXES = """
SELECT indexrelid::regclass::text FROM pg_index JOIN pg_class c ON c.oid = indexrelid
 WHERE NOT (indisvalid AND indisready) AND relkind = 'i' ORDER BY 1
"""


def quoted(name: str) -> str:
    return sql.Identifier(name).as_string()


def database_states(plan: PostgresPlan) -> Iterator[Finding]:
    states = databases.rows(plan, "SELECT datname, datallowconn, datconnlimit FROM pg_database ORDER BY 1")
    for name, allows, limit in states:
        object = f"database {quoted(name)}"
        alter = f"ALTER DATABASE {quoted(name)}"
        if limit == databases.INVALID:
            value = "invalid, because a DROP DATABASE was interrupted"
            yield refusal("databases", object, value, f"Run DROP DATABASE {quoted(name)}.")
        elif name == "template0" and allows:
            yield refusal("databases", object, "accepts connections", f"Run {alter} ALLOW_CONNECTIONS false.")
        elif name != "template0" and not allows:
            hint = f"Run {alter} ALLOW_CONNECTIONS true CONNECTION LIMIT 0, which admits only superusers."
            yield refusal("databases", object, "refuses connections, so its schema cannot be read", hint)

        if "\n" in name or "\r" in name or databases.UNDECODABLE in name:
            value = "its name contains a line break, or is not valid UTF-8"
            yield refusal("databases", f"database {name!r}", value, "Rename it: ALTER DATABASE … RENAME TO.")

    if "template1" not in (name for name, _, _ in states):
        hint = "Run CREATE DATABASE template1 TEMPLATE template0 IS_TEMPLATE true."
        yield refusal("databases", 'database "template1"', "missing, and pg_upgrade connects to it", hint)


def prepared_transactions(plan: PostgresPlan) -> Iterator[Finding]:
    query = "SELECT quote_literal(gid), database, date_trunc('second', prepared)::text FROM pg_prepared_xacts"
    transactions = databases.rows(plan, query)
    for gid, database, since in transactions:
        yield refusal(
            "prepared_transactions",
            f"prepared transaction {gid} in database {quoted(database)}",
            f"open since {since}, and pg_upgrade cannot carry it over",
            f"Let its transaction manager end it, or run COMMIT PREPARED {gid} or ROLLBACK PREPARED {gid}"
            " in that database. Only the application knows which is right.",
        )
    if transactions:
        return

    allowed = databases.setting(plan, "max_prepared_transactions")
    if allowed != "0":
        yield warning(
            "prepared_transactions",
            "max_prepared_transactions",
            f"{allowed}; if a transaction is prepared when the primary stops, the upgrade is undone",
            "Stop applications that use two-phase commit until the upgrade is over.",
        )


def lock_table(plan: PostgresPlan) -> Iterator[Finding]:
    """pg_dump locks every table. A full lock table fails the upgrade, and in a rehearsal clients' queries."""
    table_counts = sorted(databases.value(plan, _LOCKED_BY_DUMP, name) for name in databases.names(plan))
    needed = sum(table_counts[-JOBS:])

    per_holder = int(databases.setting(plan, "max_locks_per_transaction"))
    holders = int(databases.setting(plan, "max_connections"))
    holders += int(databases.setting(plan, "max_prepared_transactions"))
    capacity = per_holder * holders

    if needed > capacity:
        yield refusal(
            "locks",
            "max_locks_per_transaction",
            f"{per_holder}, which allows {capacity} locks, and pg_dump locks {needed} tables at once",
            f"Set it to {per_holder + math.ceil(needed / holders)} in postgresql_settings, and run"
            f" `primacy update -e postgresql_version={plan.version}`.",
        )


def logical_slots(plan: PostgresPlan) -> Iterator[Finding]:
    primary = databases.is_primary(plan)
    for name, database, active, lost, synced in databases.rows(plan, _SLOTS):
        object = f"logical slot {name} in database {quoted(database)}"
        drop = f"SELECT pg_drop_replication_slot('{name}')"
        again = f"Let its consumer catch up and stop it, run {drop}, and set it up again after the upgrade."

        if not primary:
            if not synced:
                yield refusal("slots", object, f"exists only on the standby {plan.node}, and is lost", again)
        elif plan.version < KEEPS_LOGICAL_REPLICATION:
            yield refusal("slots", object, f"lost in an upgrade from PostgreSQL {plan.version}", again)
        elif lost:
            yield refusal("slots", object, "invalidated", f"Run {drop}.")
        elif not active:
            value = "has no consumer, and pg_upgrade refuses a slot with unread changes"
            yield refusal("slots", object, value, f"Start its consumer, or run {drop}.")
        else:
            value = "kept; but if it has unread changes when the primary stops, the upgrade is undone"
            yield warning("slots", object, value, "Upgrade while its consumer keeps up, or stop the writers.")


def subscriptions(plan: PostgresPlan) -> Iterator[Finding]:
    for database in databases.names(plan):
        for name, copying in databases.rows(plan, _SUBSCRIPTIONS, database):
            object = f"subscription {quoted(name)} in database {quoted(database)}"
            if plan.version < KEEPS_LOGICAL_REPLICATION:
                value = f"loses its tables and its position in an upgrade from PostgreSQL {plan.version}"
                hint = f"Run DROP SUBSCRIPTION {quoted(name)}, and subscribe again after the upgrade."
                yield refusal("subscriptions", object, value, hint)
            elif copying:
                value = f"is still copying {listed(copying)}"
                yield refusal("subscriptions", object, value, "Wait until the initial copy has finished.")


def lost_relations(plan: PostgresPlan) -> Iterator[Finding]:
    for database in databases.names(plan):
        with databases.connect(plan, database) as connection:
            invalid = [name for (name,) in connection.execute(_INVALID_INDEXES)]

        if invalid:
            yield warning(
                "invalid_indexes",
                f"invalid indexes in database {quoted(database)}",
                f"left out by pg_upgrade: {listed(invalid)}",
                "To keep one, run REINDEX INDEX CONCURRENTLY first.",
            )


def replay(plan: PostgresPlan) -> Iterator[Finding]:
    """Report a standby that cannot reach the primary's last checkpoint in time."""
    object = f"standby {plan.node}"
    delay = databases.setting(plan, "recovery_min_apply_delay")
    if delay != "0":
        value = f"replay is delayed by {delay}, so it cannot be linked and needs a clone"
        yield warning("replay", object, value, "Leave room for a second copy of the data there.")
    elif databases.value(plan, "SELECT pg_is_wal_replay_paused()"):
        yield refusal("replay", object, "replay is paused", "Run SELECT pg_wal_replay_resume() there.")


def room_for_clone(plan: PostgresPlan) -> Iterator[Finding]:
    """Refuse a read replica on which its clone of the upgraded primary would not fit."""
    if plan.node not in plan.replicas:
        return

    sizes: Counter[Path] = Counter()
    for location, size in databases.rows(plan, _TABLESPACES):
        directory = Path(location) if location.startswith("/") else plan.data_dir.parent
        sizes[directory] += size

    try:
        space.refuse_too_little(plan.node, sizes)
    except ReinitRefused as error:
        remedy = (
            f"With -e postgresql_version={plan.version}, grow the volumes with `primacy apply`, or remove the"
            " replicas with `primacy shrink` and add them again afterwards."
        )
        yield refusal("replica", f"replica {plan.node}", f"no room for a clone: {error.args[0]}", remedy)
