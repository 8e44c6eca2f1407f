"""Pauses PgBouncer during a switchover, so that its clients wait instead of failing.

A paused PgBouncer serves no clients, so every pause has a limit:

- the switchover was abandoned, or the agent died after announcing it: `UNMOVED_S`
- no server responds: `LONGEST_S`, or what a major upgrade announced
- this program dies: systemd resumes PgBouncer (`ExecStopPost`), and so does the next start
"""

from __future__ import annotations

import threading
from collections.abc import Callable

from ...common.logfmt import line
from . import pooler

UNMOVED_S = 2.0  # the agent gives transactions half a second, then closes its gate
LONGEST_S = 10.0


class Pause:
    """A pause whose time limits run on timers, so they apply even while the watcher is blocked."""

    def __init__(
        self,
        pause: Callable[[], int] = pooler.pause,
        resume: Callable[[], int] = pooler.resume,
        log: Callable[[str], object] = print,
        reconnect: Callable[[], str] = pooler.reconnect,
    ) -> None:
        self._pause, self._resume, self._log, self._reconnect = pause, resume, log, reconnect
        self._is_upgrade = False
        self._lock = threading.Lock()
        self._limit: threading.Timer | None = None  # only while paused
        self._last_refusal = ""

    def cannot_begin(self, why: str) -> None:
        """Log a refused login, once per reason. Until a retry succeeds, a switchover disconnects clients."""
        if why != self._last_refusal:
            self._log(line("login-refused", {"why": why}))
        self._last_refusal = why

    def begins(self) -> None:
        """Pause PgBouncer, because the primary has announced a switchover."""
        with self._lock:
            self._end_after(UNMOVED_S)
            self._pause()
        self._log(line("clients-wait", {"because": "handover"}))

    def extend(self, hold_s: float = 0.0) -> None:
        """Extend the pause, because the old primary has closed the connection."""
        with self._lock:
            if self._limit:
                self._is_upgrade = hold_s > 0
                self._end_after(max(LONGEST_S, hold_s))

    def ends(self, because: str = "primary-answers") -> None:
        with self._lock:
            if not self._limit:
                return
            self._limit.cancel()
            self._limit = None
            # While it is paused: RECONNECT fails the logins that are in progress.
            if self._is_upgrade and (why := self._reconnect()):
                self._log(line("old-server-version-kept", {"why": why}))
            self._is_upgrade = False
            self._resume()
        self._log(line("clients-served", {"because": because}))

    def _end_after(self, seconds: float) -> None:
        if self._limit:
            self._limit.cancel()
        self._limit = threading.Timer(seconds, self.ends, ("nothing-moved",))
        self._limit.daemon = True
        self._limit.start()
