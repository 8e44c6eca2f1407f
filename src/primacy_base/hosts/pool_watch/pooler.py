"""Signals to the pooler: pgpool closes idle connections, PgBouncer pauses and resumes."""

from __future__ import annotations

import contextlib
import os
import signal
from pathlib import Path

SOCKETS = Path("/run/primacy-pgbouncer")
WAITS = b"pgpool: wait for connection request"


def replace_waiting(processes: Path = Path("/proc")) -> int:
    """Kill pgpool's idle children, and with them their connections; pgpool replaces them. Returns the count.

    Needed only where pgpool_settings turns connection_cache on.
    """
    waiting = []
    for folder in processes.glob("[0-9]*"):
        with contextlib.suppress(OSError):  # the process has exited
            if (folder / "cmdline").read_bytes().startswith(WAITS):
                waiting.append(int(folder.name))
    return _signal(waiting, signal.SIGKILL)


def pause(processes: Path = Path("/proc")) -> int:
    """Tell PgBouncer to close server connections as they become free, and to queue its clients."""
    return _signal(pgbouncers(processes), signal.SIGUSR1)


def resume(processes: Path = Path("/proc")) -> int:
    """Resume PgBouncer. This has no effect if it is not paused."""
    return _signal(pgbouncers(processes), signal.SIGUSR2)


def reconnect(sockets: Path = SOCKETS) -> str:
    """Make PgBouncer forget the `server_version` that it tells new clients. Returns why not, if it fails.

    No signal does that. Its own operating system user may use its console without a password.
    """
    import psycopg  # pgpool's hosts have none

    try:
        for path in sockets.glob(".s.PGSQL.*[0-9]"):
            where = f"host={sockets} port={path.suffix[1:]} user=pgbouncer dbname=pgbouncer connect_timeout=2"
            with psycopg.connect(where, autocommit=True) as console:
                console.execute("RECONNECT")
    except (psycopg.Error, OSError) as error:
        return str(error)
    return ""


def pgbouncers(processes: Path) -> list[int]:
    """Return the PIDs of all PgBouncer processes, including other users', which cannot be signalled."""
    found = []
    for folder in processes.glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (folder / "comm").read_text() == "pgbouncer\n":
                found.append(int(folder.name))
    return found


def _signal(processes: list[int], number: signal.Signals) -> int:
    reached = 0
    for process in processes:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.kill(process, number)
            reached += 1
    return reached
