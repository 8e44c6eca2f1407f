"""Builds the script that undoes a drop: whatever pg_dump lists before the drop, and not after it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from primacy.node.backup.extract.request import Restored
from primacy.node.backup.extract.selection import rows, values
from primacy.node.backup.extract.undo import privileges, script, survivors
from primacy.node.backup.extract.undo.definitions import Definitions, Entry
from primacy.node.backup.extract.undo.losses import PG_CLASS, PG_NAMESPACE, Losses
from primacy.node.backup.extract.undo.script import Part, Rows, Script
from primacy.node.backup.restore.private_server import Connection
from primacy_base.common.quoting import literal

SECTIONS = ("pre-data", "post-data")
IS_DROPPED = "is_dropped"  # a psql variable of the rehearsal, which has run the script's drop already
REFRESH = b"MATERIALIZED VIEW DATA"

# An extension fills its own tables, except for the rows that it has declared as configuration.
_TABLES = """
SELECT c.oid::regclass::text, coalesce(extcondition[array_position(extconfig, c.oid)], ''),
       (SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) FROM pg_attribute
         WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '')
  FROM pg_class c
  LEFT JOIN pg_depend ON (classid, objid, deptype) = (c.tableoid, c.oid, 'e')
  LEFT JOIN pg_extension e ON e.oid = refobjid
 WHERE c.oid = ANY (%(oids)s::oid[]) AND relkind = 'r' AND relpersistence <> 't'
   AND (e.oid IS NULL OR c.oid = ANY (extconfig)) ORDER BY 1
"""
_NAMES = """
SELECT oid, oid::regclass::text, relkind::text FROM pg_class
 WHERE oid = ANY (%(oids)s::oid[]) AND relpersistence <> 't' ORDER BY 2
"""
_SEQUENCE = "SELECT format('SELECT setval(%L, %s, %L);', tableoid::regclass, last_value, is_called) FROM {}"
# These are pg_dump's own words, for the partitions and their indexes whose parent survives.
_ATTACHMENTS = """
SELECT relkind IN ('i', 'I'),
       CASE WHEN relkind IN ('i', 'I')
            THEN format('ALTER INDEX %%s ATTACH PARTITION %%s;', inhparent::regclass, oid::regclass)
            ELSE format('ALTER TABLE ONLY %%s ATTACH PARTITION %%s %%s;', inhparent::regclass, oid::regclass,
                        pg_get_expr(relpartbound, oid)) END
  FROM pg_class JOIN pg_inherits ON inhrelid = oid
 WHERE relispartition AND oid = ANY (%(oids)s::oid[]) AND inhparent <> ALL (%(oids)s::oid[]) ORDER BY oid
"""
# pg_dump never creates this schema. It is often created again at once, by the same mistake.
_PUBLIC = """
SELECT format('CREATE SCHEMA IF NOT EXISTS public; ALTER SCHEMA public OWNER TO %%s;'
              ' GRANT USAGE ON SCHEMA public TO PUBLIC; COMMENT ON SCHEMA public IS %%L;',
              nspowner::regrole, obj_description(oid, 'pg_namespace'))
  FROM pg_namespace WHERE nspname = 'public' AND oid = ANY (%(oids)s::oid[])
"""
_SUBSCRIPTIONS = """
SELECT DISTINCT subname FROM pg_subscription s JOIN pg_subscription_rel ON srsubid = s.oid
 WHERE srrelid = ANY (%(oids)s::oid[])
"""
# From version 19 on. pg_dump lists a publication's EXCEPT with the publication, which survives the drop.
_EXCLUDED = """
SELECT pubname, array_agg(prrelid::regclass::text)::text
  FROM pg_publication_rel r JOIN pg_publication p ON p.oid = prpubid
 WHERE (to_jsonb(r) -> 'prexcept')::bool AND prrelid = ANY (%(oids)s::oid[]) GROUP BY 1 ORDER BY 1
"""
# The statement replaces the list, which may have changed since the backup.
_EXCLUDE_AGAIN = """
DECLARE statement text;
BEGIN
    FOR statement IN
        SELECT format('ALTER PUBLICATION %I SET ALL TABLES EXCEPT (%s)%s', pubname,
                      (SELECT string_agg('TABLE ONLY ' || one, ', ')
                         FROM (SELECT prrelid::regclass FROM pg_publication_rel WHERE prpubid = p.oid
                                UNION SELECT unnest({tables}::regclass[])) AS excluded (one)),
                      CASE WHEN puballsequences THEN ', ALL SEQUENCES' END)
          FROM pg_publication p WHERE pubname = {publication} AND puballtables
    LOOP
        EXECUTE statement;
    END LOOP;
END
"""


@dataclass(frozen=True, slots=True)
class Undo:
    script: Script
    notes: dict[str, list[str]]  # the names that the report has something to say about


class Builder:
    """Reads what the drop will take along. `build` then performs it, and compares the definitions."""

    def __init__(
        self, restored: Restored, connection: Connection, losses: Losses, before: Definitions
    ) -> None:
        self._restored = restored
        self._connection = connection
        self._losses = losses
        self._before = before
        self._entries = {section: before.entries(section) for section in SECTIONS}

        relations = losses.of(PG_CLASS)
        dumped = {(entry.catalog, entry.oid) for entries in self._entries.values() for entry in entries}
        self._repairs = survivors.repairs(connection, losses, dumped)
        self._relations = rows(connection, _NAMES, relations)
        self._attachments = rows(connection, _ATTACHMENTS, relations)

    def build(self) -> Undo:
        connection, losses, repairs = self._connection, self._losses, self._repairs
        public = values(connection, _PUBLIC, losses.of(PG_NAMESPACE))
        all_rows = [*self._rows(), *repairs.rows]
        rows_file = script.write_rows(connection, self._restored.path(script.ROWS), all_rows)
        sequences = [self._sequence(name) for name in self._named("S").values()]
        grants = privileges.as_they_are(connection, losses.objects)
        subscriptions = values(connection, _SUBSCRIPTIONS, losses.of(PG_CLASS))
        exclusions = list(self._exclusions())

        drop = losses.guarded_drop()
        with connection.transaction():
            connection.execute(drop)
        pre_data, post_data = self._vanished()

        own_drop = [f"\\if :{{?{IS_DROPPED}}}", "\\else", drop, "\\endif"]
        transaction: list[Part] = [
            *(own_drop if self._restored.request.replaces else []),
            *public,
            *self._pre_data(pre_data),
            *exclusions,
            *repairs.before_rows,
            rows_file,
            *sequences,
            *repairs.after_rows,
            *self._post_data([entry for entry in post_data if not entry.is_a(REFRESH)]),
            *grants,
        ]
        notes = {
            "relations": list(self._named("r", "p", "f", "v", "m").values()),
            "columns": repairs.columns,
            "keyless": repairs.keyless,
            "publications": losses.publications,
            "subscriptions": subscriptions,
        }
        return Undo(Script(transaction, self._afterwards(post_data)), notes)

    def _vanished(self) -> list[list[Entry]]:
        """Return the entries that are gone, by section."""
        after = Definitions(self._restored, "dropped")
        left = {entry for section in SECTIONS for entry in after.entries(section)}
        return [[entry for entry in self._entries[section] if entry not in left] for section in SECTIONS]

    def _exclusions(self) -> Iterator[str]:
        """Keep the tables out of the publications that had excluded them, before they get their rows."""
        for publication, tables in rows(self._connection, _EXCLUDED, self._losses.of(PG_CLASS)):
            body = _EXCLUDE_AGAIN.format(publication=literal(publication), tables=literal(tables))
            yield script.block(body)

    def _rows(self) -> Iterator[Rows]:
        for table, condition, columns in rows(self._connection, _TABLES, self._losses.of(PG_CLASS)):
            query = f"SELECT {columns or ''} FROM ONLY {table} {condition}"
            yield Rows(query, f"{table} ({columns})" if columns else table)

    def _sequence(self, name: str) -> str:
        return str(self._connection.execute(_SEQUENCE.format(name)).fetchall()[0][0])

    def _pre_data(self, vanished: Sequence[Entry]) -> Iterator[Part]:
        """A survivor is repaired where pg_dump would create it: after its types, and before its views."""
        wanted = set(vanished)
        repairs = dict(self._repairs.in_place_of)
        pending: list[Entry] = []
        for entry in self._entries["pre-data"]:
            if entry in wanted:
                pending.append(entry)
            elif statements := repairs.pop((entry.catalog, entry.oid), None):
                yield self._sql(pending)
                yield from statements
                pending = []

        yield self._sql(pending)
        for statements in repairs.values():  # of an extension's members, which have no entry
            yield from statements

    def _post_data(self, vanished: Sequence[Entry]) -> Iterator[Part]:
        """Attach a partition once it has its indexes, or it would get them twice. Foreign keys need it."""
        indexes = [n for n, entry in enumerate(vanished, 1) if entry.is_a(b"INDEX", b"CONSTRAINT")]
        last = max(indexes, default=0)
        yield self._sql(vanished[:last])
        yield from (statement for is_index, statement in self._attachments if not is_index)
        yield self._sql(vanished[last:])

    def _sql(self, entries: Sequence[Entry]) -> bytes:
        """Return the entries without the attachments. Before PostgreSQL 14, those are part of the table's."""
        text = self._before.sql(entries)
        for _, statement in self._attachments:
            text = text.replace(b"\n" + script.encoded(self._connection, statement), b"")
        return text

    def _afterwards(self, post_data: Sequence[Entry]) -> list[str]:
        views = self._named("m")
        refreshed = [views[entry.oid] for entry in post_data if entry.is_a(REFRESH) and entry.oid in views]
        analyses = [f"ANALYZE {table};" for table in self._named("r").values()]
        return analyses + [f"REFRESH MATERIALIZED VIEW {view};\nANALYZE {view};" for view in refreshed]

    def _named(self, *kinds: str) -> dict[int, str]:
        return {oid: name for oid, name, kind in self._relations if kind in kinds}
