"""Ends a session as soon as a client waits for it. PostgreSQL does that only for autovacuum's own."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator

import psycopg

from primacy.node.databases import Connection
from primacy.node.upgrade.each_table import GaveWay
from primacy.node.verify import stall
from primacy_base.common import wait

APPLICATION = "failover-housekeeping"
EVERY_S = 0.25
# Statements that drop, rename or copy a database wait for its sessions to leave while they hold its lock.
_IS_AWAITED = """
SELECT EXISTS (
    SELECT FROM pg_locks
     WHERE CASE WHEN granted
           THEN classid = 'pg_database'::regclass AND mode IN ('ShareLock', 'AccessExclusiveLock')
                AND objid = (SELECT datid FROM pg_stat_get_activity(%(backend)s))
           WHEN locktype IN ('relation', 'virtualxid', 'object')
           THEN %(backend)s = ANY (pg_blocking_pids(pid))
           END)
"""


class Lookout:
    """Watches other sessions from `connection`."""

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self._next_look_at = 0.0  # kept from one table to the next, so that a series of small ones is watched

    @contextlib.contextmanager
    def giving_way(self, session: Connection) -> Iterator[None]:
        """Watch `session` during the block. Raises GaveWay after ending it."""
        backend = session.info.backend_pid
        has_ended = threading.Event()
        is_awaited = threading.Event()

        def watch() -> None:
            while not has_ended.wait(max(0.0, self._next_look_at - wait.now())):
                if self._is_awaited(backend):
                    is_awaited.set()
                    stall.terminate(session, backend)
                    return

        thread = threading.Thread(target=watch, name="lookout", daemon=True)
        thread.start()
        try:
            yield
        finally:
            has_ended.set()
            thread.join()
            if is_awaited.is_set():
                self.require_session()
                raise GaveWay("a client waited for it")

    def require_session(self) -> None:
        """Raises psycopg.Error if the server has ended the lookout's session, as before a switchover."""
        self.connection.execute("SELECT")

    def _is_awaited(self, backend: int) -> bool:
        """True also if that cannot be told: no work continues unwatched."""
        try:
            return self.connection.execute(_IS_AWAITED, {"backend": backend}).fetchone() == (True,)
        except psycopg.Error:
            return True
        finally:
            self._next_look_at = wait.now() + EVERY_S
