"""Searches a primary for unlogged tables that have rows, and for unlogged sequences that were used (N10).

It connects only to the databases that have an init fork.
"""

from __future__ import annotations

import contextlib
from typing import Any

import psycopg

from failover_agent.adapters.bounded import CallTimedOut, TimeoutPool
from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.failover.unlogged_loss import UnloggedRows
from primacy_base.common import switchover_loss, unlogged_files, wait

SEARCH_S = 8.0  # for all databases
ASK_S = 2  # for a login, and for each statement
_SETTINGS = {"statement_timeout": ASK_S * 1000, "default_transaction_read_only": "on"}
_RELATIONS = """
SELECT oid::regclass::text, (SELECT seqstart FROM pg_sequence WHERE seqrelid = c.oid) FROM pg_class c
 WHERE relpersistence = 'u' AND relkind IN ('r', 'S') ORDER BY relkind DESC, 1
"""
_pool = TimeoutPool("unlogged-rows", most=4)


class _Found(Exception):
    """A row was read. Leaving COPY by an exception cancels it."""


def search(plan: PostgresPlan) -> UnloggedRows:
    try:
        return _pool.call(lambda: _search(plan), SEARCH_S + 2 * ASK_S)
    except (CallTimedOut, OSError, psycopg.Error) as error:
        return UnloggedRows(unknown=f"the search failed: {str(error).strip()}", has_relations=True)


def _search(plan: PostgresPlan) -> UnloggedRows:
    until = wait.now() + SEARCH_S
    oids = unlogged_files.database_oids(plan.data_dir, plan.version)
    if not oids:
        return UnloggedRows()

    with _connected(plan, "postgres") as connection:
        databases = [name for (name,) in connection.execute(switchover_loss.databases_query(oids))]

    tables: list[str] = []
    unsearched = []
    for database in databases:
        try:
            _search_database(plan, database, tables, until)
        except (psycopg.Error, TimeoutError):
            unsearched.append(database)
    return UnloggedRows(tuple(tables), switchover_loss.unsearched(unsearched), has_relations=True)


def _search_database(plan: PostgresPlan, database: str, found: list[str], until: float) -> None:
    """Append to `found`. Raises psycopg.Error, TimeoutError."""
    _require_time(until)
    with _connected(plan, database) as connection:
        for name, start in connection.execute(_RELATIONS).fetchall():
            _require_time(until)
            if start is None and _has_rows(connection, name):
                found.append(f"{database}.{name}")
            elif start is not None and _was_used(connection, name, start):
                found.append(f"{database}.{name} (a sequence)")
            connection.rollback()  # releases the lock


def _has_rows(connection: psycopg.Connection[Any], table: str) -> bool:
    """Ask by COPY. To plan a SELECT, this superuser would run the functions in the table's indexes."""
    try:
        with connection.cursor().copy(f"COPY {table} TO STDOUT") as copy:
            if copy.read():
                raise _Found
    except _Found:
        return True
    return False


def _was_used(connection: psycopg.Connection[Any], sequence: str, start: int) -> bool:
    """It has no row at all if a promotion has broken it, as PostgreSQL 15.18 and 17.10 can."""
    query = f"SELECT last_value, is_called FROM {sequence}"  # noqa: S608  # the server has quoted it
    return connection.execute(query).fetchone() not in ((start, False), None)


def _connected(plan: PostgresPlan, database: str) -> contextlib.closing[psycopg.Connection[Any]]:
    """Return a session that never commits, which would count as a client's progress (N4)."""
    return contextlib.closing(
        session.connect(plan, "failover-agent", database=database, connect_timeout_s=ASK_S, more=_SETTINGS)
    )


def _require_time(until: float) -> None:
    if wait.now() >= until:
        raise TimeoutError
