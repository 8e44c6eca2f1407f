"""Gives a surviving table or domain the columns, defaults and checks back that it has lost.

pg_dump prints those inside the CREATE statement, so they have no entry that could be loaded by itself.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from dataclasses import dataclass, field
from itertools import groupby
from typing import NamedTuple

from primacy.node.backup.extract.selection import rows
from primacy.node.backup.extract.undo.losses import PG_ATTRDEF, PG_CLASS, PG_CONSTRAINT, PG_TYPE, Losses
from primacy.node.backup.extract.undo.script import Rows, block
from primacy.node.backup.restore.private_server import Connection
from primacy_base.common.quoting import literal

Address = tuple[int, int]  # the OIDs of a catalog and of an object

_COLUMNS = """
SELECT attrelid, attnum, attrelid::regclass::text, relkind = 'r', quote_ident(attname),
       format_type(atttypid, atttypmod)
         || CASE WHEN attcollation <> typcollation THEN ' COLLATE ' || attcollation::regcollation ELSE '' END,
       attgenerated::text, attidentity::text, pg_get_expr(adbin, adrelid), attnotnull, attinhcount > 0,
       EXISTS (SELECT FROM pg_constraint
                WHERE conrelid = attrelid AND contype = 'p' AND attnum = ANY (conkey))
  FROM pg_attribute JOIN pg_class c ON c.oid = attrelid JOIN pg_type t ON t.oid = atttypid
  LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
 WHERE attrelid = ANY (%(oids)s::oid[]) AND attnum > 0 AND NOT attisdropped ORDER BY 1, 2
"""
_DEFAULTS = """
SELECT adrelid, format('ALTER TABLE ONLY %%s ALTER COLUMN %%I SET DEFAULT %%s;',
                       adrelid::regclass, attname, pg_get_expr(adbin, adrelid))
  FROM pg_attrdef d JOIN pg_attribute ON (adrelid, adnum) = (attrelid, attnum)
  JOIN pg_class c ON c.oid = adrelid
 WHERE d.oid = ANY (%(oids)s::oid[]) AND attgenerated = '' AND relpersistence <> 't' ORDER BY d.oid
"""
_CHECKS = """
SELECT conrelid, contypid, CASE conrelid WHEN 0 THEN 'DOMAIN ' || contypid::regtype
                                         ELSE 'TABLE ' || conrelid::regclass END,
       quote_ident(conname), pg_get_constraintdef(oid)
  FROM pg_constraint WHERE oid = ANY (%(oids)s::oid[]) AND contype = 'c' AND conislocal AND convalidated
   AND NOT pg_is_other_temp_schema(connamespace) ORDER BY oid
"""
# Without a primary key, several rows may be equal in all that is left. Any of them may get any of the values.
_FILL = """
UPDATE ONLY {table} AS live SET {assignments}
  FROM (SELECT place, key, row_number() OVER (PARTITION BY key) AS n
          FROM (SELECT ctid AS place, {key} AS key FROM ONLY {table}) AS keys) AS found
  JOIN (SELECT *, row_number() OVER (PARTITION BY key) AS n FROM {saved}) AS saved USING (key, n)
 WHERE live.ctid = found.place;
DROP TABLE {saved};
"""
# From PostgreSQL 18 on, repeating it for a child would make the inherited constraint the child's own.
_REQUIRE = """
BEGIN
    IF NOT (SELECT attnotnull FROM pg_attribute
             WHERE attrelid = {table_name}::regclass AND quote_ident(attname) = {column_name}) THEN
        ALTER TABLE {table} ALTER COLUMN {column} SET NOT NULL;
    END IF;
EXCEPTION WHEN not_null_violation THEN
    RAISE WARNING '% is NULL in newer rows. Fill it there, and then SET NOT NULL', {name};
END
"""
# A column must be NOT NULL before it gets its identity. So until it is filled, it has its type's last value.
_UNFILLED = {"smallint": 2**15 - 1, "integer": 2**31 - 1, "bigint": 2**63 - 1}


class _Column(NamedTuple):
    table_oid: int
    number: int
    table: str
    has_rows: bool
    name: str
    type: str
    generated: str  # s for stored, v for virtual, or empty
    identity: str  # a for always, d for by default, or empty
    expression: str | None  # its default, unless it is generated
    is_required: bool
    is_inherited: bool
    is_key: bool


@dataclass(slots=True)
class Repairs:
    """The statements, in the order in which they are needed."""

    in_place_of: dict[Address, list[str]] = field(default_factory=lambda: defaultdict(list))  # its CREATE
    before_rows: list[str] = field(default_factory=list)
    rows: list[Rows] = field(default_factory=list)
    after_rows: list[str] = field(default_factory=list)
    columns: list[str] = field(default_factory=list)  # their names
    keyless: list[str] = field(default_factory=list)  # tables whose rows are recognized by all their values


def repairs(connection: Connection, losses: Losses, dumped: Collection[Address]) -> Repairs:
    """Call it before the drop. `dumped` are the objects that have an entry of their own."""
    result = Repairs()
    for table, statement in rows(connection, _DEFAULTS, losses.of(PG_ATTRDEF)):
        if table not in losses.of(PG_CLASS):
            result.after_rows.append(statement)

    columns = map(_Column._make, rows(connection, _COLUMNS, {table for table, _ in losses.columns}))
    required = []
    for _, group in groupby(columns, lambda column: column.table_oid):
        of_table = list(group)
        lost = [column for column in of_table if column[:2] in losses.columns]
        _add_columns(result, lost)
        _fill_columns(result, lost, [column for column in of_table if column not in lost])
        required += [column for column in lost if column.is_required]
    # It recurses, so all partitions must be filled, and parents come first.
    for column in sorted(required, key=lambda column: column.is_inherited):
        result.after_rows += _require(column)

    inline = [oid for oid in losses.of(PG_CONSTRAINT) if (PG_CONSTRAINT, oid) not in dumped]
    for table, domain, owner, name, definition in rows(connection, _CHECKS, inline):
        catalog, oid = (PG_CLASS, table) if table else (PG_TYPE, domain)
        if oid not in losses.of(catalog):
            result.in_place_of[catalog, oid].append(
                f"ALTER {owner} ADD CONSTRAINT {name} {definition} NOT VALID;"
            )
            result.after_rows.append(f"ALTER {owner} VALIDATE CONSTRAINT {name};")
    return result


def _add_columns(result: Repairs, lost: list[_Column]) -> None:
    for column in lost:
        if column.is_inherited:
            continue
        definition = f"{column.name} {column.type}"
        if column.generated:
            kind = "STORED" if column.generated == "s" else "VIRTUAL"
            definition += f" GENERATED ALWAYS AS ({column.expression}) {kind}"
        elif column.identity:
            definition += f" NOT NULL DEFAULT {_UNFILLED[column.type]}"

        statements = result.in_place_of[PG_CLASS, column.table_oid]
        statements.append(f"ALTER TABLE {column.table} ADD {definition};")
        if column.identity:
            statements.append(_alter(column, "DROP DEFAULT"))
            result.before_rows.append(_alter(column, "SET GENERATED BY DEFAULT"))  # or UPDATE is refused
        result.columns.append(f"{column.table}.{column.name}")


def _fill_columns(result: Repairs, lost: list[_Column], kept: list[_Column]) -> None:
    stored = [column for column in lost if column.has_rows and not column.generated]
    if not stored:
        return
    table = stored[0].table
    key_columns = [column for column in kept if column.is_key]
    if not key_columns or any(column.is_key for column in lost):
        key_columns = kept
        result.keyless.append(table)

    key = f"""ROW({", ".join(column.name for column in key_columns)})::text COLLATE "C\""""
    selected = ", ".join(f"{column.name} AS value_{column.number}" for column in stored)
    query = f"SELECT {key} AS key, {selected} FROM ONLY {table}"
    saved = f"pg_temp.primacy_values_{stored[0].table_oid}"
    assignments = ", ".join(f"{column.name} = saved.value_{column.number}" for column in stored)

    result.before_rows.append(f"CREATE TABLE {saved} AS {query} WITH NO DATA;")
    result.rows.append(Rows(query, saved))
    result.after_rows.append(_FILL.format(table=table, assignments=assignments, key=key, saved=saved))


def _require(column: _Column) -> list[str]:
    """Rows that were inserted since the drop get the default, as if the column had been there."""
    table, name = column.table, column.name
    if column.identity and not column.is_inherited:
        kind = "ALWAYS" if column.identity == "a" else "BY DEFAULT"
        number = f"UPDATE {table} SET {name} = DEFAULT WHERE {name} = {_UNFILLED[column.type]};"
        return [number, _alter(column, f"SET GENERATED {kind}")]

    texts = {"table_name": literal(table), "column_name": literal(name), "name": literal(f"{table}.{name}")}
    require = block(_REQUIRE.format(table=table, column=name, **texts))
    if column.expression and not column.generated and not column.is_inherited:
        return [f"UPDATE {table} SET {name} = DEFAULT WHERE {name} IS NULL;", require]
    return [require]


def _alter(column: _Column, change: str) -> str:
    return f"ALTER TABLE {column.table} ALTER COLUMN {column.name} {change};"
