"""Opening every session of ours with all that it depends on.

What people set for everybody (postgresql.conf), for a role or for a database would rule our sessions, too.
What a client says when it connects wins over all three.
→ `default_transaction_isolation = serializable`: a hot standby refused every query of its agent.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import psycopg
from psycopg.conninfo import make_conninfo

from failover_agent.adapters.postgres.plan import REPLICATOR, SUPERUSER, PostgresPlan

_ALWAYS = {
    "default_transaction_isolation": "read committed",
    "default_transaction_read_only": "off",
    "default_transaction_deferrable": "off",
    "role": "none",
    "row_security": "on",
    "search_path": "pg_catalog",
    "client_encoding": "UTF8",
    "DateStyle": "ISO",
    "IntervalStyle": "postgres",
    "TimeZone": "UTC",
    "bytea_output": "hex",
    "standard_conforming_strings": "on",
    "local_preload_libraries": "",
    "statement_timeout": "0",
    "lock_timeout": "0",
    "idle_in_transaction_session_timeout": "0",
}
_SINCE = {14: {"idle_session_timeout": "0"}, 17: {"transaction_timeout": "0"}}
# On this node, as superuser: the first is forbidden to others, and commits of ours wait for no standby.
_SUPERUSERS = {"session_preload_libraries": "", "synchronous_commit": "local"}


# After this long a walsender notices a dead standby. Said by the standbys alone: whoever else reads WAL
# (subscribers, backups) may take PostgreSQL's own minute over a large transaction.
_RECEIVERS = {"wal_sender_timeout": "5s", "statement_timeout": "0", "lock_timeout": "0"}


def local(plan: PostgresPlan, more: Mapping[str, object] | None = None) -> str:
    """The options of a session on this node, for the variable PGOPTIONS; `more`: settings that win."""
    return _options(_SUPERUSERS | _settings(plan.version, more))


def connect(
    plan: PostgresPlan,
    name: str,
    *,
    database: str = "postgres",
    connect_timeout_s: int = 0,
    more: Mapping[str, object] | None = None,
    **how: Any,
) -> psycopg.Connection[Any]:
    """A session on this node, over its socket; `how`: psycopg's. Raises psycopg.Error."""
    where = conninfo(plan, name, database, more)
    return psycopg.connect(where, connect_timeout=connect_timeout_s, **how)


def conninfo(
    plan: PostgresPlan, name: str, database: str = "postgres", more: Mapping[str, object] | None = None
) -> str:
    """libpq's string for a session on this node."""
    return make_conninfo(
        host=str(plan.socket_dir),
        port=plan.port,
        user=SUPERUSER,
        dbname=database,
        application_name=name,
        options=local(plan, more),
    )


def elsewhere(plan: PostgresPlan, upstream: str, user: str, name: str, database: str = "") -> str:
    """libpq's string for a session of `user` at another member. Raises PostgresFailed."""
    where = plan.conninfo(upstream, user=user, application_name=name, database=database)
    return f"{where} options='{_quoted(_options(_settings(plan.version)))}'"


def receiver(plan: PostgresPlan, upstream: str) -> str:
    """The same for the WAL receiver of this node. Short: PostgreSQL cuts it after 1023 bytes.

    Streaming asks no database; who brings logical slots over logs in to one. Raises PostgresFailed.
    """
    database = "postgres" if plan.brings_logical_slots else ""
    where = plan.conninfo(upstream, user=REPLICATOR, application_name=plan.node, database=database)
    idle = {"idle_session_timeout": "0"} if plan.version >= 14 else {}  # it is, between two of its questions
    return f"{where} options='{_quoted(_options(_RECEIVERS | idle))}'"


def single_user(
    plan: PostgresPlan, data_dir: Path, database: str, config_file: Path | None
) -> tuple[str, ...]:
    """The command of a server without a socket, which reads statements: nobody else can be there."""
    said = {"config_file": str(config_file)} if config_file else {}
    said |= _SUPERUSERS | _settings(plan.version)
    words = (word for name, value in said.items() for word in ("-c", f"{name}={value}"))
    return (plan.program("postgres"), "--single", "-D", str(data_dir), *words, database)


def _settings(version: int, more: Mapping[str, object] | None = None) -> dict[str, str]:
    younger = {
        name: value for since, known in _SINCE.items() if version >= since for name, value in known.items()
    }
    return _ALWAYS | younger | {name: str(value) for name, value in (more or {}).items()}


def _options(said: Mapping[str, str]) -> str:
    escaped = {name: value.replace("\\", "\\\\").replace(" ", "\\ ") for name, value in said.items()}
    return " ".join(f"-c {name}={value}" for name, value in escaped.items())


def _quoted(value: str) -> str:
    """Inside single quotes of libpq's string."""
    return value.replace("\\", "\\\\").replace("'", "\\'")
