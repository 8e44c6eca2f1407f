"""Finds the postmaster process, and detects its exit immediately."""

from __future__ import annotations

import contextlib
import os
import re
import select
import signal
import threading
from collections.abc import Callable
from pathlib import Path

from failover_agent.adapters.linux.systemd import Unit
from failover_agent.adapters.postgres.plan import PostgresPlan
from primacy_base.common.wait import poll

# The interval for finding a newly started postmaster. Its exit is then detected without polling.
_POLL_S = 0.2
FOR_EVER_S = 10 * 365 * 86400.0
_BEGINS_TO_EXIT_S = 1.0
_PF_FORKNOEXEC = 0x40  # in linux/sched.h: the process was forked, and has not executed a program since
_PF_EXITING = 0x4


def postmaster(unit: Unit, postgres: str) -> int | None:
    """Return the postmaster's PID, or None if it is not running.

    It is the process that executed the program and has no parent in the unit. Its children may outlive it,
    and keep the program's path as their title until a client has sent its startup packet.
    """
    members = set(unit.processes())
    for pid in sorted(members):
        with contextlib.suppress(OSError, ValueError, IndexError):
            if _program(pid) == postgres and _is_started_from_outside(pid, members):
                return pid
    return None


def status(plan: PostgresPlan) -> str:
    """Return the status in the postmaster's lock file: starting, ready, standby, stopping, or ""."""
    try:
        return (plan.data_dir / "postmaster.pid").read_text(errors="replace").splitlines()[7].strip()
    except (OSError, IndexError):
        return ""


def children(unit: Unit, kind: str) -> list[int]:
    """The server's processes of a kind, such as `walsender`, by the title that PostgreSQL gives them."""
    found = []
    for pid in unit.processes():
        with contextlib.suppress(OSError):
            if re.match(rf"postgres: ([^:]+: |\S+: )?{kind}\b", _program(pid)):
                found.append(pid)
    return found


def recovering(unit: Unit) -> str:
    """Return the WAL segment that the startup process names in its title, or an empty string."""
    for pid in children(unit, "startup"):
        with contextlib.suppress(OSError):
            if found := re.search(r" (?:recovering|waiting for) ([0-9A-F]{24})", _program(pid)):
                return found.group(1)
    return ""


def forked(unit: Unit, postmaster: int) -> set[int]:
    """The postmaster's children, except those that some versions do not show in pg_stat_activity."""
    found = set()
    for pid in unit.processes():
        with contextlib.suppress(OSError, ValueError, IndexError):
            if int(_stat(pid)[1]) == postmaster:
                found.add(pid)
    return found - set(children(unit, "(logger|stats collector|archiver)"))


class Postmaster:
    """Tracks the postmaster with a pidfd, so that frequent checks need not scan every process."""

    def __init__(self, unit: Unit, postgres: str) -> None:
        self._unit = unit
        self._postgres = postgres
        self._lock = threading.Lock()
        self._process: tuple[int, int] | None = None  # its PID, and a pidfd, which is safe from PID reuse

    def pid(self) -> int | None:
        """Return the same as `postmaster`, from the cache if possible."""
        with self._lock:
            if self._process is not None:
                pid, handle = self._process
                if not _has_ended(handle, 0):
                    return pid
                os.close(handle)
                self._process = None
            found = postmaster(self._unit, self._postgres)
            if found is not None:
                self._process = self._hold(found)
            return self._process[0] if self._process else None

    def forget_when_exiting(self) -> None:
        """Let `pid` return None for a killed postmaster, even while the kernel frees its shared memory."""
        if not any(postmaster(self._unit, self._postgres) is None for _ in poll(_BEGINS_TO_EXIT_S, 0.002)):
            return

        with self._lock:
            if self._process is not None:
                os.close(self._process[1])
                self._process = None

    def reload(self) -> None:
        """Reload like pg_reload_conf(), without a connection. Only a new connection shows the effect."""
        if (pid := self.pid()) is not None:
            signals(pid, signal.SIGHUP)

    def _hold(self, pid: int) -> tuple[int, int] | None:
        """Open a pidfd. Returns None if the process has exited; its PID may have been reused."""
        with contextlib.suppress(OSError):
            handle = os.pidfd_open(pid)
            with contextlib.suppress(OSError):
                if _program(pid) == self._postgres:
                    return pid, handle
            os.close(handle)
        return None


def signals(pid: int, number: int) -> bool:
    """Send a signal. False if the process no longer exists."""
    try:
        os.kill(pid, number)
    except ProcessLookupError:
        return False
    return True


def is_exiting(pid: int) -> bool:
    """True if the process has left its last system call, so that it can write nothing more."""
    try:
        fields = _stat(pid)
        flags = int(fields[6])
        threads = int(fields[17])
    except (OSError, IndexError):
        return False
    return bool(flags & _PF_EXITING) and threads <= 1


def _program(pid: int) -> str:
    return Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0", 1)[0].decode(errors="replace")


def _stat(pid: int) -> list[str]:
    # After the last parenthesis: a program's name may contain anything.
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()


def _is_started_from_outside(pid: int, members: set[int]) -> bool:
    fields = _stat(pid)
    parent = int(fields[1])
    flags = int(fields[6])
    return parent not in members and not flags & _PF_FORKNOEXEC


def watch_death(unit: Unit, postgres: str, died: Callable[[], None]) -> None:
    """Call `died` each time a postmaster ends, within milliseconds, for as long as this process lives."""

    def watch() -> None:
        for _ in poll(FOR_EVER_S, _POLL_S):
            pid = postmaster(unit, postgres)
            if pid is not None and wait_for_end(pid, None):
                died()

    threading.Thread(target=watch, name="postmaster-watch", daemon=True).start()


def wait_for_end(pid: int, timeout_s: float | None) -> bool:
    """Wait for the process to exit. False on a timeout; None waits forever."""
    try:
        fd = os.pidfd_open(pid)
    except ProcessLookupError:
        return True
    try:
        return _has_ended(fd, timeout_s)
    finally:
        os.close(fd)


def _has_ended(handle: int, within_s: float | None) -> bool:
    poll = select.poll()
    poll.register(handle, select.POLLIN)
    return bool(poll.poll(None if within_s is None else max(0.0, within_s) * 1000))
