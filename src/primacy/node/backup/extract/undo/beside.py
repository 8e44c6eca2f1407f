"""Builds the script that puts the old rows of tables into a new schema, beside the live ones.

The tables are unlogged. So no publication sends them to a subscriber, which would stop on an unknown table.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass

from primacy.node.backup.extract.request import Restored
from primacy.node.backup.extract.selection import Selection, rows
from primacy.node.backup.extract.undo import privileges, script
from primacy.node.backup.extract.undo.script import Part, Rows, Script
from primacy.node.backup.restore.private_server import Connection
from primacy_base.common.errors import Failure

# A partition is part of its parent's copy. The rows of a foreign one are on another server.
_TABLES = """
SELECT nspname, relname,
       ARRAY(SELECT quote_ident(attname) FROM pg_attribute
              WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum),
       ARRAY(SELECT format_type(atttypid, atttypmod)
                    || CASE WHEN attcollation IN (0, 100) THEN ''
                            ELSE ' COLLATE ' || attcollation::regcollation END
               FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum),
       ARRAY(SELECT part.oid::regclass::text FROM pg_class part WHERE part.relkind = 'r'
                AND part.oid IN (SELECT c.oid UNION SELECT relid FROM pg_partition_tree(c.oid)) ORDER BY 1),
       (SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p')
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
 WHERE c.oid = ANY (%(oids)s::oid[]) AND relkind IN ('r', 'p')
   AND NOT (relispartition AND EXISTS (SELECT FROM pg_inherits
                                        WHERE inhrelid = c.oid AND inhparent = ANY (%(oids)s::oid[])))
 ORDER BY 1, 2
"""


@dataclass(frozen=True, slots=True)
class Copies:
    script: Script
    sources: dict[str, str]  # the query for the old rows, by the name of their copy


def build(restored: Restored, connection: Connection, chosen: Selection) -> Copies:
    """Raises Failure if the selection has no table."""
    tables = rows(connection, _TABLES, chosen.relations)
    if not tables:
        raise Failure("ExtractFailed", "--as-schema copies only tables, and none was named", "Name a table.")

    schema = _quoted(connection, restored.request.as_schema)
    uses = Counter(name for _, name, *_ in tables)
    creations, keys, sources = [], [], {}
    for its_schema, name, columns, types, parts, key in tables:
        copy = f"{schema}.{_quoted(connection, name if uses[name] == 1 else f'{its_schema}_{name}')}"
        definitions = ", ".join(map(" ".join, zip(columns, types, strict=True)))
        creations.append(f"CREATE UNLOGGED TABLE {copy} ({definitions});")
        if key:
            keys.append(f"ALTER TABLE {copy} ADD {key};")

        queries = [f"SELECT {', '.join(columns)} FROM ONLY {part}" for part in parts]
        sources[copy] = " UNION ALL ".join(queries) or "SELECT WHERE false"

    all_rows = [Rows(query, copy) for copy, query in sources.items()]
    transaction: list[Part] = [
        f"CREATE SCHEMA {schema};",
        *creations,
        script.write_rows(connection, restored.path(script.ROWS), all_rows),
        *keys,
        *privileges.only_for_superusers(
            schema
        ),  # the copies have no policies, and may get default privileges
    ]
    return Copies(Script(transaction, [f"ANALYZE {copy};" for copy in sources]), sources)


def _quoted(connection: Connection, name: str) -> str:
    """Return a name as PostgreSQL prints it, which also shortens it."""
    return str(connection.execute("SELECT quote_ident(%s::text::name)", (name,)).fetchall()[0][0])
