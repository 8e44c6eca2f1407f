"""Shuts a primary down without a checkpoint, once nothing can write and its successor has all WAL.

The gate does not stop local clients. A smart shutdown does: it refuses new sessions, and goes no further
while ours is open.
"""

from __future__ import annotations

import contextlib
import signal

from psycopg.sql import quote

from failover_agent.adapters.linux.systemd import Unit
from failover_agent.adapters.postgres.access.sql import IS_NOT_THE_AGENT, Ask, LocalSql
from failover_agent.adapters.postgres.plan import REPLICATOR, PostgresPlan
from failover_agent.adapters.postgres.server import process
from failover_agent.core.replication.slots import slot_name
from failover_agent.errors import PostgresFailed
from primacy_base.common.wait import poll

SETTLE_S = 3.0  # for the sessions to end, and for the successor to flush the last WAL
POLL_S = 0.005
_SESSION_PIDS = "SELECT array_agg(pid) FROM pg_stat_activity"
_END_SESSIONS = f"""
SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
 WHERE datid IS NOT NULL AND usename IS DISTINCT FROM '{REPLICATOR}'
   AND {IS_NOT_THE_AGENT}
"""  # noqa: S608  # no external input
# The commit flushes all earlier WAL, including that of asynchronous commits.
_FLUSH = """
SELECT pg_logical_emit_message(true, 'primacy', '')
 WHERE pg_current_wal_insert_lsn() > pg_current_wal_flush_lsn()
"""
_HAS_ALL = f"""
SELECT bool_and(flush_lsn >= pg_current_wal_insert_lsn()) FROM pg_stat_replication
 WHERE usename = '{REPLICATOR}' AND application_name IN ({{}}, {{}})
"""  # noqa: S608  # no external input


def shut_down(plan: PostgresPlan, unit: Unit, sql: LocalSql, postmaster: int, successor: str) -> bool:
    """True if an immediate shutdown was requested. Otherwise a smart one may be under way."""

    has_all = _HAS_ALL.format(quote(slot_name(successor)), quote(successor))

    def steps(ask: Ask) -> bool:
        process.signals(postmaster, signal.SIGTERM)
        if not any(process.status(plan) == "stopping" for _ in poll(SETTLE_S, POLL_S)):
            return False
        # Sessions that were admitted a moment ago are not in pg_stat_activity yet.
        arriving = process.forked(unit, postmaster) - set((ask(_SESSION_PIDS) or [()])[0])
        for pid in arriving:
            process.signals(pid, signal.SIGTERM)
        for _ in poll(SETTLE_S, POLL_S):
            is_alone = arriving.isdisjoint(unit.processes()) and ask(_END_SESSIONS) == (0,)
            ask(_FLUSH)
            if is_alone and ask(has_all) == (True,):
                return process.signals(postmaster, signal.SIGQUIT)
        return False

    with contextlib.suppress(PostgresFailed, OSError):
        return sql.together("ending the sessions", steps, SETTLE_S)
    return False
