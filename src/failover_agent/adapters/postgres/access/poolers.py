"""Notifies poolers before a switchover, so that their clients wait instead of being disconnected.

A watcher (`primacy_base.hosts.pool_watch`) listens next to each PgBouncer that can be paused. This is best
effort: without a watcher, or with a transaction that runs too long, clients are disconnected as usual.
A primary that gives its clients to another generation keeps running, so it also terminates their backends.
"""

from __future__ import annotations

import time

from failover_agent.adapters.postgres.access.sql import Ask, LocalSql
from failover_agent.adapters.postgres.plan import MIGRATOR, REPLICATOR, REWINDER
from failover_agent.errors import PostgresFailed
from primacy_base.common.wait import poll

# Both as in pool_watch/login.py.
CHANNEL = "primacy_handover"
WATCH = "primacy_pool_watch"
TIMEOUT_S = 1.0  # for all statements, in addition to the time allowed for transactions
POLL_S = 0.005
# By then a pooler has paused. A remaining idle session is another client on its host, with nothing to lose.
NOTIFY_S = 0.1

# Each watcher queries the notifying session by its PID (`pool_watch/login.py`), which must exist until then.
_UNHEARD = f"""
SELECT array(SELECT pid FROM pg_stat_activity WHERE usename = '{WATCH}'
                AND NOT (state = 'idle' AND query LIKE '%pid = ' || pg_backend_pid() || ' %'))
"""  # noqa: S608
_OURS = f"'{REPLICATOR}', '{REWINDER}', '{MIGRATOR}'"
_END_CLIENTS = f"""
SELECT string_agg(concat(pid, ' of ', usename), ', ') FILTER (WHERE pg_terminate_backend(pid))
  FROM pg_stat_activity
 WHERE client_addr IS NOT NULL AND datid IS NOT NULL AND coalesce(usename, '') NOT IN ({_OURS})
"""  # noqa: S608
# Standbys connect from the same hosts, and stay connected.
_SESSIONS = f"""
SELECT count(*) AS every, count(*) FILTER (WHERE state <> 'idle') AS busy FROM pg_stat_activity
 WHERE backend_type = 'client backend' AND usename NOT IN ('{WATCH}', {_OURS})
   AND client_addr IN (SELECT client_addr FROM pg_stat_activity WHERE usename = '{WATCH}')
"""  # noqa: S608


def pause(sql: LocalSql, limit_s: float, hold_s: float = 0.0) -> int | None:
    """See `ports.Postgres.pause_poolers`."""

    def steps(ask: Ask) -> int | None:
        if not (unheard := _unheard(ask)):
            return None
        ask(f"NOTIFY {CHANNEL}, '{hold_s:.0f}'" if hold_s else f"NOTIFY {CHANNEL}")
        began = time.monotonic()
        for _ in poll(limit_s, POLL_S):  # PostgreSQL sends no notification when a session ends
            every, busy = ask(_SESSIONS) or (0, 0)
            waited = time.monotonic() - began
            # A switchover is short, and does not wait for a slow watcher. A long hold is worth the wait.
            unheard = unheard & _unheard(ask) if unheard and (hold_s or waited <= NOTIFY_S) else set()
            left = int(busy if waited > NOTIFY_S else every) + len(unheard)
            if not left or waited >= limit_s:
                break
        return left

    return sql.together("pausing poolers", steps, limit_s + TIMEOUT_S)


def end_clients(sql: LocalSql, limit_s: float) -> None:
    """See `ports.Postgres.end_client_sessions`."""

    def steps(ask: Ask) -> object:
        for _ in poll(limit_s, POLL_S):
            if not (left := (ask(_END_CLIENTS) or (None,))[0]):
                break
        return left

    if left := sql.together("terminating the clients' sessions", steps, limit_s + TIMEOUT_S):
        raise PostgresFailed(
            f"backends have not exited {limit_s:g} s after they were terminated: {left}",
            hint="The clients are served again. Find these processes in pg_stat_activity, and retry once"
            " they have exited.",
        )


def _unheard(ask: Ask) -> set[int]:
    return set((ask(_UNHEARD) or ((),))[0])
