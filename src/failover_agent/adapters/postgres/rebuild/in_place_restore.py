"""Runs the restore executor on this node's own data directory and PostgreSQL unit (B1).

While files are copied, the marker of `interrupted` keeps the directory from starting. Recovery pauses at the
planned record, and only the agent's promotion ends it. A delayed standby needs no files.
"""

from __future__ import annotations

import contextlib
import time
from typing import Any

from failover_agent.adapters.postgres.access.sql import Ask, LocalSql
from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.adapters.postgres.data_dir.interrupted import forget_rewind, is_half_rewound, mark_rewind
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.rebuild.executor import Executor
from failover_agent.adapters.postgres.server import settings
from failover_agent.adapters.postgres.server.control import ServerControl
from failover_agent.core.backup.restoring import Restoring
from failover_agent.core.replication import lsn
from failover_agent.core.replication.delayed_standby import Replayed
from failover_agent.errors import PostgresFailed, RestoreFailed
from failover_agent.ports import Progress
from primacy_base.common import files
from primacy_base.common.wait import wait_until

ASK_S = 5.0
POLL_S = 0.5
APART_S = 0.02  # between the time that is reported and the commit after it
_REPLAYED = """
SELECT extract(epoch FROM greatest(pg_last_xact_replay_timestamp(), c.checkpoint_time))::float8 AS until,
       coalesce(pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn(), 0)::bigint AS left_bytes,
       coalesce(pg_last_wal_receive_lsn() - '0/0'::pg_lsn, 0)::bigint AS received,
       coalesce(w.received_tli, 0) AS timeline, s.setting::bigint AS segment_bytes,
       (pg_last_wal_replay_lsn() - '0/0'::pg_lsn)::bigint AS replayed
  FROM pg_control_checkpoint() c JOIN pg_settings s ON s.name = 'wal_segment_size'
  LEFT JOIN pg_stat_wal_receiver w ON w.status = 'streaming'
"""
_SETTLED = (
    "SELECT coalesce(last_archived_wal, '') >= '{}' AND last_archived_wal ~ '^[0-9A-F]{{24}}$'"
    " FROM pg_stat_archiver"
)


class LocalRestore:
    """Implements `ports.InPlaceRestore`."""

    def __init__(self, plan: PostgresPlan, sql: LocalSql, control: ServerControl) -> None:
        self._plan = plan
        self._sql = sql
        self._control = control

    def archive_all(self, timeout_s: float) -> tuple[str, int]:
        """Archive all WAL. A commit follows the returned time, which makes that time a valid target."""

        def steps(ask: Ask) -> tuple[str, int]:
            time.sleep(APART_S)  # the time is rounded down, and must include every commit so far
            clock = ask('SELECT to_char(clock_timestamp(), \'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"\')')
            time.sleep(APART_S)
            end = ask("SELECT pg_current_wal_insert_lsn()::text, pg_current_xact_id()")
            last = ask("SELECT pg_walfile_name(pg_current_wal_insert_lsn())")
            ask("SELECT pg_switch_wal()")
            assert clock is not None, "the query returns one row"
            assert end is not None, "the query returns one row"
            assert last is not None, "the query returns one row"
            if not wait_until(lambda: ask(_SETTLED.format(last[0])) == (True,), timeout_s, POLL_S):
                raise PostgresFailed(
                    f"{last[0]} did not reach the archive within {timeout_s:g} s",
                    hint="Nothing was changed. `primacy backup status` shows if S3 is reachable.",
                )
            return str(clock[0]), lsn.parse(end[0])

        return self._sql.together("the last WAL", steps, timeout_s + ASK_S)

    def restore(self, request: Restoring, named: int, progress: Progress) -> None:
        executor = self._executor(request)
        try:
            if request.backup:
                self._restore_files(executor, progress)
            executor.fetch_histories(max(named, request.highest_timeline))
        except OSError as error:
            raise PostgresFailed(f"restore: {error}", hint="Check the data volume.") from error
        if request.backup:
            settings.put_standby_signal(self._plan)
            forget_rewind(self._plan)

    def _restore_files(self, executor: Executor, progress: Progress) -> None:
        """Restore the backup's files, but keep the ALTER SYSTEM settings, which are not in the WAL."""
        plan = self._plan
        own = plan.data_dir / "postgresql.auto.conf"
        saved = plan.state_dir / "postgresql.auto.conf"
        if not is_half_rewound(plan):
            saved.write_bytes(own.read_bytes() if own.exists() else b"")
            files.sync_file(saved)
        mark_rewind(plan, f"backup {executor.request.backup}", "")
        executor.restore_files(lambda text: progress(f"restore {text}"))
        if saved.exists():
            own.write_bytes(saved.read_bytes())
            files.sync_file(own)

    def replay(self, request: Restoring, progress: Progress) -> None:
        """Replay the WAL. A restart to raise max_connections or a similar setting is not a failed attempt."""
        while True:
            needed = on_disk.read_control(self._plan).required
            try:
                return self._replay(request, progress)
            except PostgresFailed:
                if on_disk.read_control(self._plan).required == needed:
                    raise

    def _replay(self, request: Restoring, progress: Progress) -> None:
        executor = self._executor(request)
        control = self._control

        def ask(statement: str) -> tuple[Any, ...] | None:
            return self._sql.do(statement, ASK_S)

        try:
            control.start_recovery(executor.recovery_settings())
        except PostgresFailed:
            if not control.is_running():  # otherwise it has not reached a consistent state yet
                raise
        try:
            position = executor.await_recovery(
                ask, control.is_running, lambda text: progress(f"restore: {text}")
            )
            if not position.in_recovery:
                raise RestoreFailed(
                    f"PostgreSQL ended its recovery at {position} before it could be verified. It cannot"
                    " pause while a transaction with over 64 subtransactions is open since the backup:"
                    " choose a target after that transaction, or restore into a new cluster",
                    hint=RestoreFailed.remedy,
                )
            executor.verify(ask, position)
        except PostgresFailed:
            with contextlib.suppress(PostgresFailed):
                control.shutdown.stop(ASK_S)  # the next start raises a setting that the WAL needs higher
            raise

    def replayed(self) -> Replayed:
        row = self._sql.do(_REPLAYED, ASK_S)
        assert row is not None, "the query returns one row"
        until, left, received, timeline, segment_bytes, replayed = row
        whole_before = on_disk.segment_name(timeline, received, segment_bytes) if timeline else ""
        return Replayed(float(until), max(0, int(left)), whole_before, replayed)

    def _executor(self, request: Restoring) -> Executor:
        plan = self._plan
        return Executor(request, plan.data_dir, plan.user, plan.socket_dir / ".pgbackrest")
