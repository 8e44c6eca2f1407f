"""Measures the rows of tables, so that a rehearsal can tell whether the same ones came back."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

import psycopg

from primacy.node.backup.extract.selection import rows
from primacy.node.backup.restore.private_server import Connection
from primacy_base.common.units import quantity

# By name, because a column that is added again comes last.
_TABLES = """
SELECT c.oid::regclass::text,
       ARRAY(SELECT quote_ident(attname) FROM pg_attribute
              WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attname)
  FROM pg_class c WHERE oid = ANY (%(oids)s::oid[]) AND relkind = 'r' AND relpersistence <> 't' ORDER BY 1
"""
Sources = Mapping[str, str]  # a query, by the name of the table that must have its rows


class Content(NamedTuple):
    rows: int
    checksum: int | None


def of_tables(connection: Connection, oids: Collection[int]) -> dict[str, str]:
    found = rows(connection, _TABLES, oids)
    return {table: f"SELECT {', '.join(columns)} FROM ONLY {table}" for table, columns in found}


def measure(connection: Connection, sources: Sources) -> dict[str, Content]:
    """A table or a column that does not exist is left out. The comparison of the definitions names it."""
    found = {}
    for table, query in sources.items():
        total = f'SELECT count(*), sum(hashtext(ROW(one.*)::text COLLATE "C")) FROM ({query}) AS one'
        try:
            found[table] = Content(*connection.execute(total).fetchall()[0])
        except (psycopg.errors.UndefinedTable, psycopg.errors.UndefinedColumn):
            continue
    return found


def differences(before: Mapping[str, Content], after: Mapping[str, Content]) -> Iterator[str]:
    for table, old in before.items():
        new = after.get(table)
        if new is None:
            yield f"the rows of {table} cannot be read"
        elif new.rows != old.rows:
            yield f"table {table} has {quantity(new.rows, 'row')} instead of {old.rows}"
        elif new != old:
            yield f"table {table} has other values"
