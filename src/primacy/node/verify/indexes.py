"""Runs amcheck on the primary's B-tree indexes.

Not on a standby, where its locks and its snapshot would hold back replay, and with it a promotion. The
function is temporary and is rolled back, so no database gets an extension.
"""

from __future__ import annotations

import contextlib
from dataclasses import dataclass, field
from typing import Any

import psycopg
from psycopg import errors as pg_errors

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import PostgresPlan
from primacy.node.verify.comparison import Progress
from primacy.node.verify.nodes import throttled
from primacy.node.verify.server import CONNECT_TIMEOUT_S, NAME, first_line
from primacy.node.verify.stall import ended_if_stalled
from primacy_base.common.database_names import PRINTABLE

STALLED_S = 600.0  # in which a statement's backend neither computes nor reads
_DATABASES = f"""
SELECT oid::int8, {PRINTABLE} FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY datname
"""  # noqa: S608
_EXISTS = "SELECT FROM pg_database WHERE oid = %s::oid AND datconnlimit <> -2"
# The sizes are estimates, because the functions that measure them wait for locks.
_INDEXES = """
SELECT i.oid::int8, i.oid::regclass::text,
       (i.relpages::int8 + t.relpages) * current_setting('block_size')::int
  FROM pg_index JOIN pg_class i ON i.oid = indexrelid JOIN pg_class t ON t.oid = indrelid
  JOIN pg_am ON pg_am.oid = i.relam
 WHERE amname = 'btree' AND i.relkind = 'i' AND i.relpersistence <> 't' AND indisvalid AND indisready
   AND (NOT i.relisshared OR current_database() = 'postgres')
 ORDER BY 1
"""
_FUNCTION = """
CREATE FUNCTION pg_temp.check_index(regclass, heapallindexed bool) RETURNS void
  LANGUAGE c STRICT AS '$libdir/amcheck', 'bt_index_check'
"""
_CHECK = "SELECT pg_temp.check_index(%s::oid::regclass, true)"
_IS_VALID = "SELECT FROM pg_index WHERE indexrelid = %s::oid AND indisvalid"
# As a replica, the session fires no event trigger.
_SETTINGS = {"lock_timeout": "10s", "session_replication_role": "replica"}
_CORRUPT = (pg_errors.DataCorrupted, pg_errors.IndexCorrupted, pg_errors.UndefinedFile)


@dataclass(frozen=True, slots=True)
class Problem:
    database: str
    index: str  # empty: the entire database
    why: str


@dataclass
class Indexes:
    checked: int = 0
    corrupt: list[Problem] = field(default_factory=list)
    not_checked: list[Problem] = field(default_factory=list)


def check(plan: PostgresPlan, bytes_per_s: float, progress: Progress) -> Indexes:
    """Check each database of this node that accepts connections."""
    found = Indexes()
    try:
        with _connect(plan, "postgres") as first:
            for oid, database in _rows(first, _DATABASES):
                try:
                    _check_database(plan, database, found, bytes_per_s, progress)
                except psycopg.Error as error:
                    if _rows(first, _EXISTS, oid):
                        found.not_checked.append(Problem(database, "", first_line(error)))
    except psycopg.Error as error:
        found.not_checked.append(Problem("postgres", "", first_line(error)))
    return found


def _check_database(
    plan: PostgresPlan, database: str, found: Indexes, bytes_per_s: float, progress: Progress
) -> None:
    with _connect(plan, database) as connection:
        indexes = _rows(connection, _INDEXES)
        done_bytes, total_bytes = 0, sum(size_bytes for *_, size_bytes in indexes)
        for oid, name, size_bytes in indexes:
            progress(f"amcheck in {database}", done_bytes, total_bytes)
            done_bytes += size_bytes
            with ended_if_stalled(connection, "amcheck", STALLED_S):
                connection.execute(_FUNCTION)
            try:
                with throttled(size_bytes, bytes_per_s):
                    _rows(connection, _CHECK, oid)
                found.checked += 1
            except psycopg.Error as error:
                if connection.closed:
                    raise
                if _rows(connection, _IS_VALID, oid):  # else it was dropped meanwhile
                    problems = found.corrupt if isinstance(error, _CORRUPT) else found.not_checked
                    problems.append(Problem(database, name, first_line(error)))


def _rows(connection: psycopg.Connection[Any], query: str, *values: object) -> list[Any]:
    with ended_if_stalled(connection, "amcheck", STALLED_S):
        try:
            return connection.execute(query, values or None).fetchall()
        finally:
            if not connection.closed:
                connection.rollback()


def _connect(plan: PostgresPlan, database: str) -> contextlib.closing[psycopg.Connection[Any]]:
    return contextlib.closing(
        session.connect(plan, NAME, database=database, connect_timeout_s=CONNECT_TIMEOUT_S, more=_SETTINGS)
    )
