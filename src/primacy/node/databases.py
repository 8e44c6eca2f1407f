"""Superuser sessions in each database of the local server."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterator
from typing import Any

import psycopg

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import PostgresFailed
from primacy.node.verify import stall
from primacy_base.common import wait
from primacy_base.common.redaction.messages import described

Connection = psycopg.Connection[Any]
APPLICATION = "primacy-upgrade"
CONNECT_S = 10
STALLED_S = 600.0  # in which neither a backend nor those whose locks it waits for compute or read
BLOCKER_QUERIES = 20  # in that time
INVALID = -2  # datconnlimit after an interrupted DROP DATABASE
UNDECODABLE = "\N{REPLACEMENT CHARACTER}"
EVENT_TRIGGERS_SINCE = 17  # the setting that disables them


def without_event_triggers(version: int) -> dict[str, str]:
    """Return the setting for servers and programs that do not get this version's session options."""
    return {"event_triggers": "off"} if version >= EVENT_TRIGGERS_SINCE else {}


@contextlib.contextmanager
def connect(plan: PostgresPlan, database: str = "postgres", **settings: object) -> Iterator[Connection]:
    """Open a session in autocommit mode. Raises PostgresFailed, also for a statement that fails."""
    name = str(settings.pop("application_name", APPLICATION))
    try:
        with session.connect(
            plan, name, database=database, connect_timeout_s=CONNECT_S, more=settings, autocommit=True
        ) as connection:
            yield connection
    except psycopg.Error as error:
        raise PostgresFailed.about(
            f'database "{database}" on {plan.node}',
            value=" ".join(str(error).split()),
            expected="an answer",
            hint=PostgresFailed.remedy,
        ) from error


def connect_for_ddl(
    plan: PostgresPlan, database: str, **settings: object
) -> contextlib.AbstractContextManager[Connection]:
    """Like `connect`, but before PostgreSQL 17, too, no ordinary event trigger fires."""
    enabled = "SELECT FROM pg_event_trigger WHERE evtenabled = 'O'"
    if plan.version < EVENT_TRIGGERS_SINCE and rows(plan, enabled, database):
        settings["session_replication_role"] = "replica"  # only if needed: it disables tables' triggers too
    return connect(plan, database, **settings)


def ended_if_stalled(
    plan: PostgresPlan, connection: Connection, work: str
) -> contextlib.AbstractContextManager[None]:
    """End the session if it hangs. A wait behind a working VACUUM or CREATE INDEX is no hang."""
    backend = connection.info.backend_pid

    @functools.lru_cache(maxsize=1)
    def blockers_in(_period: float) -> list[int]:
        with contextlib.suppress(PostgresFailed), connect(plan, statement_timeout=f"{CONNECT_S}s") as other:
            return [pid for (pid,) in other.execute("SELECT unnest(pg_blocking_pids(%s))", (backend,))]
        return []

    period_s = STALLED_S / BLOCKER_QUERIES
    return stall.ended_if_stalled(connection, work, STALLED_S, lambda: blockers_in(wait.now() // period_s))


def rows(plan: PostgresPlan, query: str, database: str = "postgres") -> list[Any]:
    """Run one query in a session of its own. Raises PostgresFailed."""
    with connect(plan, database) as connection:
        return connection.execute(query).fetchall()


def value(plan: PostgresPlan, query: str, database: str = "postgres") -> Any:
    """Return the first column of the first row. Raises PostgresFailed."""
    return rows(plan, query, database)[0][0]


def names(plan: PostgresPlan) -> list[str]:
    """Return the databases that accept connections, templates included. Raises PostgresFailed."""
    limits = rows(plan, "SELECT datname, datconnlimit FROM pg_database WHERE datallowconn ORDER BY 1")
    return [name for name, limit in limits if limit != INVALID and UNDECODABLE not in name]


def is_primary(plan: PostgresPlan) -> bool:
    """Raises PostgresFailed."""
    return not value(plan, "SELECT pg_is_in_recovery()")


def reason(error: psycopg.Error) -> str:
    """Return the server's message and detail, without the statement and without a row's values."""
    return " ".join(described(error).split())


def setting(plan: PostgresPlan, name: str) -> str:
    """Return the value of a server-wide setting. Raises PostgresFailed."""
    with connect(plan) as connection:
        return str(connection.execute("SELECT current_setting(%s)", (name,)).fetchall()[0][0])
