"""Checks the health of this node's connection pooler through systemd and the kernel.

It does not connect: a pooler whose children are all busy answers no new client, but is not dead.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from failover_agent.ports import Clock
from primacy_base.common import programs, sockets

UNITS = ("primacy-pgpool.service", "primacy-pgbouncer.service")
SHOW_S = 1.0
ABSENT_S = 10.0  # between checks on a node without a pooler


class UnitPooler:
    """Implements `ports.Pooler`: one of `units`, with a main process that listens on `port`."""

    def __init__(self, port: int, clock: Clock, units: Sequence[str] = UNITS) -> None:
        self._port = port
        self._clock = clock
        self._units = tuple(units)
        self._main: tuple[int, str] | None = None  # process ID and start time
        self._next_check_at = 0.0

    def is_healthy(self) -> bool | None:
        now = self._clock.now()
        if now < self._next_check_at:
            return None
        if not self._main_lives():
            there, pid = self._ask()
            if not there:
                self._next_check_at = now + ABSENT_S
                return None
            self._main = (pid, _began(pid)) if pid else None
        try:
            return self._main_lives() and sockets.listens(self._port)
        except OSError:
            return False

    def _main_lives(self) -> bool:
        return self._main is not None and _began(self._main[0]) == self._main[1] != ""

    def _ask(self) -> tuple[bool, int]:
        """Return whether a pooler unit exists, and the main PID of the running one, or 0."""
        argv = ("systemctl", "show", "--property=LoadState,MainPID", *self._units)
        try:
            lines = programs.run(argv, timeout_s=SHOW_S).out.split()
        except (programs.TookTooLong, OSError):
            return True, 0
        pids = [int(line.partition("=")[2]) for line in lines if line.startswith("MainPID=")]
        return "LoadState=loaded" in lines, max(pids, default=0)


def _began(pid: int) -> str:
    """Return a process's start time in clock ticks, or an empty string if it has exited."""
    try:
        stat = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return ""
    return "" if stat[0] == "Z" else stat[19]
