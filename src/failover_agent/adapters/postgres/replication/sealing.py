"""Seals a standby: stops replicating from the old primary, and reports the final position (F2).

Each step makes the previous one final. The kernel drops packets in flight. primary_conninfo is cleared, so no
new WAL receiver starts. The receiver is terminated by signal (SQL cannot do that) and flushes what it has.
Only then is the position read. Clearing the setting is not enough: with blocked replay, streaming continues
for seconds.
"""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator

from failover_agent.adapters.linux.block_peer import PeerBlock
from failover_agent.adapters.linux.systemd import Unit
from failover_agent.adapters.postgres.access.sql import Ask, LocalSql
from failover_agent.adapters.postgres.data_dir import local_wal
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.replication import receiver
from failover_agent.adapters.postgres.server import process, settings
from failover_agent.core.failover.seals import Position
from failover_agent.core.model import Unknown
from failover_agent.errors import PostgresFailed
from primacy_base.common.wait import poll

COMMAND_TIMEOUT_S = 2.0
RECEIVER_GONE_S = 2.0
SHOWN_S = 2.0
SEAL_TIMEOUT_S = RECEIVER_GONE_S + COMMAND_TIMEOUT_S
POLL_S = 0.01

_POSITION = """
SELECT pg_is_in_recovery() AS in_recovery, pg_last_wal_receive_lsn() - '0/0'::pg_lsn AS received,
       pg_last_wal_replay_lsn() - '0/0'::pg_lsn AS replayed,
       greatest(c.timeline_id, m.min_recovery_end_timeline) AS timeline
  FROM pg_control_checkpoint() c, pg_control_recovery() m
"""


class Sealing:
    def __init__(self, plan: PostgresPlan, unit: Unit, sql: LocalSql, postmaster: process.Postmaster) -> None:
        self._plan = plan
        self._unit = unit
        self._sql = sql
        self._postmaster = postmaster
        self._kernel = PeerBlock((plan.port, plan.replication_port))
        self.block_peer = ""  # the blocked member, if any
        self._lock = threading.Lock()  # prevents a seal between checking it and writing the upstream

    def keep_blocked(self, name: str) -> None:
        """Block `name` in the kernel. Idempotent. Raises PostgresFailed."""
        address = self._address(name)
        was_blocked = self.block_peer == name
        self.block_peer = name
        if not was_blocked or not self._kernel.stands(address):  # the first block replaces any existing table
            self._kernel.block(address)

    def unblock_peer(self) -> None:
        self._kernel.unblock()
        self.block_peer = ""

    def _address(self, name: str) -> str:
        address = self._plan.members.get(name)
        if address is None:
            raise PostgresFailed(
                f"{name!r} is not among the members {', '.join(sorted(self._plan.members))}",
                hint="Run `primacy apply` on the controller, so that every node knows every other.",
            )
        return address

    @contextlib.contextmanager
    def unless_blocked(self, upstream: str) -> Iterator[None]:
        """Hold off seals while `upstream` is written. Raises PostgresFailed if already sealed against it."""
        with self._lock:
            self.refuse_if_cut(upstream)
            yield

    def refuse_if_cut(self, upstream: str) -> None:
        if upstream and upstream == self.block_peer:
            raise PostgresFailed(
                f"this node is sealed against {upstream} and does not follow it",
                hint="Nothing to do: the seal ends when a new primary takes over.",
            )

    def seal(self, name: str, timeline: int) -> Position:
        """See `ports.Postgres.block_peer`."""
        with self._lock:
            self.keep_blocked(name)
            settings.write_agent_config(self._plan, "")
        self._postmaster.reload()
        for left in poll(SHOWN_S, POLL_S):
            # Use a new connection each time; the one that shows the empty setting also reads the position.
            emptied, row = self._sql.together("seal", self._end_where_emptied, SEAL_TIMEOUT_S)
            if emptied:
                return self._position(timeline, row)
            if left <= 0:
                break
        raise PostgresFailed(
            "primary_conninfo is still set after the agent cleared it",
            hint="ALTER SYSTEM or the command line overrides the agent's file: remove that setting.",
        )

    def _end_where_emptied(self, ask: Ask) -> tuple[bool, tuple[object, ...] | None]:
        """Stop the receiver and read the position. False if this connection predates the reload."""
        if ask("SELECT current_setting('primary_conninfo')") != ("",):
            return False, None
        self._end_receiver()
        return True, ask(_POSITION)

    def _end_receiver(self) -> None:
        """Terminate all WAL receivers, including one that has just started and cannot connect."""
        for left in poll(RECEIVER_GONE_S, POLL_S):
            receivers = receiver.receivers(self._unit)
            if not receivers:
                return
            for pid in receivers:
                receiver.terminate(pid)
                process.wait_for_end(pid, max(left, POLL_S))
            if left <= 0:
                break
        raise PostgresFailed(
            f"the WAL receiver {receiver.receivers(self._unit)} does not exit",
            hint="The disk is probably hung: check `journalctl -k`. Do not rely on this node.",
        )

    def _position(self, timeline: int, row: tuple[object, ...] | None) -> Position:
        if row is None or not row[0]:
            raise PostgresFailed("only a standby can be sealed", hint="This server is not a standby.")
        received = int(str(row[1] or 0))
        replayed = int(str(row[2] or 0))
        timeline = max(timeline, int(str(row[3] or 0)))
        if row[1] is None:
            timeline = max(timeline, self._line_replayed_to_its_end(replayed))
        return Position(timeline, max(received, replayed))

    def _line_replayed_to_its_end(self, replayed: int) -> int:
        """Return the timeline of the local WAL, which the control file may not know yet.

        Nothing was received since startup, so the WAL on disk counts, and all of it must have been replayed.
        """
        end = local_wal.line_end(self._plan)
        if isinstance(end, Unknown):
            raise PostgresFailed(
                f"cannot find the end of the local WAL: {end.why}", hint="Nothing to do: the agent retries."
            )
        if replayed < end.lsn:
            raise PostgresFailed(
                f"local WAL is replayed up to {replayed} and ends at {end.lsn}",
                hint="Nothing to do: the agent retries.",
            )
        return end.timeline
