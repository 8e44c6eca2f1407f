"""Repair the primary's database roles and diagnose standbys that cannot stream, in the background."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable

from failover_agent.core.facts.node import i_am_the_standby_leader, i_stream
from failover_agent.core.facts.peers import serving_holder
from failover_agent.core.model import ServerState
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError
from failover_agent.journal import Journal
from failover_agent.ports import Clock, Postgres
from primacy_base.common.threads import Workers

EVERY_S = 10.0
APART_S = 3.0  # a standby that changes its upstream connects within this time
ROLES = "maintaining the cluster's database roles"
UPSTREAM = "following the primary"


class RoleMaintenance:
    """The loop calls `round`, which starts each pass on a worker. `_passing` is held until the pass ends."""

    def __init__(self, postgres: Postgres, clock: Clock, workers: Workers, journal: Journal) -> None:
        self._postgres = postgres
        self._clock = clock
        self._workers = workers
        self._journal = journal
        self._passing = threading.Lock()
        self._passed_at = float("-inf")
        self._apart_at = float("-inf")  # when it was last seen not to stream
        self._well_at = float("-inf")  # when it was last seen to have streamed for EVERY_S

    def round(self, seen: Snapshot) -> None:
        """Start a pass if one is due."""
        now = self._clock.now()
        upstream = ""
        if i_am_the_standby_leader(seen) and any(report.rejoins for report in seen.fresh()):
            self._start(now, self._make_restartpoint)

        if seen.held_lease is None or i_am_the_standby_leader(seen):
            holder = serving_holder(seen)
            upstream = holder.name if holder else ""
            if not upstream or self._follows(seen, now):
                return
        else:
            self._journal.resolved(UPSTREAM)  # the holder follows nobody, however long its promotion takes
            if seen.state() is not ServerState.PRIMARY:
                return
        self._start(now, lambda: self._pass(upstream))

    def _start(self, now: float, work: Callable[[], None]) -> None:
        if now - self._passed_at < EVERY_S:
            return
        if self._passing.acquire(blocking=False):
            self._passed_at = now
            self._workers.start("upkeep", work)

    def _make_restartpoint(self) -> None:
        """Update a standby leader's control file, from which pg_rewind takes its timeline."""
        try:
            with contextlib.suppress(AgentError):  # the rewind waits for PostgreSQL's own restartpoint
                self._postgres.checkpoint()
        finally:
            self._passing.release()

    def _follows(self, seen: Snapshot, now: float) -> bool:
        """True if the standby streams, or did until just now. A crash loop also streams briefly."""
        streams = i_stream(seen)
        if not streams:
            self._apart_at = now
        if now - self._apart_at >= EVERY_S:
            self._well_at = now
            self._journal.resolved(UPSTREAM)
        return streams or now - self._well_at < APART_S

    def _pass(self, upstream: str) -> None:
        where = UPSTREAM if upstream else ROLES
        try:
            if upstream:
                self._postgres.verify_upstream(upstream)
            elif mended := self._postgres.repair_roles():
                self._journal.event("roles-mended", changes="; ".join(mended))
            self._journal.resolved(where)
        except AgentError as error:
            self._journal.problem(where, error)
        finally:
            self._passing.release()
