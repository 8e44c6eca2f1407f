"""Ends a postmaster that has lost its children in a crash, and tells that from other stops (N3).

After a child's crash the postmaster ends all others, and exits. But before version 18 it first waits for
every connection that it has accepted since, and a silent one stays for `authentication_timeout`.
"""

from __future__ import annotations

import contextlib
import signal
import threading
from collections.abc import Callable
from dataclasses import replace

from failover_agent.adapters.linux.systemd import Unit
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.server import process
from failover_agent.core.model import Server, ServerState, Unknown
from failover_agent.errors import PostgresFailed
from primacy_base.common.wait import poll

# Both live until a shutdown or a crash. The postmaster logs a crash before it ends the second of them.
WITNESSES = ("checkpointer", "background writer")
FIND_S = 0.2  # between two looks for a new server
EXITING_S = 0.1  # a process that has touched much shared memory takes longer to disappear


class CrashWatch:
    """Only its own thread changes it. Any thread may call `add_to`."""

    def __init__(self, plan: PostgresPlan, unit: Unit, postmaster: process.Postmaster) -> None:
        self._plan = plan
        self._unit = unit
        self._postmaster = postmaster
        self._killed: int | None = None  # the postmaster that was killed last, until another one runs

    def start(self, died: Callable[[], None]) -> None:
        """Watch for as long as this process lives, and call `died` after each kill."""

        def watch() -> None:
            for _ in poll(process.FOR_EVER_S, FIND_S):
                with contextlib.suppress(PostgresFailed):  # the unit cannot be read just now
                    if self._end_after_a_crash():
                        died()

        threading.Thread(target=watch, name="crash-watch", daemon=True).start()

    def add_to(self, server: Server | Unknown) -> Server | Unknown:
        """Mark a server that has stopped because of a child's crash, as opposed to its postmaster's death."""
        if not isinstance(server, Server) or server.state is not ServerState.STOPPED or server.clean:
            return server

        has_exited_by_itself = not process.status(self._plan)  # a killed postmaster leaves its lock file
        return replace(server, crashed=has_exited_by_itself or self._killed is not None)

    def _end_after_a_crash(self) -> bool:
        """Wait until the running server, if any, has lost its children. True if it was then killed."""
        postmaster = self._postmaster.pid()
        if postmaster is None:
            return False
        if postmaster != self._killed:
            self._killed = None

        witnesses = [pid for kind in WITNESSES for pid in process.children(self._unit, kind)]
        if len(witnesses) < len(WITNESSES):
            return False
        for pid in process.children(self._unit, "startup"):  # a standby's ends with a promotion or a crash
            process.wait_for_end(pid, None)
        for pid in witnesses:
            while not process.wait_for_end(pid, EXITING_S) and not process.is_exiting(pid):
                pass

        # A postmaster that is asked to shut down says `stopping` before it signals any child.
        is_in_service = process.status(self._plan) in ("ready", "standby")
        if not is_in_service or self._postmaster.pid() != postmaster or process.is_exiting(postmaster):
            return False

        self._killed = postmaster
        process.signals(postmaster, signal.SIGKILL)
        self._postmaster.forget_when_exiting()
        return True
