"""Observes PostgreSQL within a time limit, through its process, its control file or SQL.

Invariant: a server that is running but not responding is `Unknown`, never "stopped" or "standby".
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any

import psycopg

from failover_agent.adapters.bounded import CallTimedOut
from failover_agent.adapters.postgres.access.sql import LocalSql, NotYet
from failover_agent.adapters.postgres.data_dir import local_wal, on_disk
from failover_agent.adapters.postgres.data_dir.interrupted import is_half_rewound
from failover_agent.adapters.postgres.data_dir.seen_timeline import SeenTimeline
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.replication.receiver import ReceiverSilence
from failover_agent.adapters.postgres.replication.standby_names import node_of
from failover_agent.adapters.postgres.server import hot_standby_settings, process, settings
from failover_agent.core.model import Damaged, Fork, Server, ServerState, Unknown
from failover_agent.errors import (
    AgentError,
    DataDirectoryDamaged,
    DataDirectoryRefused,
    HalfClonedDirectory,
    from_fields,
)
from failover_agent.ports import Clock

QUERY_TIMEOUT_S = 0.8
# Reuse the last observation for this long without a response: load alone must not look like a failure.
STALE_AFTER_S = 1.0


class ServerObserver:
    def __init__(
        self, plan: PostgresPlan, sql: LocalSql, postmaster: process.Postmaster, clock: Clock
    ) -> None:
        self._plan = plan
        self._postmaster = postmaster
        self._sql = sql
        self._clock = clock
        self._last: Server | None = None
        self._last_at = 0.0
        self._flushed = on_disk.Flushed()
        self._since = ""
        self._timeline = 0
        self._local = ("", on_disk.Flushed())  # the server's start time, and the end of its local WAL
        self._stuck_at_boundary = (0, "")  # a replay position, and the start time of the first server there
        self._silence = ReceiverSilence()
        self.seen_timeline = SeenTimeline(plan)
        self._histories: dict[int, tuple[Fork, ...]] = {}

    def observe(self, *, fresh: bool = False) -> Server | Unknown:
        """Return the server's state. With `fresh`, never fall back to the last observation."""
        if fresh:
            self.forget()
        if self._postmaster.pid() is None:
            self._sql.forget()
            self._last = None
            return self._at_rest()
        try:
            row = self._sql.observe(QUERY_TIMEOUT_S)
        except CallTimedOut:
            return self._silent("does not answer")
        except psycopg.Error as error:
            if self._postmaster.pid() is None:
                return self._at_rest()
            return self._silent(str(error).strip().splitlines()[0])
        if isinstance(row, NotYet):
            self._last = None
            return self._on_disk(ServerState.STARTING)
        self._last = self._running(row)
        self._last_at = self._clock.now()
        return self._last

    def forget(self) -> None:
        """Discard the last observation, after a request to change PostgreSQL's role."""
        self._last = None

    def flushed(self) -> on_disk.Flushed:
        """Return the flush position that the local primary last reported."""
        return self._flushed

    def _silent(self, why: str) -> Server | Unknown:
        if self._last is not None and self._clock.now() - self._last_at < STALE_AFTER_S:
            return replace(self._last, stale=True)
        if self._last is None:
            return Unknown(f"PostgreSQL runs and {why}")
        return Unknown(
            f"PostgreSQL runs and {why}; it last answered {self._clock.now() - self._last_at:.1f} s ago"
        )

    def _at_rest(self) -> Server | Unknown:
        try:
            there = (self._plan.data_dir / "PG_VERSION").exists()
        except OSError as error:
            return Unknown(f"{self._plan.data_dir} cannot be accessed: {error}")
        if there:
            return self._on_disk(ServerState.STOPPED)
        if not self._plan.data_dir.parent.is_dir():
            # An unmounted volume is not an empty one.
            return Unknown(f"{self._plan.data_dir.parent} does not exist; is the data volume mounted?")
        return Server(ServerState.ABSENT)

    def _on_disk(self, state: ServerState) -> Server | Unknown:
        self._histories = {}  # a clone may bring another timeline of the same number
        try:
            control = on_disk.read_control(self._plan)
            signal = self._plan.standby_signal.exists()
            upstream = ""
            if state is ServerState.STARTING:
                upstream = self._upstream(settings.written_upstream(self._plan))
        except (DataDirectoryRefused, OSError) as error:
            if state is ServerState.STOPPED and is_half_rewound(self._plan):
                return Server(state, standby_signal=True)  # the control file is restored last
            damaged = isinstance(error, DataDirectoryDamaged | HalfClonedDirectory)
            kind = Damaged if damaged and state is ServerState.STOPPED else Unknown
            return kind(str(error), cause=_plain(error))
        return Server(
            state,
            system_identifier=control.system_identifier,
            timeline=control.timeline,
            upstream=upstream,
            clean=state is ServerState.STOPPED and control.clean,
            history=on_disk.read_history(self._plan.wal_dir, control.timeline),
            standby_signal=signal,
            whole_from=control.recovery_end,
        )

    def _running(self, row: Any) -> Server:  # a row of sql.STATE_QUERY
        if row.walfile:
            timeline = int(row.walfile[:8], 16)
        else:
            timeline = max(row.checkpoint_timeline, row.recovery_timeline or 0, row.received_timeline)
            # The control file lags behind replay, and the receiver's status ends with the receiver. A
            # timeline once seen under this postmaster still holds, because it never decreases.
            if row.since == self._since:
                timeline = max(timeline, self._timeline)
            timeline = self._as_seen_before(row, timeline)
            if row.receiver != "streaming" and row.replayed == row.received:
                # Past a fork, the old number would look like divergence, and cause a rewind.
                timeline = local_wal.replayed_timeline(self._plan.wal_dir, timeline, int(row.replayed or 0))
        self._since = row.since
        self._timeline = timeline
        received = int(row.received or 0)
        local = self._local_end(row)
        if local.lsn > received:  # not all of it is replayed yet
            received = local.lsn
            timeline = max(timeline, local.timeline)
        if not row.in_recovery:
            self._flushed = on_disk.Flushed(timeline, int(row.received or 0))
        hung_s = self._silence.hung_s(row.last_message, row.receiver_timeout_s, self._clock.now())
        return Server(
            ServerState.STANDBY if row.in_recovery else ServerState.PRIMARY,
            system_identifier=row.system_identifier,
            timeline=timeline,
            received_lsn=received,
            replayed_lsn=int(row.replayed or 0),
            streaming=row.receiver == "streaming" and not hung_s,
            upstream=self._upstream(row.conninfo) if row.in_recovery else "",
            slot=row.slot if row.in_recovery else "",
            history=self._history(timeline),
            replicas=() if row.in_recovery else tuple(node_of(self._plan, name) for name in row.replicas),
            held=hot_standby_settings.held(self._plan, row.held),
            replay_waits=row.replay_waits,
            replay_blocked=row.replay_blocked,
            receiver_hung_s=hung_s,
            wal_unreadable=self._is_wal_unreadable(row),
            index_mark=row.index_mark,
        )

    def _is_wal_unreadable(self, row: Any) -> bool:
        """True if replay waits although more WAL was received, and a restart may help.

        Until a receiver has written, its position is the start of the segment that it asks for. That looks
        like WAL received up to there, but comes back after each restart. So one restart is worth trying.
        """
        if not row.wal_unreadable or row.received % row.segment_bytes:
            return bool(row.wal_unreadable)

        if self._stuck_at_boundary[0] != row.replayed:
            self._stuck_at_boundary = (row.replayed, row.since)
        return bool(self._stuck_at_boundary[1] == row.since)

    def _local_end(self, row: Any) -> on_disk.Flushed:
        """Return the end of the local WAL of a standby that has received nothing since startup. Read once.

        PostgreSQL reports only the replay position, by which the node with the most WAL left to replay would
        seem to have the least.
        """
        if not row.received_nothing:
            return on_disk.Flushed()
        if self._local[0] != row.since:
            end = local_wal.line_end(self._plan)
            if isinstance(end, Unknown):
                return on_disk.Flushed()
            self._local = (row.since, end)
        return self._local[1]

    def _as_seen_before(self, row: Any, timeline: int) -> int:
        """Return the timeline recorded before a restart, if the local WAL extends beyond its start."""
        if row.receiver == "streaming" and row.received_timeline == timeline:
            self.seen_timeline.save(row.system_identifier, timeline)
        seen = self.seen_timeline.of(row.system_identifier)
        if seen <= timeline:
            return timeline
        history = self._history(seen)
        return seen if history and int(row.received or 0) >= history[-1].lsn else timeline

    def _upstream(self, conninfo: str) -> str:
        found = re.search(r"\bhost=(\S+)", conninfo)
        return self._plan.member_at(found.group(1)) if found else ""

    def _history(self, timeline: int) -> tuple[Fork, ...]:
        """Return a timeline's history, cached once found while the server runs. Timeline 1 has none."""
        cached = self._histories.get(timeline)
        if cached or timeline <= 1:
            return cached or ()
        history = on_disk.read_history(self._plan.wal_dir, timeline)
        if history:
            self._histories = {timeline: history}
        return history


def _plain(error: Exception) -> AgentError | None:
    """Copy the error without its traceback."""
    return from_fields(error.fields()) if isinstance(error, AgentError) else None
