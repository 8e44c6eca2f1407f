"""Finds data that the guarantee for acknowledged commits does not cover (S8).

It reads persistent state: settings of files, roles, databases and subscriptions, and unlogged relations.
PostgreSQL does not expose another session's own settings.
"""

from __future__ import annotations

import contextlib
from dataclasses import dataclass
from typing import Any

import psycopg

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import PostgresFailed
from primacy_base.common.database_names import PRINTABLE, printable

TIMEOUT_S = 2

# Report every setting that does not wait, regardless of which one takes precedence.
_IN_FILES = """
SELECT format('%s in %s', setting, sourcefile) FROM pg_file_settings
 WHERE name = 'synchronous_commit' AND applied AND lower(setting) IN ('local', 'off', 'false', 'no', '0')
 ORDER BY 1
"""
_OF_ROLES = f"""
SELECT format('%s for %s', split_part(c, '=', 2),
              concat_ws(' in ', CASE WHEN s.setrole <> 0 THEN 'role ' || pg_get_userbyid(s.setrole) END,
                        'database ' || {PRINTABLE}))
  FROM pg_db_role_setting s LEFT JOIN pg_database d ON d.oid = s.setdatabase, unnest(s.setconfig) c
 WHERE lower(split_part(c, '=', 1)) = 'synchronous_commit'
   AND lower(split_part(c, '=', 2)) IN ('local', 'off', 'false', 'no', '0')
 ORDER BY 1
"""  # noqa: S608
# The agent changes every other value that does not wait (C1).
_OF_SUBSCRIPTIONS = f"""
SELECT format('local for subscription %s in database %s', {printable("subname")}, {PRINTABLE})
  FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE lower(subsynccommit) = 'local' ORDER BY 1
"""  # noqa: S608
_DATABASES = f"SELECT {PRINTABLE} FROM pg_database WHERE datallowconn ORDER BY 1"  # noqa: S608
_TABLES = """
SELECT count(*) FILTER (WHERE relpersistence = 'u'), count(*) FILTER (WHERE relpersistence = 't')
  FROM pg_class WHERE relkind IN ('r', 'm', 'S', 'p')
"""


@dataclass(frozen=True, slots=True)
class UnprotectedCommits:
    settings: tuple[str, ...]  # each as `local for role app in database shop`
    unlogged: int  # relations in all inspected databases
    temporary: int
    not_seen: tuple[str, ...] = ()  # databases that refused the connection or did not respond


def outside(plan: PostgresPlan) -> UnprotectedCommits:
    """Inspect every database, read-only and one session at a time. Raises PostgresFailed."""
    try:
        with contextlib.closing(_connect(plan, "postgres")) as connection:
            queries = (_IN_FILES, _OF_ROLES, _OF_SUBSCRIPTIONS)
            settings = tuple(str(row[0]) for query in queries for row in connection.execute(query))
            names = [str(row[0]) for row in connection.execute(_DATABASES)]
    except psycopg.Error as error:
        raise PostgresFailed(
            f"checking for unprotected commits: {str(error).strip()}",
            hint="Check `journalctl -u primacy-postgresql`.",
        ) from error
    unlogged, temporary, not_seen = 0, 0, []
    for name in names:
        try:
            with contextlib.closing(_connect(plan, name)) as connection:
                row = connection.execute(_TABLES).fetchone() or (0, 0)
        except psycopg.Error:
            not_seen.append(name)
            continue
        unlogged, temporary = unlogged + int(row[0]), temporary + int(row[1])
    return UnprotectedCommits(settings, unlogged, temporary, tuple(not_seen))


def _connect(plan: PostgresPlan, database: str) -> psycopg.Connection[Any]:
    return session.connect(
        plan,
        "failover-doctor",
        database=database,
        connect_timeout_s=TIMEOUT_S,
        more={"statement_timeout": TIMEOUT_S * 1000, "default_transaction_read_only": "on"},
        autocommit=True,
    )
