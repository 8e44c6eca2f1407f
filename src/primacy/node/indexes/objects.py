"""Lists a database's indexes and stored values, each with the behaviours on which it depends."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from primacy.node.databases import Connection
from primacy.node.indexes import dependents as on
from primacy.node.indexes.dependents import references

INDEXES = "indexes"
SEARCH_COLUMNS = "text search columns"
PARTITION_KEYS = "partition keys"
_UNORDERED = "unordered"  # among references: they have a collation, but at most compare for equality
_NONE = "'{}'::text[]"
_UNORDERED_CLASSES = "^(gin_trgm|gist_trgm|tsvector)_ops$"
# The built-in functions that take text, and never ask which of two texts is the greater.
_NEVER_COMPARE = (
    "^((text|bpchar|jsonb_)(eq|ne|cat|len|(ic)?n?like|(ic)?regex(eq|ne))|lower|upper|casefold|length|md5|[blr]trim"
    "|left|right|substr(ing)?|split_part|replace|text|jsonb_(object_field|extract_path)(_text)?|to_tsvector)$"
)


def _computed(tree: str) -> str:
    """Return SQL for the references of an expression, which include `_UNORDERED` if it surely is."""
    return rf"""({references(tree)} || ARRAY(
    SELECT '{_UNORDERED}'::text WHERE {tree}::text COLLATE "C" !~ 'MINMAXEXPR|ROWCOMPARE' AND NOT EXISTS (
        SELECT FROM regexp_matches({tree}::text COLLATE "C", 'funcid (\d+)', 'g') m
          JOIN pg_proc f ON f.oid = m[1]::oid
         WHERE f.oid >= 16384 OR proname !~ '{_NEVER_COMPARE}' AND EXISTS (
               SELECT FROM pg_type a WHERE a.oid = ANY (proargtypes)
                  AND (typcollation <> 0 OR typtype = 'p' OR typname = 'jsonb')))))"""  # noqa: S608


# The references of an object's keys, of its expressions and of its predicate. A GIN index compares only the
# keys that it extracts, whose types are those of its own columns.
_OBJECTS = f"""
WITH own AS (SELECT oid, oid::regclass::text AS name, relkind, relam, relispopulated FROM pg_class
              WHERE relnamespace::regnamespace::text !~ '^(pg_|information_schema$)')
SELECT '{INDEXES}', name, own.oid,
       ARRAY(SELECT 'coll ' || unnest(indcollation) UNION SELECT 'opclass ' || unnest(indclass)
             UNION SELECT 'type ' || atttypid FROM pg_attribute
                    WHERE attrelid = indexrelid AND attnum <= indnkeyatts
             UNION SELECT 'type ' || atttypid FROM pg_attribute
                    WHERE attrelid = indrelid AND attnum = ANY ((indkey::int2[])[:indnkeyatts - 1])
                      AND amname <> 'gin'
             UNION SELECT '{_UNORDERED}' FROM pg_opclass o WHERE o.oid = ANY (indclass)
                   HAVING amname = 'hash' OR bool_and(opcname ~ '{_UNORDERED_CLASSES}')),
       {_computed("indexprs")}, {_computed("indpred")}
  FROM own JOIN pg_index ON indexrelid = own.oid JOIN pg_am am ON am.oid = relam
 WHERE relkind = 'i' AND indisvalid
UNION ALL
SELECT 'generated columns', name || '.' || quote_ident(attname), 0, {_NONE}, {_computed("adbin")}, {_NONE}
  FROM own JOIN pg_attribute ON attrelid = own.oid JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
 WHERE attgenerated = 's' AND attinhcount = 0 AND relkind IN ('r', 'p')
UNION ALL
SELECT '{SEARCH_COLUMNS}', name || '.' || quote_ident(attname), 0, ARRAY['type ' || atttypid],
       {_NONE}, {_NONE}
  FROM own JOIN pg_attribute ON attrelid = own.oid
 WHERE attgenerated = '' AND attinhcount = 0 AND attnum > 0 AND relkind IN ('r', 'p')
   AND (atttypid >= 16384 OR atttypid = ANY ('{{tsvector,tsquery,tsvector[],tsquery[]}}'::regtype[]))
UNION ALL
SELECT 'materialized views', name, 0, {references("ev_action")}, {_NONE}, {_NONE}
  FROM own JOIN pg_rewrite ON ev_class = own.oid WHERE relkind = 'm' AND relispopulated
UNION ALL
SELECT 'check constraints', quote_ident(conname) || ' on ' || coalesce(name, contypid::regtype::text), 0,
       {_NONE}, {_computed("conbin")}, {_NONE}
  FROM pg_constraint c LEFT JOIN own ON own.oid = conrelid
 WHERE contype = 'c' AND c.oid >= 16384 AND conislocal AND (contypid <> 0 OR relkind IN ('r', 'p'))
UNION ALL
SELECT '{PARTITION_KEYS}', name, own.oid,
       ARRAY(SELECT 'coll ' || unnest(partcollation) UNION SELECT 'opclass ' || unnest(partclass)
             UNION SELECT 'type ' || atttypid FROM pg_attribute
                    WHERE attrelid = partrelid AND attnum = ANY (partattrs)
             UNION SELECT '{_UNORDERED}' WHERE partstrat <> 'r'),
       {_computed("partexprs")}, {_NONE}
  FROM own JOIN pg_partitioned_table ON partrelid = own.oid
ORDER BY 1, 2
"""  # noqa: S608
_LOOSE = "SELECT 'coll ' || oid FROM pg_collation WHERE NOT collisdeterministic"


@dataclass(frozen=True, slots=True)
class Dependent:
    kind: str
    name: str  # qualified and quoted
    oid: int  # of an index or a partitioned table
    of_keys: frozenset[str]  # the behaviours by which its values are compared
    of_expressions: frozenset[str]
    of_predicate: frozenset[str]

    @property
    def behaviours(self) -> frozenset[str]:
        return self.of_keys | self.of_expressions | self.of_predicate

    def uses(self, *kinds: str) -> bool:
        return any(on.kind_of(one) in kinds for one in self.behaviours)


def dependents(connection: Connection) -> list[Dependent]:
    """Return all objects that depend on a behaviour that may change. Raises psycopg.Error."""
    connection.execute("SET jit = off")
    dependence = on.Dependence(connection)
    # Equality depends on the order of a nondeterministic collation.
    loose = dependence.behaviours(one for (one,) in connection.execute(_LOOSE).fetchall())

    def used_by(start: list[str]) -> frozenset[str]:
        used = dependence.behaviours(one for one in start if one != _UNORDERED)
        if _UNORDERED not in start:
            return used
        return frozenset(one for one in used if one in loose or on.kind_of(one) not in on.ORDERS)

    found = []
    for kind, name, oid, keys, expressions, predicate in connection.execute(_OBJECTS).fetchall():
        of_keys = used_by(keys) & {on.TEXT_SEARCH} if kind == SEARCH_COLUMNS else used_by(keys)
        found.append(Dependent(kind, name, oid, of_keys, used_by(expressions), used_by(predicate)))
    return [one for one in found if one.behaviours]


def behaviours(objects: Sequence[Dependent]) -> set[str]:
    return {behaviour for one in objects for behaviour in one.behaviours}


def affected(objects: Sequence[Dependent], changed: Collection[str]) -> list[Dependent]:
    """Return the objects that depend on a changed behaviour, each with only those."""
    narrowed = (
        replace(
            one,
            of_keys=one.of_keys.intersection(changed),
            of_expressions=one.of_expressions.intersection(changed),
            of_predicate=one.of_predicate.intersection(changed),
        )
        for one in objects
    )
    return [one for one in narrowed if one.behaviours]
