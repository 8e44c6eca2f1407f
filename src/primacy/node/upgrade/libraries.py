"""Looks in the new version for the extensions and libraries that the databases use."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

import psycopg
from psycopg import sql

from failover_agent.adapters.postgres.plan import PostgresPlan
from primacy.node import databases
from primacy.node.upgrade.catalogs import quoted
from primacy.node.upgrade.findings import Finding, listed, refusal, warning

_LIBRARIES = """
SELECT probin FROM pg_proc JOIN pg_language l ON l.oid = prolang
 WHERE lanname = 'c' AND probin IS NOT NULL AND pg_proc.oid >= 16384
UNION SELECT plugin FROM pg_replication_slots WHERE database = current_database()
"""
_HAS_PATH = "SELECT FROM pg_extension_update_paths(%s) WHERE (source, target) = (%s, %s) AND path IS NOT NULL"


def library_names(setting: str) -> list[str]:
    return [name for part in setting.split(",") if (name := part.strip().strip('"'))]


def install_hint(new: PostgresPlan, otherwise: str) -> str:
    return f"Install its package for PostgreSQL {new.version} on {new.node}, or {otherwise}."


def load_error(new: PostgresPlan, library: str) -> str:
    """Return why the server cannot load a library; empty if it can. Raises PostgresFailed."""
    with databases.connect(new) as connection:
        try:
            connection.execute(sql.SQL("LOAD {}").format(library))
        except psycopg.Error as error:
            return databases.reason(error)
    return ""


def _users(old: PostgresPlan, query: str) -> list[tuple[Any, str]]:
    """Return each row that the query gives in any database, with the names of those databases."""
    users = defaultdict(list)
    for database in databases.names(old):
        for row in databases.rows(old, query, database):
            users[row].append(quoted(database))
    return [(row, f"database {listed(names)}") for row, names in sorted(users.items())]


def extensions(old: PostgresPlan, new: PostgresPlan) -> Iterator[Finding]:
    available = dict(databases.rows(new, "SELECT name, default_version FROM pg_available_extensions"))
    with databases.connect(new) as connection:
        for (name, version), where in _users(old, "SELECT extname, extversion FROM pg_extension"):
            object = f"extension {name} in {where}"
            default = available.get(name)
            if default is None:
                hint = install_hint(new, f"run DROP EXTENSION {quoted(name)}")
                yield refusal("extensions", object, f"not available in PostgreSQL {new.version}", hint)
            elif default != version and not connection.execute(_HAS_PATH, (name, version, default)).rowcount:
                yield warning(
                    "extensions",
                    object,
                    f"stays at version {version}: PostgreSQL {new.version} has {default}, and no update path",
                    "Install the same release of it for both versions, and update it first. If it holds no"
                    " data, like pgaudit, drop and create it after the upgrade instead.",
                )


def jit(old: PostgresPlan, new: PostgresPlan) -> Iterator[Finding]:
    """From 18, PostgreSQL's repository packages the JIT provider separately. From 19, JIT is off."""
    had_jit = databases.value(old, "SELECT pg_jit_available()")
    has_jit = databases.value(new, "SELECT pg_jit_available()")
    if had_jit and not has_jit:
        hint = f"If queries gain from it, add postgresql-{new.version}-jit to postgresql_extension_packages."
        if databases.setting(new, "jit") == "off":
            hint += " Also set `jit: on` in postgresql_settings."
        yield warning("jit", "JIT compilation", f"not available in PostgreSQL {new.version}", hint)


def libraries(old: PostgresPlan, new: PostgresPlan) -> Iterator[Finding]:
    for (library,), where in _users(old, _LIBRARIES):
        if error := load_error(new, library):
            hint = install_hint(new, "drop the extension, functions or slots that use it")
            yield refusal(
                "libraries", f"library {library} in {where}", error, hint, subject=library.rpartition("/")[2]
            )
