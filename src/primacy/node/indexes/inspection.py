"""A session that verifies and rebuilds suspects, on a primary or, without rebuilding, on a standby."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from psycopg import errors, sql

from failover_agent.adapters.postgres.plan import PostgresPlan
from primacy.node import databases
from primacy.node.indexes.suspects import Index, Partition

_SETTINGS = {
    "application_name": "primacy-indexes",
    # A function that is wrongly declared immutable must give what it gives the clients.
    **dict.fromkeys(("TimeZone", "DateStyle", "IntervalStyle", "bytea_output")),
    "lock_timeout": "30s",  # a prepared transaction never ends
    "temp_file_limit": -1,
}
# A query must trust neither an index nor a partition's bounds.
_READ_THE_TABLE = """
SET LOCAL enable_indexscan = off; SET LOCAL enable_indexonlyscan = off; SET LOCAL enable_bitmapscan = off;
SET LOCAL constraint_exclusion = off
"""
# A user's function may name another without a schema. Our own statement qualifies every name.
_AS_CLIENTS = "SET LOCAL search_path = pg_catalog, public"
# It ends with the session, so the database gets no extension.
_TEMPORARY = """
CREATE FUNCTION pg_temp.verify(regclass, heapallindexed boolean) RETURNS void
    LANGUAGE c STRICT AS '$libdir/amcheck', {}
"""
_SITUATION = """
SELECT pg_is_in_recovery(), EXISTS (SELECT FROM pg_prepared_xacts WHERE database = current_database()),
       (SELECT extnamespace::regnamespace::text FROM pg_extension WHERE extname = 'amcheck')
"""
_CORRUPT = (errors.IndexCorrupted, errors.DataCorrupted)


class Inspection:
    """Its methods raise psycopg.Error."""

    def __init__(self, plan: PostgresPlan, connection: databases.Connection) -> None:
        self.connection = connection
        self._plan = plan
        is_standby, has_prepared, schema = connection.execute(_SITUATION).fetchall()[0]
        if is_standby:  # which cannot create a function
            self._amcheck = f"{schema}.bt_index_check" if schema else ""
            return

        # The second also compares each page with its parent, and takes a lock that waits for writers.
        symbol = "bt_index_check" if has_prepared else "bt_index_parent_check"
        connection.execute(sql.SQL(_TEMPORARY).format(symbol))
        self._amcheck = "pg_temp.verify"

    @property
    def has_amcheck(self) -> bool:
        return bool(self._amcheck)

    def is_right(self, index: Index) -> bool:
        """Verify an index that `is_verifiable`."""
        call = f"{self._amcheck}('{index.oid}'::pg_catalog.regclass, {index.reads_table})"
        try:
            self._run(f"amcheck of {index.name}", _AS_CLIENTS, f"SELECT {call}")
        except _CORRUPT:
            return False
        return not (index.may_merge and self.has_duplicates(index))

    def has_duplicates(self, index: Index) -> bool:
        """False also if no query can tell."""
        return bool(index.duplicates) and self._finds_a_row(index.table, index.duplicates)

    def has_strays(self, partition: Partition) -> bool:
        return self._finds_a_row(partition.name, partition.strays)

    def rebuild(self, index: Index) -> None:
        self._run(f"REINDEX of {index.name}", _AS_CLIENTS, f"REINDEX INDEX {index.name}")

    def _finds_a_row(self, table: str, query: str) -> bool:
        return bool(self._run(f"reading {table}", _READ_THE_TABLE, f"{query} LIMIT 1"))

    def _run(self, work: str, settings: str, statement: str) -> int:
        with databases.ended_if_stalled(self._plan, self.connection, work), self.connection.transaction():
            self.connection.execute(settings)
            return self.connection.execute(statement).rowcount


@contextlib.contextmanager
def opened(plan: PostgresPlan, database: str) -> Iterator[Inspection]:
    """Raises PostgresFailed, also for a statement that fails."""
    with databases.connect_for_ddl(plan, database, **_SETTINGS) as connection:
        yield Inspection(plan, connection)
