"""Refreshes materialized views, which are not replicated."""

from __future__ import annotations

import re
from collections import defaultdict
from typing import NamedTuple

from primacy.node.migrate import catalog, settings
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.server import Server, Session, name
from primacy_base.common import quoting

_POPULATED = f"""
    SELECT c.oid, n.nspname, c.relname FROM {catalog.RELATIONS} AND c.relkind = 'm' AND c.relispopulated"""
# What a view, a function or a parent table reads. Functions have negative numbers.
_READS = """
    SELECT coalesce(ev_class::bigint, -objid::bigint),
           CASE refclassid WHEN 'pg_class'::regclass THEN refobjid::bigint ELSE -refobjid::bigint END
      FROM pg_depend LEFT JOIN pg_rewrite r ON (classid, objid) = ('pg_rewrite'::regclass, r.oid)
     WHERE classid IN ('pg_rewrite'::regclass, 'pg_proc'::regclass) AND objid > 16383
       AND refclassid IN ('pg_class'::regclass, 'pg_proc'::regclass)
    UNION SELECT inhparent::bigint, inhrelid::bigint FROM pg_inherits"""
_NAMED = f"""
    SELECT c.oid::bigint, c.relname::text, ''::bytea FROM {catalog.RELATIONS} AND c.relkind NOT IN ('i', 'I')
    UNION ALL SELECT -p.oid::bigint, proname::text, convert_to(prosrc, 'SQL_ASCII')
      FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace WHERE {catalog.USER_SCHEMA}"""
# The schemas in which the database's owner could have a view's function call code with more rights.
_UNSAFE = """
    SELECT nspname FROM (SELECT pronamespace, proowner FROM pg_proc
           UNION SELECT oprnamespace, oprowner FROM pg_operator
           UNION SELECT relnamespace, relowner FROM pg_class WHERE relkind = 'v') code (namespace, author)
      JOIN pg_namespace n ON n.oid = namespace, pg_database, pg_class v
     WHERE datname = current_database() AND v.oid = $1::regclass AND pg_has_role(datdba, author, 'MEMBER')
       AND NOT pg_has_role(datdba, v.relowner, 'MEMBER')"""


class View(NamedTuple):
    quoted: str
    is_late: bool  # it reads a table that arrives only while the clients are stopped


def populated(session: Session) -> list[View]:
    """Return the views with rows, each after those that it reads."""
    views = {oid: name(schema, view) for oid, schema, view in session.rows(_POPULATED)}
    if not views:
        return []

    edges: dict[int, set[int]] = defaultdict(set)
    for reader, read in session.rows(_READS):
        edges[reader].add(read)
    recorded = {oid: len(_reachable(edges, oid)) for oid in views}  # decides where mere words form a circle

    _add_mentions(session, edges)
    reads = {oid: _reachable(edges, oid) for oid in views}

    # A view reads all that another one does, and that one too.
    ordered = sorted(views, key=lambda oid: (len(reads[oid]), recorded[oid]))
    late_tables = {table.oid for table in catalog.tables(session) if not table.is_replicated}
    return [View(views[oid], is_late=bool(reads[oid] & late_tables)) for oid in ordered]


def _add_mentions(session: Session, edges: dict[int, set[int]]) -> None:
    """Add the objects that the text of a function names, which PostgreSQL does not record."""
    objects = session.rows(_NAMED)
    numbers_by_word = defaultdict(set)
    for number, identifier, _ in objects:
        first_word = _identifiers(identifier.encode(errors="replace"))[0]
        numbers_by_word[first_word].add(number)

    for number, _, body in objects:
        for word in set(_identifiers(body)):
            edges[number].update(numbers_by_word.get(word, ()))


def _identifiers(text: bytes) -> list[bytes]:
    return re.findall(rb"\w+", text.lower()) or [b"?"]


def _reachable(edges: dict[int, set[int]], start: int) -> set[int]:
    reached: set[int] = set()
    frontier = {start}
    while frontier:
        reached |= frontier
        frontier = {other for one in frontier for other in edges.get(one, ())} - reached
    return reached


def refresh(server: Server, database: str, views: list[View], timeout_s: float = 0.0) -> None:
    """Refresh views with the database's settings. PostgreSQL runs each as its owner."""
    if not views:
        return
    path = quoting.list_elements(settings.effective(server, database).get("search_path", '"$user", public'))

    for view in views:
        try:
            with server.plain_session(database) as session:
                safe_path = ", ".join(map(name, _safe_path(session, view, path)))
                session.run(f"SET statement_timeout = {round(timeout_s * 1000)}")
                session.run("SELECT set_config('search_path', $1, false)", safe_path)
                session.run(f"REFRESH MATERIALIZED VIEW {view.quoted}")
        except MigrationFailed as error:
            error.message = f"refreshing {view.quoted}: {error.message}"
            raise


def _safe_path(session: Session, view: View, path: list[str]) -> list[str]:
    """Return the path without the schemas in which the database's owner could have planted code."""
    unsafe = session.column(_UNSAFE, view.quoted)
    if not unsafe:
        return path
    return ["pg_catalog", *(schema for schema in path if schema not in (*unsafe, "$user"))]
