"""Reads names from the stopped server's catalogs, before the rewind replaces them."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from primacy.node.backup.extract.catalog_rows import CATALOGS, PG_CLASS, PG_DATABASE
from primacy.node.backup.extract.diverged.waldump import Relation
from primacy_base.common import programs

STALL = programs.Stall(60.0)
MOST_DATABASES = 8  # each one requires starting a single-user server
FIRST_USER_OID = 16384

_VALUE = re.compile(r'\d+: answer = "([0-9a-f]+)"')
# In hexadecimal, because a single-user server prints a name as it is, in the database's encoding.
_ANSWER = """
SELECT encode(convert_to(coalesce(json_agg(found), '[]')::text,
              CASE getdatabaseencoding() WHEN 'SQL_ASCII' THEN 'SQL_ASCII' ELSE 'UTF8' END), 'hex') AS answer
  FROM ({}) found
"""
_DATABASES = "SELECT oid::bigint, datname FROM pg_database"
_RELATIONS = """
SELECT relisshared, coalesce(nullif(relfilenode, 0), pg_relation_filenode(c.oid))::bigint AS filenode,
       c.oid::bigint, relkind, nspname, relname, relnamespace::bigint
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'm', 't', 'p', 'f')
"""
# The objects whose definitions have recent rows. A table stands for its columns, indexes and the like.
_DEFINED = """
SELECT DISTINCT writer::text::bigint, type, identity
  FROM (SELECT 'pg_class'::regclass, c.oid, writer FROM (
                SELECT oid, xmin FROM pg_class
                UNION ALL SELECT attrelid, xmin FROM pg_attribute
                UNION ALL SELECT indrelid, xmin FROM pg_index
                UNION ALL SELECT conrelid, xmin FROM pg_constraint
                UNION ALL SELECT adrelid, xmin FROM pg_attrdef
                UNION ALL SELECT tgrelid, xmin FROM pg_trigger
                UNION ALL SELECT polrelid, xmin FROM pg_policy
                UNION ALL SELECT ev_class, xmin FROM pg_rewrite
                UNION ALL SELECT seqrelid, xmin FROM pg_sequence) part (oid, writer)
          JOIN pg_class c USING (oid) WHERE relkind NOT IN ('t', 'i', 'I') AND relpersistence <> 't'
        UNION ALL SELECT tableoid, oid, xmin FROM pg_proc
        UNION ALL SELECT tableoid, oid, xmin FROM pg_type WHERE typrelid = 0 AND typelem = 0
        UNION ALL SELECT 'pg_type'::regclass, enumtypid, xmin FROM pg_enum
        UNION ALL SELECT tableoid, oid, xmin FROM pg_namespace WHERE nspname !~ '^pg_'
        UNION ALL SELECT tableoid, oid, xmin FROM pg_extension
        UNION ALL SELECT tableoid, oid, xmin FROM pg_database
        UNION ALL SELECT tableoid, oid, xmin FROM pg_authid) object (catalog, oid, writer),
       pg_identify_object(catalog, oid, 0)
 WHERE age(writer) <= age('{}'::xid)
"""
_SHARED_KINDS = ("database", "role")


class Table(NamedTuple):
    oid: int
    kind: str  # pg_class.relkind
    schema: str
    name: str
    schema_oid: int


class Defined(NamedTuple):
    """An object that a transaction has created or altered."""

    xid: int
    database: str  # empty for a database or a role
    kind: str
    name: str  # as in SQL


@dataclass
class Catalogs:
    """The names that could be read. A failure only leaves some out."""

    single_user: Sequence[str]  # the server's command line, without the database
    user: str
    databases: dict[int, str] = field(default_factory=dict)
    by_file: dict[Relation, Table] = field(default_factory=dict)
    by_oid: dict[Relation, Table] = field(default_factory=dict)
    defined: set[Defined] = field(default_factory=set)

    def read(self, changed: Collection[Relation], oldest_xid: int) -> None:
        """Read the databases of these relations, beginning with the first."""
        self.databases = {row[0]: row[1] for row in self._query("template1", _DATABASES)[0]}
        existing = [oid for oid, _ in changed if oid in self.databases]
        for oid in list(dict.fromkeys(existing))[:MOST_DATABASES] or [0]:
            has_ddl = any(of in (0, oid) and filenode < FIRST_USER_OID for of, filenode in changed)
            self._read_database(oid, _DEFINED.format(oldest_xid) if has_ddl else "SELECT WHERE false")

    def _read_database(self, oid: int, defined_query: str) -> None:
        database = self.databases.get(oid, "template1")
        relations, defined = self._query(database, _RELATIONS, defined_query)
        for is_shared, filenode, *fields in relations:
            table = Table(*fields)
            self.by_file[0 if is_shared else oid, filenode] = table
            self.by_oid[0 if is_shared else oid, table.oid] = table
        for xid, kind, name in defined:
            self.defined.add(Defined(xid, "" if kind in _SHARED_KINDS else database, kind, name))

    def table(self, relation: Relation) -> Table | None:
        """A table's first file, which TRUNCATE or a rewrite has replaced since, was named after its OID."""
        return self.by_file.get(relation) or self.by_oid.get(relation)

    def rewritten(self) -> dict[Relation, int]:
        """Return the catalogs that have another file now, as `drops.Finder` takes them."""
        return {
            relation: table.oid
            for relation, table in self.by_file.items()
            if table.oid in CATALOGS and table.oid != relation[1]
        }

    def look_up(self, catalog: int, database: int, oid: int) -> tuple[str, int] | None:
        """A `drops.LookUp`."""
        if catalog == PG_DATABASE:
            return (self.databases[oid], 0) if oid in self.databases else None
        if catalog == PG_CLASS:
            table = self.by_oid.get((database, oid))
            return (table.name, table.schema_oid) if table else None
        in_schema = (one for (of, _), one in self.by_oid.items() if (of, one.schema_oid) == (database, oid))
        return next(((table.schema, 0) for table in in_schema), None)

    def _query(self, database: str, *queries: str) -> list[list[list[Any]]]:
        """Return each query's rows; none from the first that fails on. A line is a statement."""
        script = "".join(" ".join(_ANSWER.format(query).split()) + "\n" for query in queries)
        argv = (*self.single_user, "-c", "exit_on_error=on", "--", database)
        try:
            output = programs.run(argv, stdin=script, timeout_s=STALL, user=self.user).out
        except (programs.TookTooLong, OSError):
            output = ""

        texts = [bytes.fromhex(value).decode(errors="replace") for value in _VALUE.findall(output)]
        texts += ["[]"] * (len(queries) - len(texts))
        return [[list(row.values()) for row in json.loads(text)] for text in texts]
