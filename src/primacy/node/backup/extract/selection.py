"""Finds the tables, schemas and columns that a request names in the restored database."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from primacy.node.backup.extract import names
from primacy.node.backup.extract.request import Request
from primacy.node.backup.restore.private_server import Connection

Column = tuple[int, int]  # its table's OID, and its number

SCHEMAS = "SELECT nspname, oid FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema$)'"
RELATIONS = """
SELECT nspname, relname, c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
 WHERE relkind IN ('r', 'p', 'm', 'v', 'S', 'f') AND nspname !~ '^(pg_|information_schema$)'
"""
COLUMNS = "SELECT attname, attnum FROM pg_attribute WHERE attrelid = %s AND attnum > 0 AND NOT attisdropped"
WITH_DESCENDANTS = """
WITH RECURSIVE tree (oid) AS (
    SELECT unnest(%(oids)s::oid[]) UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = tree.oid)
SELECT oid FROM tree
"""


@dataclass(frozen=True, slots=True)
class Selection:
    """The OIDs of what was named. Without any, the whole database is meant."""

    tables: list[int]  # also views and sequences
    schemas: list[int]
    columns: list[Column]
    relations: list[int]  # all that the archive will have

    @property
    def is_whole(self) -> bool:
        return not (self.tables or self.schemas or self.columns)

    @property
    def named_tables(self) -> list[int]:
        return sorted({*self.tables, *(table for table, _ in self.columns)})


def select(connection: Connection, request: Request) -> Selection:
    """Raises Failure for a name that is unknown or ambiguous."""
    relations = {row[:2]: row[2] for row in connection.execute(RELATIONS)}
    schemas = {row[:1]: row[1] for row in connection.execute(SCHEMAS)}
    if not (request.tables or request.schemas or request.columns):
        return Selection([], [], [], sorted(relations.values()))

    if request.skips_missing:
        request = _without_missing(request, relations, schemas)
    tables = _oids("table", request.tables, relations)
    columns = []
    for table_name, column_name in map(names.split_column, request.columns):
        for table in _oids("table", [table_name], relations):
            numbers = {row[:1]: row[1] for row in connection.execute(COLUMNS, (table,))}
            columns += [(table, number) for number in _oids("column", [column_name], numbers)]

    chosen = _oids("schema", request.schemas, schemas)
    in_schemas = {oid for name, oid in relations.items() if schemas[name[:1]] in chosen}
    with_descendants = values(connection, WITH_DESCENDANTS, [*tables, *(table for table, _ in columns)])
    return Selection(tables, chosen, columns, sorted(in_schemas.union(with_descendants)))


def _without_missing(
    request: Request, relations: Collection[names.Name], schemas: Collection[names.Name]
) -> Request:
    """Leave out the names that match nothing, unless all do: no name would mean the whole database."""
    tables = [one for one in request.tables if names.search(one, relations)[0]]
    chosen = [one for one in request.schemas if names.search(one, schemas)[0]]
    return replace(request, tables=tables, schemas=chosen) if tables or chosen else request


def rows(connection: Connection, query: str, oids: Collection[int]) -> list[Any]:
    """Run a query that has the parameter `oids`."""
    return connection.execute(query, {"oids": list(oids)}).fetchall()


def values(connection: Connection, query: str, oids: Collection[int]) -> list[Any]:
    """Return the sorted values of such a query's only column."""
    return sorted(value for (value,) in rows(connection, query, oids))


def _oids(kind: str, typed: Iterable[str], oids: Mapping[names.Name, int]) -> list[int]:
    return sorted({oids[name] for one in typed for name in names.matching(kind, one, oids)})
