"""Measures this node's CPU utilization and client sessions."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from pathlib import Path
from typing import Any

import psycopg

from primacy.node.monitor.replicas.model import Load

# Primacy's own sessions use the Unix socket, or are walsenders.
SESSIONS = "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' AND client_port > 0"


class Meter:
    """Averages over the last `samples` calls of `measure`."""

    def __init__(
        self, connect: Callable[[], psycopg.Connection[Any]], samples: int, stat: Path = Path("/proc/stat")
    ) -> None:
        self._connect, self._stat = connect, stat
        self._connection: psycopg.Connection[Any] | None = None
        self._ticks = deque([self._read_ticks()], maxlen=samples + 1)
        self._sessions: deque[int] = deque(maxlen=samples)

    def measure(self, serves: bool) -> Load | None:
        """Return the load, or None if PostgreSQL does not answer."""
        self._ticks.append(self._read_ticks())
        try:
            self._sessions.append(self._count_sessions())
        except psycopg.Error:
            if self._connection:
                self._connection.close()
            return None
        (busy_before, before), (busy, total) = self._ticks[0], self._ticks[-1]
        cpu_percent = 100 * (busy - busy_before) / max(total - before, 1)
        return Load(serves, cpu_percent, sum(self._sessions) / len(self._sessions), self._sessions[-1])

    def _count_sessions(self) -> int:
        if self._connection is None or self._connection.closed:
            self._connection = self._connect()
        [(count,)] = self._connection.execute(SESSIONS).fetchall()
        self._connection.rollback()
        return int(count)

    def _read_ticks(self) -> tuple[int, int]:
        """Return the busy and the total time. Steal is busy: an instance without CPU credits is saturated."""
        ticks = [int(word) for word in self._stat.read_text().split()[1:9]]
        idle, iowait = ticks[3:5]
        return sum(ticks) - idle - iowait, sum(ticks)
