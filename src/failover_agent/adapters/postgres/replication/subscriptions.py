"""Changes the local primary's subscriptions (C1).

ALTER SUBSCRIPTION works only in the subscription's database, but the catalog is shared.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

import psycopg

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.access.sql import CONNECT_TIMEOUT_S, Ask
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.replication.slots import Subscription
from failover_agent.errors import PostgresFailed
from primacy_base.common.database_names import CONNECTABLE

_UPDATE = "UPDATE pg_subscription SET {} WHERE oid IN ({})"
# A worker keeps the old setting for its current transaction. Unlike an error, termination does not trigger
# disable_on_error. That of a parallel worker would, in its leader, and a table's worker would copy again.
_RESTART = """
SELECT count(pg_terminate_backend(pid)) FROM pg_stat_subscription s
 WHERE subid IN ({}) AND relid IS NULL AND to_jsonb(s) ->> 'leader_pid' IS NULL
"""
LOADS_PGLOGICAL = "current_setting('shared_preload_libraries') ~ 'pglogical'"
_HAS_PGLOGICAL = "SELECT FROM pg_extension WHERE extname = 'pglogical'"
_DISABLE_PGLOGICAL = """
SELECT sub_name, pglogical.alter_subscription_disable(sub_name, true)
  FROM pglogical.subscription WHERE sub_enabled ORDER BY 1
"""
_PGLOGICAL_TIMEOUT_MS = 10_000


def await_standbys(ask: Ask, subscriptions: Iterable[Subscription]) -> None:
    oids = _oids(subscriptions)
    _commit(ask, _UPDATE.format("subsynccommit = 'on'", oids))
    ask(_RESTART.format(oids))


def disable(ask: Ask, subscriptions: Iterable[Subscription]) -> None:
    _commit(ask, _UPDATE.format("subenabled = false", _oids(subscriptions)))


def _oids(subscriptions: Iterable[Subscription]) -> str:
    return ", ".join(str(one.oid) for one in subscriptions)


def _commit(ask: Ask, statement: str) -> None:
    ask("SET LOCAL lock_timeout = '1s'")  # a user's ALTER SUBSCRIPTION may be uncommitted
    ask(statement)
    ask("COMMIT")


def disable_pglogical(plan: PostgresPlan) -> tuple[str, ...]:
    """See `ports.Postgres.disable_pglogical`."""
    try:
        with _connect(plan, "postgres") as connection:
            if connection.execute(f"SELECT {LOADS_PGLOGICAL}").fetchone() != (True,):
                return ()
            databases = [str(row[0]) for row in connection.execute(CONNECTABLE)]
        return tuple(name for database in databases for name in _disable_pglogical_in(plan, database))
    except psycopg.Error as error:
        raise PostgresFailed(
            f"disabling pglogical's subscriptions: {str(error).strip()}",
            hint="Check `journalctl -u primacy-postgresql`. The agent retries.",
        ) from error


def _disable_pglogical_in(plan: PostgresPlan, database: str) -> list[str]:
    with _connect(plan, database) as connection:
        if connection.execute(_HAS_PGLOGICAL).fetchone() is None:
            return []
        return [f"{row[0]} in {database}" for row in connection.execute(_DISABLE_PGLOGICAL)]


def _connect(plan: PostgresPlan, database: str) -> contextlib.closing[psycopg.Connection[tuple[object, ...]]]:
    more = {"statement_timeout": _PGLOGICAL_TIMEOUT_MS}
    return contextlib.closing(
        session.connect(
            plan,
            "failover-agent",
            database=database,
            connect_timeout_s=CONNECT_TIMEOUT_S,
            more=more,
            autocommit=True,
        )
    )
