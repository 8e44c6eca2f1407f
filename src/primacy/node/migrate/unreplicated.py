"""Copies what is not replicated: sequences, unlogged tables, and those of extensions."""

from __future__ import annotations

import contextlib
from collections.abc import Generator

from primacy.node.migrate import catalog, owners_code
from primacy.node.migrate.server import Session, literal, name

_BATCH = 200
_TRIGGERS = """
    SELECT tgrelid::regclass::text, tgname FROM pg_trigger JOIN pg_class c ON c.oid = tgrelid
     WHERE tgrelid = ANY ($1::regclass[]) AND tgenabled = 'O' AND NOT tgisinternal
       AND pg_has_role(relowner, 'USAGE')"""
_REFERENCED = """
    WITH RECURSIVE referenced (oid) AS (
      SELECT $1::oid UNION
      SELECT confrelid FROM referenced JOIN pg_constraint ON conrelid = referenced.oid AND contype = 'f')
    SELECT count(*) FROM referenced"""


class Rest:
    """One database's sequences and unreplicated tables. Creating it sets the sequences a first time."""

    def __init__(self, old: Session, new: Session) -> None:
        self._old, self._new = old, new
        query = f"SELECT c.oid, n.nspname, c.relname FROM {catalog.RELATIONS} AND c.relkind = 'S'"
        self._sequences = {oid: name(schema, one) for oid, schema, one in old.rows(query)}
        self._set: set[tuple[str, int, bool]] = set()
        tables = [table for table in catalog.tables(old) if not table.is_replicated]
        self._tables = sorted(tables, key=lambda table: old.value(_REFERENCED, table.oid))
        self.copy_sequences()

    def copy_sequences(self) -> None:
        """Set those that have changed. In batches, because each takes a lock until its statement ends."""
        oids, values = list(self._sequences), set()
        for start in range(0, len(oids), _BATCH):
            query = "SELECT oid, pg_sequence_last_value(oid) FROM unnest($1::oid[]) oid"
            rows = self._old.rows(query, oids[start : start + _BATCH])
            found = {(self._sequences[oid], value, True) for oid, value in rows if value is not None}
            if uncalled := [self._sequences[oid] for oid, value in rows if value is None]:  # as after RESTART
                selects = (f"SELECT {literal(one)}, last_value, is_called FROM {one}" for one in uncalled)
                found.update(self._old.rows(" UNION ALL ".join(selects)))
            if changed := found - self._set:
                self._new.run(
                    """SELECT count(setval(one::regclass, value, is_called))
                         FROM unnest($1::text[], $2::bigint[], $3::bool[]) s (one, value, is_called)""",
                    *map(list, zip(*changed, strict=True)),
                )
            values |= found
        self._set = values

    def copy_tables(self) -> None:
        """Copy each after those that it references. An extension's may be read-only for this role."""
        old, new = self._old, self._new
        changed = [one for one in self._tables if not one.condition or _sum(old, one) != _sum(new, one)]
        _copy_tables(old, new, changed)
        if any(str(table) == "cron.job" for table in changed):
            _update_jobs(new, "false")


def _sum(session: Session, table: catalog.Table) -> tuple[int, ...]:
    return owners_code.checksum(session, table, table.condition)


def suspend_jobs(session: Session) -> None:
    """Deactivate pg_cron's jobs on the side without the clients. A switch copies their table again."""
    _update_jobs(session, "active")


def _update_jobs(session: Session, condition: str) -> None:
    """Deactivate some jobs, and let the table's trigger tell the scheduler to read it again."""
    query = """SELECT has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'UPDATE')
                 FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
                 JOIN pg_extension ON extname = 'pg_cron'
                WHERE (nspname, relname) = ('cron', 'job')"""
    if session.value(query):
        origin = "SET LOCAL session_replication_role = origin;" if session.is_replica else ""
        session.run(f"{origin} UPDATE cron.job SET active = false WHERE {condition}")


def _copy_tables(old: Session, new: Session, tables: list[catalog.Table]) -> None:
    """Replace the rows of tables that are not replicated. For foreign keys, one statement empties all."""
    if not tables:
        return
    with new.transaction():
        triggers = [] if new.is_replica else new.rows(_TRIGGERS, [table.quoted for table in tables])
        for owner, trigger in triggers:
            new.run(f"ALTER TABLE {owner} DISABLE TRIGGER {name(trigger)}")
        deletes = (
            f"d{n} AS (DELETE FROM ONLY {one.quoted} {one.condition})"
            for n, one in enumerate(tables)
            if not owners_code.owner_of(new, one)
        )
        new.run(f"WITH {', '.join(['nothing AS (SELECT)', *deletes])} SELECT")
        for table in tables:
            copy_rows(old, new, table, table.condition)
        for owner, trigger in triggers:
            new.run(f"SET CONSTRAINTS ALL IMMEDIATE; ALTER TABLE {owner} ENABLE TRIGGER {name(trigger)}")


def copy_rows(old: Session, new: Session, table: catalog.Table, clause: str) -> None:
    """Copy the rows that a clause selects, in the open transaction of `new`."""
    if owner := owners_code.owner_of(new, table):
        query = "SELECT attname FROM pg_attribute WHERE attrelid = $1::regclass AND attnum > 0"
        ordered = new.column(f"{query} AND NOT attisdropped ORDER BY attnum", table.quoted)
        with owners_code.staged_rows(new, table, owner) as stage:
            relay(old, new, table, clause, f"ROW({', '.join(map(name, ordered))})", stage)
    else:
        relay(old, new, table, clause, table.column_list, f"{table.quoted} ({table.column_list})")


def relay(old: Session, new: Session, table: catalog.Table, clause: str, columns: str, into: str) -> None:
    """Select `columns` from a table of `old`, and copy them `into` one of `new`."""
    encoding = f"(ENCODING {literal(str(old.encoding))})"
    with (
        owners_code.readable(old, table, clause) as rows,
        new.errors(),
        new.connection.cursor().copy(f"COPY {into} FROM STDIN {encoding}") as writing,
        contextlib.closing(_blocks(old, f"COPY (SELECT {columns} FROM {rows}) TO STDOUT {encoding}")) as read,
    ):
        for block in read:
            writing.write(block)


def _blocks(session: Session, copy: str) -> Generator[bytes, None, None]:
    with session.errors(), session.connection.cursor().copy(copy) as reading:
        yield from map(bytes, reading)
