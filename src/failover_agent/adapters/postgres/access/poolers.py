"""Telling poolers that this primary is about to leave, so that their clients wait instead of being cut off.

Beside each PgBouncer that can be paused a watch listens (`failover_agent.pool_watch`). Nothing depends on it:
who does not listen, or holds a transaction for too long, is cut off as without it.
"""

from __future__ import annotations

import time

from failover_agent.adapters.postgres.access.sql import Ask, LocalSql
from failover_agent.adapters.postgres.plan import REPLICATOR, REWINDER

CHANNEL, WATCH = "primacy_handover", "primacy_pool_watch"  # as in pool_watch/login.py
TIMEOUT_S = 1.0  # of all statements, beside the time that transactions get
LOOK_EVERY_S = 0.005
# A pooler has stopped by then. Who is idle still is another client of its host, and has nothing to lose.
HEARD_S = 0.1

# Each watch asks who this session is (`pool_watch/login.py`).
_UNHEARD = f"""
SELECT count(*) FROM pg_stat_activity
 WHERE usename = '{WATCH}' AND query NOT LIKE '%pid = ' || pg_backend_pid() || ' %'
"""  # noqa: S608
_WATCHES = f"SELECT count(*) FROM pg_stat_activity WHERE usename = '{WATCH}'"  # noqa: S608  # names of ours
# Standbys come from the same hosts, and stay.
_SESSIONS = f"""
SELECT count(*) AS every, count(*) FILTER (WHERE state <> 'idle') AS busy FROM pg_stat_activity
 WHERE backend_type = 'client backend' AND usename NOT IN ('{WATCH}', '{REPLICATOR}', '{REWINDER}')
   AND client_addr IN (SELECT client_addr FROM pg_stat_activity WHERE usename = '{WATCH}')
"""  # noqa: S608


def pause(sql: LocalSql, limit_s: float) -> int | None:
    """See `ports.Postgres.pause_poolers`."""

    def steps(ask: Ask) -> int | None:
        if ask(_WATCHES) == (0,):
            return None
        ask(f"NOTIFY {CHANNEL}")
        began = time.monotonic()
        while True:
            every, busy = ask(_SESSIONS) or (0, 0)
            waited = time.monotonic() - began
            left = int(busy if waited > HEARD_S else every + (ask(_UNHEARD) or (0,))[0])
            if not left or waited >= limit_s:
                return left
            time.sleep(LOOK_EVERY_S)  # PostgreSQL tells nobody that a session has ended

    return sql.together("pausing poolers", steps, limit_s + TIMEOUT_S)
