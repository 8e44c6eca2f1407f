"""Lists and updates the extensions for which a newer version is installed, in every database."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

import psycopg
from psycopg import sql

from failover_agent.adapters.postgres.plan import PostgresPlan
from primacy.node import databases

# Clients queue behind an update that waits for a lock, so it gives up soon and tries again.
LOCK_TIMEOUT = "1s"
ATTEMPTS = 3
PAUSE_S = 1.0
# By OID, so that an extension comes after those that it requires.
_OUTDATED = """
SELECT e.extname, e.extversion, a.default_version,
       EXISTS (SELECT FROM pg_extension_update_paths(e.extname) p
                WHERE (p.source, p.target) = (e.extversion, a.default_version) AND p.path IS NOT NULL)
  FROM pg_extension e JOIN pg_available_extensions a ON a.name = e.extname
 WHERE e.extversion <> a.default_version ORDER BY e.oid
"""
Pinned = Sequence[Mapping[str, object]]  # the entries of `postgresql_extensions` that have a version


@dataclass(frozen=True, slots=True)
class Outdated:
    database: str
    name: str
    installed: str
    available: str
    error: str = ""  # why the update failed


def outdated(plan: PostgresPlan, pinned: Pinned = ()) -> list[Outdated]:
    """Return the extensions that ALTER EXTENSION UPDATE can update. Raises PostgresFailed.

    That excludes one without an update path, as when it is newer than the package's default version.
    """
    left_alone = {(str(one["database"]), one["name"]) for one in pinned}
    return [
        Outdated(database, name, installed, available)
        for database in databases.names(plan)
        for name, installed, available, has_path in databases.rows(plan, _OUTDATED, database)
        if has_path and (database, name) not in left_alone
    ]


def update(plan: PostgresPlan, pinned: Pinned = ()) -> list[Outdated]:
    """Update each outdated extension; one that fails does not stop the others. Raises PostgresFailed."""
    return [replace(extension, error=_update(plan, extension)) for extension in outdated(plan, pinned)]


def _update(plan: PostgresPlan, extension: Outdated) -> str:
    statement = sql.SQL("ALTER EXTENSION {} UPDATE").format(sql.Identifier(extension.name))
    error = ""
    for _ in range(ATTEMPTS):
        # A new session each time: some extensions can only be updated by a session's first statement.
        with databases.connect_for_ddl(plan, extension.database, lock_timeout=LOCK_TIMEOUT) as connection:
            try:
                connection.execute(statement)
            except psycopg.errors.LockNotAvailable as locked:
                error = databases.reason(locked)
            except psycopg.Error as failed:
                return databases.reason(failed)
            else:
                return ""
        time.sleep(PAUSE_S)
    return error
