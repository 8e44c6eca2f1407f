"""Finds the indexes and partitions that may be wrong on this node, and says how each can be judged."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from psycopg.rows import dict_row

from failover_agent.adapters.postgres.plan import PostgresPlan
from primacy.node import databases
from primacy.node.indexes import dependents as on
from primacy.node.indexes import objects
from primacy.node.indexes.origin import Origin

# A query runs a key's expressions as a superuser, whereas amcheck and REINDEX run them as the table's owner.
_IS_TRUSTED = """NOT EXISTS (
    SELECT FROM pg_depend d
      LEFT JOIN pg_proc f ON (f.tableoid, f.oid) = (refclassid, refobjid)
      LEFT JOIN pg_operator o ON (o.tableoid, o.oid) = (refclassid, refobjid)
      LEFT JOIN pg_type y ON (y.tableoid, y.oid) = (refclassid, refobjid) AND typtype <> 'e'
      JOIN pg_authid owner ON owner.oid = coalesce(proowner, oprowner, typowner)
     WHERE d.classid = 'pg_class'::regclass AND d.objid = {} AND d.objsubid = 0 AND NOT rolsuper)"""
# A standby cannot read an unlogged table, and its promotion empties it.
_IS_READABLE = "(t.relpersistence = 'p' OR NOT pg_is_in_recovery())"
_INDEXES = f"""
SELECT i.oid, t.oid::regclass::text AS table, amname = 'btree' AS is_btree, indisunique AS is_unique,
       concat_ws('/', (SELECT oid FROM pg_database WHERE datname = current_database()), i.oid, i.relfilenode)
         AS build,
       (i.relpages::int8 + t.relpages + 1) * current_setting('block_size')::int AS size_bytes,
       is_loose, CASE WHEN indisunique AND has_default_classes AND t.relispopulated
                       AND {_IS_TRUSTED.format("i.oid")} THEN format(
           'SELECT FROM ONLY %%s WHERE (%%s) AND %%s GROUP BY %%s HAVING count(*) > 1', t.oid::regclass,
           coalesce(pg_get_expr(indpred, indrelid), 'true'),
           CASE WHEN to_jsonb(x) ->> 'indnullsnotdistinct' = 'true' THEN 'true'
                ELSE format('num_nulls(%%s) = 0', keys) END,
           keys) ELSE '' END AS duplicates
  FROM pg_index x JOIN pg_class i ON i.oid = indexrelid JOIN pg_class t ON t.oid = indrelid
  JOIN pg_am am ON am.oid = i.relam,
       LATERAL (
       SELECT string_agg(format('(%%s)', pg_get_indexdef(i.oid, n + 1, false))
                         || coalesce(' COLLATE ' || c.oid::regcollation, ''), ', '),
              bool_and(opcdefault OR opcname ~ '_pattern_ops$' AND c.collisdeterministic
                       AND atttypid < 16384),
              coalesce(bool_or(NOT collisdeterministic), false)
         FROM generate_series(0, indnkeyatts - 1) n JOIN pg_opclass o ON o.oid = indclass[n]
         JOIN pg_attribute a ON (attrelid, attnum) = (i.oid, n + 1)
         LEFT JOIN pg_collation c ON c.oid = indcollation[n]) k (keys, has_default_classes, is_loose)
 WHERE i.oid = ANY (%s::oid[]) AND {_IS_READABLE}
"""  # noqa: S608
# A partition's constraint includes those of its ancestors.
_PARTITIONS = f"""
SELECT DISTINCT t.oid::regclass::text, pg_get_partition_constraintdef(t.oid),
       relkind = 'r' AND (SELECT bool_and({_IS_TRUSTED.format("above")})
                            FROM pg_partition_ancestors(t.oid) above WHERE above <> t.oid)
  FROM unnest(%s::oid[]) parent, pg_partition_tree(parent) JOIN pg_class t ON t.oid = relid
 WHERE isleaf AND {_IS_READABLE} AND pg_get_partition_constraintdef(t.oid) IS NOT NULL ORDER BY 1
"""  # noqa: S608


@dataclass(frozen=True, slots=True)
class Index:
    database: str
    name: str  # qualified and quoted, like `table`
    table: str
    oid: int
    build: str  # identifies its file in the cluster, so a rebuild changes it
    size_bytes: int  # with its table's
    is_verifiable: bool  # else only a rebuild makes it safe
    reads_table: bool  # to be verified, because the values of its expressions may have changed
    may_merge: bool  # it is unique, and keys that differed may now be equal
    duplicates: str  # a query for equal keys; empty unless it is unique, and the query safe


@dataclass(frozen=True, slots=True)
class Partition:
    database: str
    name: str
    strays: str  # a query for the rows that belong in another partition


@dataclass(frozen=True, slots=True)
class Suspects:
    indexes: list[Index]
    partitions: list[Partition]
    unchecked: list[str]  # the stored values that are left to their owners, each with its database


def find(plan: PostgresPlan, origin: Origin) -> Suspects:
    """Read the catalogs of the local server. Raises PostgresFailed."""
    found = Suspects([], [], [])
    for database in databases.names(plan):
        with databases.connect(plan, database) as connection:
            own = objects.dependents(connection)
            affected = objects.affected(own, origin.changed(database, objects.behaviours(own)))
            if not affected:
                continue
            found.indexes.extend(_indexes(connection, database, affected))

            parents = [one.oid for one in affected if one.kind == objects.PARTITION_KEYS]
            for name, constraint, can_be_read in connection.execute(_PARTITIONS, (parents,)):
                if can_be_read:
                    strays = f"SELECT FROM ONLY {name} WHERE NOT ({constraint})"
                    found.partitions.append(Partition(database, name, strays))
                else:
                    found.unchecked.append(f"{database}.{name}")
            found.unchecked.extend(f"{database}.{one.name}" for one in affected if not one.oid)
    return found


def _indexes(
    connection: databases.Connection, database: str, affected: list[objects.Dependent]
) -> Iterator[Index]:
    by_oid = {one.oid: one for one in affected if one.kind == objects.INDEXES}
    for row in connection.cursor(row_factory=dict_row).execute(_INDEXES, (list(by_oid),)).fetchall():
        index = by_oid[row["oid"]]
        changes_equality = row["is_loose"] or any(on.kind_of(one) not in on.ORDERS for one in index.of_keys)
        may_merge = row["is_unique"] and changes_equality
        # amcheck finds the rows that an index lacks, but not those that no longer satisfy its predicate.
        is_verifiable = row["is_btree"] and not index.of_predicate
        yield Index(
            database,
            index.name,
            row["table"],
            index.oid,
            row["build"],
            row["size_bytes"],
            is_verifiable=is_verifiable and (bool(row["duplicates"]) or not may_merge),
            reads_table=bool(index.of_expressions),
            may_merge=may_merge,
            duplicates=row["duplicates"],
        )
