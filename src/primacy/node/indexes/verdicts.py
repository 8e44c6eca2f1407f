"""Keeps this node's findings about its indexes, so that the check behind the gate repeats little of it."""

from __future__ import annotations

import threading
from dataclasses import dataclass, field

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.errors import PostgresFailed
from primacy.node import databases
from primacy.node.indexes.suspects import Index
from primacy_base.common import records

FILE = "index-verdicts.json"
_LSN = """
SELECT (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END
        - '0/0')::int8
"""


@dataclass(frozen=True, slots=True)
class Verdict:
    is_right: bool
    lsn: int  # of the server, before the index was read


@dataclass(frozen=True, slots=True)
class _Record:
    server_started_at: str = ""  # a rewind, a restore and another library all need a restart
    by_build: dict[str, Verdict] = field(default_factory=dict)


def current_lsn(connection: databases.Connection) -> int:
    return int(connection.execute(_LSN).fetchall()[0][0])


class Verdicts:
    """Any thread may use it. Its methods raise PostgresFailed."""

    def __init__(self, plan: PostgresPlan) -> None:
        self._path = plan.state_dir / FILE
        self._lock = threading.Lock()
        started_at = databases.value(plan, "SELECT pg_postmaster_start_time()::text")
        found = records.load_or_default(_Record, self._path)
        self._record = found if found.server_started_at == started_at else _Record(started_at)

    def of(self, index: Index) -> Verdict | None:
        return self._record.by_build.get(index.build)

    def add(self, build: str, verdict: Verdict) -> None:
        with self._lock:
            self._record.by_build[build] = verdict

    def save(self) -> None:
        try:
            with self._lock:
                records.save(self._path, self._record)
        except OSError as error:
            raise PostgresFailed(
                f"{self._path} cannot be written: {error}", hint="Check the disk."
            ) from error
