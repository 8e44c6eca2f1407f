"""Follows the source's primary through its restart as a standby.

These waits only say when to check the fence (X10), and prove nothing. Each uses one session at a time, which
spares a server that the clients are waiting for.
"""

from __future__ import annotations

import contextlib
import select
import time

from failover_agent.adapters.bounded import CallTimedOut, TimeoutPool
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.physical.move import Move
from primacy_base.common.wait import poll, wait_until

SESSION_S = 0.5  # an idle session lasts no longer, because a smart shutdown waits for it
ASK_S = 0.02
# A standby has a receive position as soon as it has read its own WAL, and asks its upstream for more.
_HAS_ROLE = "SELECT 1 WHERE NOT pg_is_in_recovery() OR pg_last_wal_receive_lsn() IS NOT NULL"


def watch_primary(move: Move, name: str) -> tuple[float | None, bool]:
    """Keep a session open for a moment. Returns until when that was on a primary, and whether it still is."""
    with contextlib.suppress(MigrationFailed), move.session(name) as connection:
        if connection.info.parameter_status("in_hot_standby") == "off":
            is_ended, _, _ = select.select([connection], [], [], SESSION_S)  # a shutdown sends its error
            return time.monotonic(), not is_ended
    return None, False


def await_role(move: Move, name: str, timeout_s: float) -> None:
    """Wait until this server is a primary, or a standby that asks for WAL."""

    def ask() -> None:
        for left_s in poll(timeout_s, ASK_S):
            if move.accepts_sessions(name):
                with move.session(name) as connection:
                    wait_until(lambda: connection.execute(_HAS_ROLE).fetchone(), left_s, ASK_S)
                return

    with contextlib.suppress(MigrationFailed, CallTimedOut):
        TimeoutPool("restart").call(ask, timeout_s)
