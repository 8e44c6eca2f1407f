"""Stops PostgreSQL (N3). Signals bypass the unit's own stop settings."""

from __future__ import annotations

import signal
from collections.abc import Iterable

from psycopg.sql import quote

from failover_agent.adapters.linux.systemd import Unit
from failover_agent.adapters.postgres.access.sql import LocalSql
from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.server import busy, long_work, process, quiesce
from failover_agent.errors import PostgresFailed
from primacy_base.common import progress
from primacy_base.common.wait import now, poll

KILL_TIMEOUT_S = 10.0
# Killed processes may still be freeing memory then. The loop waits this much longer, within its watchdog's
# limit, and its next round continues. A job waits for as long as that takes.
FREEING_S = 25.0
FREEING_STALL_S = 2.0
# After the shutdown checkpoint, PostgreSQL waits only for walsenders and the archiver, but forever if a
# standby is dead or the command hangs. A stalled logical consumer blocks even the checkpoint until its socket
# is destroyed, so a switchover disconnects clients before the stop.
DRAIN_S = 4.0
CONTROL_POLL_S = 0.25
IMMEDIATE_S = 1.0  # of an immediate shutdown, before the cgroup is killed
POLL_S = 0.005
ASK_S = 0.5
_SENDERS = "SELECT ARRAY(SELECT pid FROM pg_stat_replication WHERE application_name IN ({}))"


class Shutdown:
    def __init__(
        self,
        plan: PostgresPlan,
        unit: Unit,
        sql: LocalSql,
        postmaster: process.Postmaster,
        work: long_work.ServerWork,
    ) -> None:
        self._work = work
        self._plan = plan
        self._unit = unit
        self._sql = sql
        self._postmaster = postmaster.pid
        self._exiting: int | None = None  # a postmaster that `stop` did not wait for

    def stop(
        self, timeout_s: float, archives: bool = True, successor: str = "", while_advancing: bool = False
    ) -> None:
        """Try a fast shutdown, an immediate one, then a kill. See `ports.Postgres.stop`."""
        if not archives:
            for archiver in process.children(self._unit, "archiver"):
                process.signals(archiver, signal.SIGTERM)  # it exits instead of archiving the last segment
        pid = self._postmaster()
        signs = [long_work.checkpoint_sign(self._unit)] if while_advancing else []
        limit = progress.poll(*signs, stalled_s=timeout_s, every_s=0.0)
        with self._work.showing("shutdown"):
            has_ended = pid is not None and self._shuts_down(pid, limit, archives, successor)

        if has_ended and successor and self._unit.processes() == [pid]:
            self._exiting = pid
        elif self._unit.processes():
            self.kill()
        self._sql.forget()

    def await_exit(self) -> None:
        pid = self._exiting
        self._exiting = None
        if pid is not None and pid in self._unit.processes():
            process.wait_for_end(pid, KILL_TIMEOUT_S)
        if pid is not None and self._unit.processes():
            self.kill()

    def kill(
        self, timeout_s: float = KILL_TIMEOUT_S, may_linger: bool = False, freeing_s: float = FREEING_S
    ) -> None:
        """See `ports.Postgres.kill`."""
        if not (may_linger and any(self._kill_running() for _ in poll(IMMEDIATE_S, POLL_S))):
            try:
                self._unit.kill(timeout_s)
            except PostgresFailed:
                is_hurried = timeout_s < KILL_TIMEOUT_S
                if is_hurried or not self._frees_its_memory(freeing_s):
                    raise
                self._unit.kill(timeout_s)  # settles the unit's state
        self._sql.forget()

    def _frees_its_memory(self, within_s: float) -> bool:
        """True once the killed processes are gone, False if they hang. Raises PostgresFailed if late."""
        deadline = now() + within_s
        for _ in progress.poll(progress.Activity(self._unit.processes), stalled_s=FREEING_STALL_S):
            if not self._unit.processes():
                return True
            if now() >= deadline:
                raise PostgresFailed(
                    "PostgreSQL was killed, and the kernel is still freeing its memory",
                    hint="The agent keeps waiting. Huge pages make this much faster.",
                )
        return False

    def _kill_running(self) -> bool:
        """Kill the processes that have not begun to exit. True if there was none."""
        exiting = set(filter(process.is_exiting, self._unit.processes()))
        running = set(self._unit.processes()) - exiting  # listed again, because one may have forked first
        for pid in running:
            process.signals(pid, signal.SIGKILL)
        return not running

    def _shuts_down(self, pid: int, limit: Iterable[float], archives: bool, successor: str) -> bool:
        skips = successor and busy.may_skip_shutdown_checkpoint(self._plan, self._sql, archives)
        if not (skips and quiesce.shut_down(self._plan, self._unit, self._sql, pid, successor)):
            senders = self._senders_to((*self._plan.replicas, *(self._plan.partners if successor else ())))
            if not process.signals(pid, signal.SIGINT):
                return False
            for sender in senders:  # only now, when no replica can reconnect
                process.signals(sender, signal.SIGTERM)
            if self._ends_in_time(pid, limit, archives, bool(successor)):
                return True
            # Cleaner than a kill: the children exit, and shared memory is released.
            process.signals(pid, signal.SIGQUIT)
        return self._ends(pid, IMMEDIATE_S, bool(successor))

    def _senders_to(self, names: tuple[str, ...]) -> list[int]:
        """Return the walsenders of nodes that never count, which may lag or have lost power (S11, X5)."""
        if not names:
            return []
        statement = _SENDERS.format(", ".join(map(quote, names)))
        try:
            row = self._sql.together("walsenders", lambda ask: ask(statement), ASK_S, commits=False)
        except PostgresFailed:
            return []
        return list(row[0]) if row else []

    def _ends_in_time(self, pid: int, limit: Iterable[float], archives: bool, may_linger: bool) -> bool:
        """True if the server ends in time. Gives up if it is held up after the shutdown checkpoint."""
        written_at: float | None = None  # when the control file showed the shutdown
        for left in limit:
            if self._ends(pid, min(CONTROL_POLL_S, max(left, 0.0)), may_linger):
                return True
            if written_at is None and on_disk.is_shut_down(self._plan):
                written_at = now()
            if written_at is None:
                continue
            if now() - written_at >= DRAIN_S:
                return False
            if not archives and not process.children(self._unit, "walsender"):
                return False
        return False

    def _ends(self, pid: int, timeout_s: float, may_linger: bool) -> bool:
        """True if the postmaster exits or, with `may_linger`, has no children left.

        It then only frees shared memory, which takes a quarter of a second per GB without huge pages.
        """
        if not may_linger:
            return process.wait_for_end(pid, timeout_s)
        looking = poll(timeout_s, every_s=0.0)
        return any(process.wait_for_end(pid, POLL_S) or self._unit.processes() == [pid] for _ in looking)
