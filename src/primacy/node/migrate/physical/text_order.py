"""`verify` of a physical migration: finds the indexes that this node's libraries sort differently.

Another version of glibc or ICU may well order the source's data alike, and only the data can show that.
It runs on a standby, which cannot create amcheck's function, so the source must have the extension.
"""

from __future__ import annotations

import contextlib

import psycopg
from psycopg import errors
from psycopg.sql import SQL, Identifier

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import MOVER, PostgresPlan
from primacy.common.database_names import CONNECTABLE
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.physical.check import LOGICAL
from primacy.node.migrate.physical.survey import Connection, Json
from primacy.node.upgrade.findings import listed, one_line

ATTEMPTS = 3  # of an index whose check replay cancels
_BYTEWISE = "'{0, 950, 951}'::oid[]"  # no collation, C and POSIX
# Text inside jsonb, rows and ranges shows no collation. An expression or a predicate needs the table.
_INDEXES = f"""
SELECT indexrelid::int8, indexrelid::regclass::text, amname = 'btree', is_computed
  FROM pg_index JOIN pg_class i ON i.oid = indexrelid JOIN pg_am ON pg_am.oid = relam,
       LATERAL (SELECT indexprs IS NOT NULL OR indpred IS NOT NULL) c (is_computed)
 WHERE relkind = 'i' AND relpersistence = 'p' AND indisvalid AND indisready AND amname <> 'hash'
   AND (is_computed OR NOT indcollation::oid[] <@ {_BYTEWISE} OR amname = 'btree' AND EXISTS (
        SELECT FROM pg_opclass o WHERE o.oid = ANY (indclass::oid[])
           AND opcintype::regtype::text IN ('jsonb', 'record', 'anyarray', 'anyrange', 'anymultirange')))
 ORDER BY 2
"""
_PARTITIONED = f"""
SELECT partrelid::regclass::text FROM pg_partitioned_table
 WHERE partstrat = 'r' AND NOT partcollation::oid[] <@ {_BYTEWISE} ORDER BY 1
"""
_SCHEMA = (
    "SELECT nspname FROM pg_extension JOIN pg_namespace n ON n.oid = extnamespace WHERE extname = 'amcheck'"
)
_EXISTS = "SELECT FROM pg_index WHERE indexrelid = %s::oid AND indisvalid"
_CONFLICTS = (errors.SerializationFailure, errors.DeadlockDetected)


def verify(plan: PostgresPlan) -> Json:
    """Return how many indexes are in order, and what amcheck cannot read. Raises MigrationFailed."""
    wrong: list[str] = []
    unchecked: list[str] = []
    checked = 0
    try:
        with _connect(plan, "postgres") as connection:
            databases = [name for (name,) in connection.execute(CONNECTABLE)]
        for database in databases:
            with _connect(plan, database) as connection:
                indexes = connection.execute(_INDEXES).fetchall()
                unchecked += (f"{database}.{name}" for (name,) in connection.execute(_PARTITIONED))
            for oid, name, is_btree, is_computed in indexes:
                if not is_btree:
                    unchecked.append(f"{database}.{name}")
                elif _is_in_order(plan, database, oid, reads_table=is_computed):
                    checked += 1
                else:
                    wrong.append(f"{database}.{name}")
    except _CONFLICTS as error:
        hint = "Set max_standby_streaming_delay: -1 in postgresql_settings until this has passed."
        raise MigrationFailed("NotReady", f"replay cancels the check: {one_line(error)}", hint) from None
    except psycopg.Error as error:
        hint = "Repeat the command when `primacy migrate status` shows that all nodes stream."
        raise MigrationFailed("NotReady", f"{plan.node}: {one_line(error)}", hint) from None

    if wrong:
        hint = (
            "Do not switch: reindexing here would corrupt them on the source. Drop them there and create them"
            f" here after `finish`, or run `primacy migrate abort --yes`. {LOGICAL}"
        )
        raise MigrationFailed("CheckFailed", f"these indexes are out of order here: {listed(wrong)}", hint)
    return {"checked": checked, "unchecked": unchecked}


def _is_in_order(plan: PostgresPlan, database: str, oid: int, *, reads_table: bool) -> bool:
    """Raises psycopg.Error. Each attempt has a session of its own, because a conflict may end that."""
    for _ in range(ATTEMPTS - 1):
        with contextlib.suppress(*_CONFLICTS):
            return _check(plan, database, oid, reads_table=reads_table)
    return _check(plan, database, oid, reads_table=reads_table)


def _check(plan: PostgresPlan, database: str, oid: int, *, reads_table: bool) -> bool:
    with _connect(plan, database) as connection:
        (schema,) = connection.execute(_SCHEMA).fetchone() or ("",)
        if not schema:
            hint = "On the source's primary, run CREATE EXTENSION amcheck in that database."
            raise MigrationFailed("NotReady", f"the database {database} lacks amcheck", hint)

        check = SQL("SELECT {}.bt_index_check(%s::oid::regclass, %s)").format(Identifier(schema))
        try:
            connection.execute(check, (oid, reads_table))
        except (errors.IndexCorrupted, errors.DataCorrupted):
            return False
        except psycopg.Error:
            if connection.closed or connection.execute(_EXISTS, (oid,)).fetchone() is not None:
                raise  # else it was dropped meanwhile
        return True


def _connect(plan: PostgresPlan, database: str) -> Connection:
    return session.connect(plan, MOVER, database=database, autocommit=True)
