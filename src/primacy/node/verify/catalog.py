"""Finds the relation that a file belongs to, in the catalogs of this node.

A file without one is no difference. It was dropped, is being created, or was left behind by a crash.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

import psycopg
from psycopg import errors as pg_errors

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import PostgresPlan
from primacy.node.verify import files
from primacy.node.verify.server import CONNECT_TIMEOUT_S, NAME, Server
from primacy_base.common.database_names import PRINTABLE

_DATABASES = f"SELECT oid::int8, {PRINTABLE}, datallowconn FROM pg_database WHERE datconnlimit <> -2"  # noqa: S608
# The main fork of an unlogged relation is not replicated. An index build logs its pages only at the end.
_RELATIONS = """
SELECT path, c.oid::int8, c.oid::regclass::text
  FROM unnest(%s::text[], %s::oid[], %s::oid[], %s::bool[]) AS file (path, tablespace, filenode, is_init)
  JOIN pg_class c ON c.oid = pg_filenode_relation(tablespace, filenode)
  LEFT JOIN pg_index ON indexrelid = c.oid
 WHERE (relpersistence = 'p' OR is_init) AND indisready IS NOT false OR NOT %s
"""
_SETTINGS = {"lock_timeout": "1s", "jit": "off"}
_BUSY = ("40", "53", "55P03", "57")  # a conflict with recovery, a lack of resources, a lock, a cancellation


@dataclass(frozen=True, slots=True)
class Relation:
    database: str = ""  # empty: a shared catalog, or not known
    name: str = ""  # empty: not known, because the database cannot be queried
    oid: int = 0
    is_locked: bool = False  # the catalog is locked or busy, so the answer must wait
    may_be_unused: bool = False  # its database is closed, and may have the files of a failed index build


def relations(
    plan: PostgresPlan, local: Server, paths: Iterable[str], *, only_replicated: bool = True
) -> dict[str, Relation]:
    """Return the relations of those files that have one, or may have one. Raises Unreadable."""
    by_database: dict[int, list[str]] = {}
    for path in paths:
        by_database.setdefault(files.parse(path).database, []).append(path)
    databases = {oid: (name, is_open) for oid, name, is_open in local.query(_DATABASES)} | {0: ("", True)}
    found: dict[str, Relation] = {}
    for oid in by_database.keys() & databases.keys():
        name, is_open = databases[oid]
        unnamed = dict.fromkeys(by_database[oid], Relation(name, may_be_unused=name != "template0"))
        try:
            found |= _look_up(plan, name, by_database[oid], only_replicated) if is_open else unnamed
        except psycopg.Error as error:  # unless it is busy, its catalogs may be among the damaged files
            found |= dict.fromkeys(unnamed, Relation(name, is_locked=_is_busy(error)))
    return found


def _is_busy(error: psycopg.Error) -> bool:
    """True if the error says nothing about the files. A refused connection has no SQLSTATE."""
    is_refused = isinstance(error, pg_errors.ConnectionTimeout) or "too many clients" in str(error)
    return is_refused or (error.sqlstate or "").startswith(_BUSY)


def _look_up(
    plan: PostgresPlan, database: str, paths: list[str], only_replicated: bool
) -> dict[str, Relation]:
    parsed = [files.parse(path) for path in paths]
    values: Any = [[getattr(one, name) for one in parsed] for name in ("tablespace", "filenode", "is_init")]
    connection = session.connect(
        plan, NAME, database=database or "postgres", connect_timeout_s=CONNECT_TIMEOUT_S, more=_SETTINGS
    )
    with contextlib.closing(connection):
        rows = connection.execute(_RELATIONS, (paths, *values, only_replicated)).fetchall()
    return {path: Relation(database, name, oid) for path, oid, name in rows}
