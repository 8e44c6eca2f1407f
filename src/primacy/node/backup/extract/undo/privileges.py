"""Sets the privileges of the loaded objects to exactly those of the target time.

pg_dump writes them relative to a new database. In one that is in use, ALTER DEFAULT PRIVILEGES adds others,
and a schema `public` that is created again lacks those of initdb. No other kinds than these are affected.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from primacy.node.backup.extract.undo.script import block
from primacy.node.backup.restore.private_server import Connection
from primacy_base.common.quoting import literal

# REVOKE on a table also revokes on its columns, so those have a later turn.
_ALL = """
SELECT 1 AS turn, tableoid AS catalog, oid, 'SCHEMA ' || oid::regnamespace AS object, '' AS columns,
       coalesce(nspacl, acldefault('n', nspowner)) AS acl, nspowner AS owner FROM pg_namespace
 UNION ALL
SELECT 2, tableoid, oid, 'TYPE ' || oid::regtype, '', coalesce(typacl, acldefault('T', typowner)), typowner
  FROM pg_type WHERE typrelid = 0 AND typcategory <> 'A' OR typtype IN ('c', 'd')
 UNION ALL
SELECT 2, tableoid, oid, 'ROUTINE ' || oid::regprocedure, '', coalesce(proacl, acldefault('f', proowner)),
       proowner FROM pg_proc
 UNION ALL
SELECT 2, tableoid, oid, 'SEQUENCE ' || oid::regclass, '', coalesce(relacl, acldefault('s', relowner)),
       relowner FROM pg_class WHERE relkind = 'S'
 UNION ALL
SELECT 2, tableoid, oid, 'TABLE ' || oid::regclass, '', coalesce(relacl, acldefault('r', relowner)), relowner
  FROM pg_class WHERE relkind IN ('r', 'p', 'v', 'm', 'f')
 UNION ALL
SELECT 3, c.tableoid, c.oid, 'TABLE ' || c.oid::regclass, format('(%I)', attname), attacl, relowner
  FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
 WHERE relkind IN ('r', 'p', 'v', 'm', 'f') AND NOT attisdropped
"""
_WANTED = f"SELECT catalog, oid, object, columns, acl::text FROM ({_ALL}) AS objects WHERE acl IS NOT NULL"
_SET = """
DECLARE
    one record;
    item record;
BEGIN
    FOR this_turn IN 1..3 LOOP
        FOR one IN
            SELECT object, columns, owner, present.acl AS present, wanted.acl::aclitem[] AS wanted
              FROM ({all}) AS present
              JOIN (VALUES {wanted}) AS wanted (object, columns, acl) USING (object, columns)
             WHERE turn = this_turn AND present.acl::text IS DISTINCT FROM wanted.acl
        LOOP
            FOR item IN SELECT DISTINCT grantee FROM unnest(one.present) acl, aclexplode(ARRAY[acl]) LOOP
                EXECUTE format('REVOKE ALL %s ON %s FROM %s CASCADE', one.columns, one.object, {grantee});
            END LOOP;
            FOR item IN SELECT granted.* FROM unnest(one.wanted) acl, aclexplode(ARRAY[acl]) granted LOOP
                IF item.grantor <> one.owner THEN
                    EXECUTE format('SET LOCAL ROLE %s', item.grantor::regrole);
                END IF;
                EXECUTE format('GRANT %s %s ON %s TO %s %s', item.privilege_type, one.columns, one.object,
                               {grantee}, CASE WHEN item.is_grantable THEN 'WITH GRANT OPTION' END);
                SET LOCAL ROLE NONE;
            END LOOP;
        END LOOP;
    END LOOP;
END
"""
_GRANTEE = "CASE item.grantee WHEN 0 THEN 'PUBLIC' ELSE item.grantee::regrole::text END"


def as_they_are(connection: Connection, objects: Mapping[int, set[int]]) -> list[str]:
    """Return the statements that give these objects, by catalog, their present privileges again."""
    found = connection.execute(_WANTED).fetchall()
    return _set(rest for catalog, oid, *rest in found if oid in objects.get(catalog, ()))


def only_for_superusers(schema: str) -> list[str]:
    """Return the statements that close a schema, whose name is as PostgreSQL prints it."""
    return _set([(f"SCHEMA {schema}", "", "{postgres=UC/postgres}")])


def _set(wanted: Iterable[Iterable[str]]) -> list[str]:
    listed = ",\n".join(f"({', '.join(map(literal, row))})" for row in wanted)
    if not listed:
        return []
    # The names in the list are qualified as on this path.
    return [
        "SET LOCAL search_path = pg_catalog;",
        block(_SET.format(all=_ALL, wanted=listed, grantee=_GRANTEE)),
    ]
