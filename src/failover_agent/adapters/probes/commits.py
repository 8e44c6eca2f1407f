"""Reads the number of committed transactions, without a timeout (N4).

The decision round's status query times out after a second, and a loaded server may miss every one while its
clients still commit. This reader keeps its session open, so it also works when no new one is accepted.
"""

from __future__ import annotations

import contextlib
import threading

import psycopg

from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.plan import PostgresPlan

EVERY_S = 2.0  # only many seconds without a commit matter
# PostgreSQL counts a transaction once it has touched a table; a client that only runs SELECT 1 shows up
# through its session. The agent's own queries are rolled back and not counted (sql.LocalSql).
_COUNT = "SELECT coalesce(sum(xact_commit), 0)::bigint FROM pg_stat_database"


class CommitReader:
    """Reads on its own thread while enabled, so a hung query blocks nothing else."""

    def __init__(self, plan: PostgresPlan) -> None:
        self._plan = plan
        self._wanted = threading.Event()
        self.commits: int | None = None

    def start(self) -> None:
        threading.Thread(target=self._read_for_ever, name="commit-reader", daemon=True).start()

    def want(self, wanted: bool) -> None:
        if wanted:
            self._wanted.set()
        else:
            self._wanted.clear()
            self.commits = None

    def _read_for_ever(self) -> None:
        pause = threading.Event()
        while True:
            self._wanted.wait()
            with (
                contextlib.suppress(psycopg.Error),
                contextlib.closing(session.connect(self._plan, "failover-probe")) as connection,
            ):
                while self._wanted.is_set():
                    row = connection.execute(_COUNT).fetchone()
                    connection.rollback()
                    if row is not None and self._wanted.is_set():
                        self.commits = int(row[0])
                    pause.wait(EVERY_S)
            pause.wait(EVERY_S)
