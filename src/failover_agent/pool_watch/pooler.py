"""Signals to the pooler: pgpool closes idle connections, PgBouncer pauses and resumes."""

from __future__ import annotations

import contextlib
import os
import re
import signal
from collections.abc import Iterator
from pathlib import Path

# Process titles of pgpool's auxiliary children, for which the same signal has another meaning.
_NO_CLIENT = re.compile(
    r"pgpool: (PCP|worker|health.?check|heartbeat|watchdog|lifecheck|logger|PgpoolLogger)"
)
_WAITS = "pgpool: wait for connection request"


def forget_idle(processes: Path = Path("/proc")) -> int:
    """Tell pgpool's children to close their idle connections. Returns how many were signalled."""
    return _signal([child for child, _ in client_children(processes)], signal.SIGUSR1)


def replace_waiting(processes: Path = Path("/proc")) -> int:
    """Kill pgpool's idle children, and with them their connections; pgpool replaces them. Returns the count.

    `forget_idle` misses a cached connection on which a login was refused, so its child would keep accepting
    the old password.
    """
    waiting = [child for child, title in client_children(processes) if title.startswith(_WAITS)]
    return _signal(waiting, signal.SIGKILL)


def pause(processes: Path = Path("/proc")) -> int:
    """Tell PgBouncer to close server connections as they become free, and to queue its clients."""
    return _signal(pgbouncers(processes), signal.SIGUSR1)


def resume(processes: Path = Path("/proc")) -> int:
    """Resume PgBouncer. This has no effect if it is not paused."""
    return _signal(pgbouncers(processes), signal.SIGUSR2)


def pgbouncers(processes: Path) -> list[int]:
    """Return the PIDs of all PgBouncer processes, including other users', which cannot be signalled."""
    found = []
    for folder in processes.glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (folder / "comm").read_text() == "pgbouncer\n":
                found.append(int(folder.name))
    return found


def client_children(processes: Path) -> Iterator[tuple[int, str]]:
    """Yield the PID and title of each pgpool child that serves clients."""
    for folder in processes.glob("[0-9]*"):
        with contextlib.suppress(OSError):  # the process has exited
            title = (folder / "cmdline").read_bytes().decode(errors="replace")
            if title.startswith("pgpool: ") and not _NO_CLIENT.match(title):
                yield int(folder.name), title


def _signal(processes: list[int], number: signal.Signals) -> int:
    reached = 0
    for process in processes:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.kill(process, number)
            reached += 1
    return reached
