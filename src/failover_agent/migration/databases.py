"""The databases themselves: their properties, and the cluster's empty one that a copy replaces."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from failover_agent.migration import catalog, roles
from failover_agent.migration.server import Server, Session, name
from failover_agent.migration.state import Database, Difference
from failover_agent.migration.work import Work

_PROPERTIES = f"""
    SELECT jsonb_build_object(
           'owner', pg_get_userbyid(datdba), 'encoding', pg_encoding_to_char(encoding),
           'locale', ARRAY[datcollate, datctype, coalesce(j ->> 'datlocprovider', 'c'), j ->> 'daticurules'],
           'language', substring(coalesce(j ->> 'datlocale', j ->> 'daticulocale') FROM '^[a-zA-Z]+'),
           'IS_TEMPLATE', datistemplate, 'CONNECTION LIMIT', datconnlimit, 'ALLOW_CONNECTIONS', datallowconn,
           'comment', md5(shobj_description(d.oid, 'pg_database')),
           'security labels', array(SELECT provider || md5(label) FROM pg_shseclabel
                                     WHERE (classoid, objoid) = ('pg_database'::regclass, d.oid) ORDER BY 1),
           'privileges', array(
             SELECT DISTINCT concat(rolname, ' ', privilege_type, is_grantable) COLLATE "C"
               FROM aclexplode(coalesce(datacl, acldefault('d', datdba)))
               LEFT JOIN pg_roles r ON r.oid = grantee
              WHERE coalesce(rolname, '') !~ '{roles.OWN}' AND (privilege_type <> 'CONNECT' OR $2)
              ORDER BY 1))
      FROM pg_database d, to_jsonb(d) j WHERE datname = $1"""


def properties(work: Work, session: Session, database: str) -> dict[str, Any]:
    """Return what must be equal. A switch between foreign servers moves CONNECT with the clients."""
    found = session.value(_PROPERTIES, database, work.state.options.generation) or {}
    return {"owner": found.get("owner")} if database == "postgres" else found  # the rest is the cluster's


def differences(work: Work, database: str) -> Iterator[Difference]:
    there, here = (properties(work, server.session(), database) for server in (work.source, work.target))
    if odd := [key for key in there if there[key] != here.get(key)]:
        yield Difference(database, "the database", f"differs in its {', '.join(odd)}", "database")


def drop(server: Server, database: str) -> None:
    server.close()
    if catalog.exists(server, database):
        server.session().run(f"ALTER DATABASE {name(database)} IS_TEMPLATE false")
        server.session().run(f"DROP DATABASE {name(database)} WITH (FORCE)")


def set_aside(target: Server, database: Database) -> None:
    """Keep the cluster's empty database for `abort`, under the name of the slot."""
    target.close()
    if not catalog.exists(target, database.slot):
        session = target.session()
        session.run(f"ALTER DATABASE {name(database.name)} ALLOW_CONNECTIONS false")
        session.run(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = $1", database.name
        )
        session.run(f"ALTER DATABASE {name(database.name)} RENAME TO {name(database.slot)}")


def discard_copy(work: Work, database: Database) -> None:
    """Drop the copy, and return its name to the database that was set aside."""
    if database.is_copy:
        drop(work.target, database.name)
        database.is_copy = False  # before that name is the cluster's again
        work.save(work.state.step)
    if database.is_set_aside:
        session = work.target.session()
        if catalog.exists(work.target, database.slot):
            session.run(f"ALTER DATABASE {name(database.slot)} RENAME TO {name(database.name)}")
        session.run(f"ALTER DATABASE {name(database.name)} ALLOW_CONNECTIONS true")
