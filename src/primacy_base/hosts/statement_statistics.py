"""Resets pg_stat_statements once it no longer tracks utility statements, which keep their passwords.

Each node has its own statistics, and they outlast a restart.
"""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Any

from ..common import database_names, session_options
from ..common.files import write_durably

DONE = "/etc/primacy/postgresql/statements-reset"
OPTIONS = session_options.options({**session_options.NO_TRIGGERS, "statement_timeout": "60s"})
TRACKS = "SELECT setting::bool FROM pg_settings WHERE name = 'pg_stat_statements.track_utility'"
# Only a superuser can create a function in C. With all its arguments, no other function is a better match.
CALLS = """
SELECT format('%s.%I(%s)', pronamespace::regnamespace, proname,
         (SELECT string_agg(CASE WHEN type <> 'bool'::regtype THEN '0'
                                 ELSE (proname = 'pg_stat_statements')::text END || '::' || type::regtype,
                            ', ' ORDER BY position)
            FROM unnest(proargtypes::oid[]) WITH ORDINALITY AS arguments (type, position)))
  FROM pg_proc p JOIN pg_language l ON l.oid = prolang
 WHERE lanname = 'c' AND probin = '$libdir/pg_stat_statements'
   AND proname IN ('pg_stat_statements', 'pg_stat_statements_reset') ORDER BY proname
"""
# These are tracked whatever the setting, so a reset would gain nothing. The agent's own begin with PREPARE.
HAS_UTILITY = r"""
SELECT EXISTS (SELECT FROM {}
                WHERE query !~* '^[\s(]*(SELECT|INSERT|UPDATE|DELETE|MERGE|WITH|VALUES|TABLE|PREPARE)\M')
"""


def reset_once(socket: str, port: int, done: str = DONE, dry: bool = False) -> dict[str, object]:
    """Without a running server, or a database that has the extension, a later call does it.

    With `dry`, the answer has `is_due` if a real call would reset them, or change the file `done`.
    """
    import psycopg

    def connect(database: str) -> Any:
        server: dict[str, Any] = {"host": socket, "port": port, "user": "postgres", "connect_timeout": 10}
        return psycopg.connect(**server, dbname=database, options=OPTIONS, autocommit=True)

    try:
        connection = connect("postgres")
    except psycopg.OperationalError:
        return {"changed": False}
    with connection:
        tracks = connection.execute(TRACKS).fetchone()
        databases = [name for (name,) in connection.execute(database_names.CONNECTABLE)]
    if tracks == (True,) and Path(done).exists():
        if dry:
            return {"changed": False, "is_due": True}
        Path(done).unlink(missing_ok=True)
    if tracks != (False,) or Path(done).exists():
        return {"changed": False}

    for database in databases:
        with contextlib.suppress(psycopg.OperationalError), connect(database) as connection:
            calls = [call for (call,) in connection.execute(CALLS)]
            if len(calls) == 2:
                if dry:
                    return {"changed": False, "is_due": True}
                is_reset = _reset(connection, *calls)
                write_durably(Path(done), "", mode=0o644)
                return {"changed": is_reset}
    return {"changed": False}


def _reset(connection: Any, statements: str, reset: str) -> bool:
    (has_utility,) = connection.execute(HAS_UTILITY.format(statements)).fetchone()
    if has_utility:
        connection.execute(f"SELECT {reset}")
    return bool(has_utility)
