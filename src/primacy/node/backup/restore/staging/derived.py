"""Finds the real values that triggers and rules have derived from rows that a script has masked.

A computed column is judged by its rows: none may keep its value while its inputs have changed. Another table
that a trigger fills must be masked too. What cannot be judged fails, unless the script accepts the trigger.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

from psycopg.sql import SQL, Composable, Identifier, Literal

from primacy.node.backup.restore.private_server import Connection
from primacy.node.backup.restore.staging import trigger_code
from primacy.node.backup.restore.staging.trigger_code import WHOLE_ROW, Effects, Function, TableName

ACCEPT = "-- accept:"
_ACCEPTED = re.compile(rf"^[ \t]*{ACCEPT}[ \t]*(.*?)\s*$", re.MULTILINE)
_BEFORE_ROW_UPDATE = 1 | 2 | 16  # in tgtype
_FUNCTIONS = """
SELECT p.oid, proname, lanname, CASE WHEN prosrc = '' THEN pg_get_functiondef(p.oid) ELSE prosrc END
  FROM pg_proc p JOIN pg_language l ON l.oid = prolang
 WHERE p.oid IN (SELECT tgfoid FROM pg_trigger) OR p.oid > 16383 AND lanname NOT IN ('c', 'internal')
"""
# A partition's copy of a trigger has its parent's name in messages. Before PostgreSQL 15, it is internal.
_TRIGGERS = """
SELECT oid, format('%I on %s', tgname,
                   CASE WHEN tgparentid = 0 THEN tgrelid ELSE pg_partition_root(tgrelid) END::regclass),
       tgrelid, tgtype, tgenabled, tgfoid, ARRAY(SELECT convert_from(argument::bytea, getdatabaseencoding())
         FROM unnest(string_to_array(encode(tgargs, 'escape'), '\\000')) argument WHERE argument <> '')
  FROM pg_trigger WHERE tgtype & 64 = 0 AND (NOT tgisinternal OR tgparentid <> 0 AND tgconstraint = 0)
"""
_RULES = """
SELECT format('%I on %s', rulename, ev_class::regclass), ev_class,
       substring(pg_get_ruledef(oid) from '\\sDO\\s.*')
  FROM pg_rewrite WHERE ev_type <> '1' AND ev_class > 16383
"""
_TABLES = """
SELECT c.oid, nspname, relname, relkind = 'v', ARRAY(SELECT inhrelid FROM pg_inherits WHERE inhparent = c.oid)
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
 WHERE relkind IN ('r', 'p', 'v') AND c.oid > 16383
"""
_COLUMNS = """
SELECT attnum, attname FROM pg_attribute
 WHERE attrelid = %s AND attnum > 0 AND NOT attisdropped AND atttypid <> 'bool'::regtype ORDER BY 1
"""
_HASHES = """
SELECT hashtextextended({column}::text, 0) AS value, hashtextextended(lower(ROW({inputs})::text), 0) AS inputs
  FROM ONLY {table} WHERE {column}::text <> ''
"""
# A value that several inputs shared, such as an initial, may well be the result for a masked one too.
_STALE = """
SELECT count(*) FROM ({now}) now JOIN (
  SELECT value, min(inputs) AS inputs FROM pg_temp.earlier GROUP BY 1 HAVING min(inputs) = max(inputs)
) earlier USING (value) WHERE now.inputs <> earlier.inputs
"""


class _Relation(NamedTuple):
    name: TableName
    is_view: bool
    children: list[int]


@dataclass(frozen=True, slots=True)
class Trigger:
    """A trigger or a rule. Its tables include their partitions and children."""

    name: str
    own: frozenset[int]
    written: frozenset[int]
    read: frozenset[int]
    effects: Effects
    is_unreadable: bool
    can_fire: int  # its oid if it does nothing but compute the updated row's columns from that row, or else 0


class _Column(NamedTuple):
    trigger: str
    table: int
    number: int
    inputs: tuple[int, ...]
    hashes: Path  # of its rows before the script


class Work(NamedTuple):
    """The tables after a script, by their oids."""

    names: Mapping[int, str]  # of those that can have rows, and still exist
    masked: Collection[int]  # also those that it has dropped
    grown: Collection[int]
    count_real_rows: Callable[[str], int]


class Derived:
    """One database's triggers and computed columns, from before the script."""

    def __init__(self, connection: Connection, place: Path) -> None:
        """Save hashes of the computed columns in `place`, a directory in which the server can write."""
        self.triggers = list(_triggers(connection))
        self._columns: list[_Column] = []
        for trigger in self.triggers:
            for table, number, inputs in _computed_columns(connection, trigger):
                column = _Column(trigger.name, table, number, inputs, place / str(len(self._columns)))
                if rows := _hashes(connection, column):
                    connection.execute(SQL("COPY ({}) TO {} BINARY").format(rows, str(column.hashes)))
                    self._columns.append(column)

    def real_values(self, connection: Connection, work: Work) -> dict[str, str]:
        """Return where real values are or may be, by the name of the trigger that has put them there."""
        found = {trigger.name: why for trigger in self.triggers if (why := _copies(trigger, work))}
        for column in self._columns:
            if column.table in work.masked and _is_stale(connection, column):
                name = _column_names(connection, column.table)[column.number]
                found[column.trigger] = f"computed {work.names[column.table]}.{name} from real values"
        return found


def accepted(scripts: Collection[str]) -> set[str]:
    """Return the triggers whose values the scripts' author has judged."""
    return {name for script in scripts for name in _ACCEPTED.findall(script)}


def _copies(trigger: Trigger, work: Work) -> str:
    """Say which other table has, or may have, values of a masked one. Empty if none."""
    is_own_masked = any(table in work.masked for table in trigger.own)
    reads_masked = any(table in work.masked for table in trigger.read)
    if trigger.is_unreadable and is_own_masked:
        return "has code that cannot be checked"

    targets = set(trigger.written if is_own_masked or reads_masked else ())
    if reads_masked and trigger.effects.computed:
        targets |= trigger.own
    for table in sorted(targets & work.names.keys()):
        may_have_fired = trigger.effects.copies_old and table in work.grown
        if may_have_fired or work.count_real_rows(work.names[table]):
            return f"fills {work.names[table]}, which is not masked"
    return ""


def _triggers(connection: Connection) -> Iterator[Trigger]:
    tables = {
        oid: _Relation(TableName(schema, name), is_view, children)
        for oid, schema, name, is_view, children in connection.execute(_TABLES)
    }
    by_name: dict[str, list[int]] = {}
    for oid, relation in tables.items():
        by_name.setdefault(relation.name.name, []).append(oid)

    def named(names: Collection[TableName], beside: int) -> frozenset[int]:
        """An unqualified name means the table in the trigger's own schema, or else any."""
        found = []
        for schema, name in names:
            alike = by_name.get(name, [])
            exact = [
                oid for oid in alike if tables[oid].name.schema == (schema or tables[beside].name.schema)
            ]
            found += exact if exact or schema else alike
        return _with_children(found, tables)

    for name, table, effects, oid in _effects(connection):
        if table not in tables:
            continue
        own = _with_children([table], tables)
        written = named(effects.written, table)
        read = named(effects.read, table)
        is_unreadable = effects.is_unreadable or any(tables[target].is_view for target in written)
        has_other_effects = written or read or effects.copies_old or effects.may_refuse or is_unreadable
        can_fire = oid if any(effects.computed.values()) and not has_other_effects else 0

        updates_own = [one for one in effects.written if named([one], table) >= own]
        if updates_own:
            computed = dict.fromkeys(effects.updated_columns, effects.words)
            effects = replace(effects, computed={**computed, **effects.computed})
        family = named(updates_own, table) | own
        yield Trigger(name, own, written - family, read - family, effects, is_unreadable, can_fire)


def _effects(connection: Connection) -> Iterator[tuple[str, int, Effects, int]]:
    """Yield each trigger's name, table and effects, and its oid if it is due before a row's update."""
    functions = {oid: Function(*fields) for oid, *fields in connection.execute(_FUNCTIONS)}
    users = [function for function in functions.values() if function.language not in ("c", "internal")]

    @functools.cache
    def effects_of(function: int, *arguments: str) -> Effects:
        return trigger_code.of_trigger(functions[function], arguments, users)

    for oid, name, table, kind, enabled, function, arguments in connection.execute(_TRIGGERS).fetchall():
        is_due = enabled == "O" and kind & _BEFORE_ROW_UPDATE == _BEFORE_ROW_UPDATE
        yield name, table, effects_of(function, *arguments), oid if is_due else 0
    for name, table, actions in connection.execute(_RULES).fetchall():
        yield name, table, trigger_code.of_source(actions, users), 0


def _with_children(oids: Sequence[int], tables: Mapping[int, _Relation]) -> frozenset[int]:
    local = [oid for oid in oids if oid in tables]  # not a foreign partition
    return frozenset(local).union(*(_with_children(tables[oid].children, tables) for oid in local))


def _computed_columns(connection: Connection, trigger: Trigger) -> Iterator[tuple[int, int, tuple[int, ...]]]:
    """Yield the table and the number of each computed column, and the numbers of its inputs."""
    if not any(trigger.effects.computed.values()):
        return
    for table in sorted(trigger.own):
        numbers = {name: number for number, name in _column_names(connection, table).items()}
        for column, names in trigger.effects.computed.items():
            used = (name for name in numbers if name != column and (name in names or WHOLE_ROW in names))
            inputs = tuple(numbers[name] for name in used)
            if column in numbers and inputs:
                yield table, numbers[column], inputs


def _column_names(connection: Connection, table: int) -> dict[int, str]:
    return dict(connection.execute(_COLUMNS, (table,)).fetchall())


def _hashes(connection: Connection, column: _Column) -> Composable | None:
    """Return the query for the hashes of each row's value and inputs. None if the column is gone."""
    names = _column_names(connection, column.table)
    if column.number not in names:
        return None
    ((table,),) = connection.execute("SELECT %s::oid::regclass::text", (column.table,)).fetchall()
    inputs = (Identifier(names[number]) if number in names else Literal(None) for number in column.inputs)
    return SQL(_HASHES).format(
        column=Identifier(names[column.number]), inputs=SQL(", ").join(inputs), table=SQL(table)
    )


def _is_stale(connection: Connection, column: _Column) -> bool:
    rows = _hashes(connection, column)
    if rows is None:
        return False
    with connection.transaction(force_rollback=True):
        connection.execute("CREATE TEMPORARY TABLE earlier (value bigint, inputs bigint)")
        connection.execute(SQL("COPY pg_temp.earlier FROM {} BINARY").format(str(column.hashes)))
        return connection.execute(SQL(_STALE).format(now=rows)).fetchone() != (0,)
