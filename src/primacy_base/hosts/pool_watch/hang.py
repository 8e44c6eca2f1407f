"""Kills a pooler that accepts no client although it has room. systemd then starts it again.

It does not connect, because that would take a child of pgpool, and could not tell a full pool from a hang.
"""

from __future__ import annotations

import contextlib
import os
import signal
import time
from collections.abc import Callable, Collection
from dataclasses import dataclass
from pathlib import Path

from ...common import sockets
from ...common.logfmt import line
from . import pooler

EVERY_S = 2.0
HUNG_AFTER = 5  # samples, not seconds: while the whole host stands still, the pooler is not to blame


@dataclass(frozen=True, slots=True)
class Process:
    pid: int
    parent: int
    title: bytes
    is_suspended: bool
    files: frozenset[str]  # as /proc names them


class HangWatch:
    def __init__(self, unit: str, port: int, log: Callable[[str], object] = print) -> None:
        self._unit = unit
        self._port = port
        self._log = log
        self._waiting: frozenset[sockets.Connection] = frozenset()
        self._stuck = 0  # consecutive samples in which it had room, and accepted none of those who waited

    def watch(self) -> None:
        while True:
            self.sample()
            time.sleep(EVERY_S)

    def sample(self) -> None:
        """Look at the accept queue once, and kill the pooler if it has hung long enough. Raises OSError."""
        inodes = sockets.inodes_at(self._port) if sockets.waiting(self._port) else {}
        waited = self._waiting
        self._waiting = frozenset(client for client, inode in inodes.items() if not inode)
        if not waited or not waited <= self._waiting:
            self._stuck = 0
            return

        processes = processes_of(self._unit)
        clients = {f"socket:[{inode}]" for inode in inodes.values()}
        self._stuck = self._stuck + 1 if should_accept(processes, clients) else 0
        if self._stuck < HUNG_AFTER:
            return

        self._stuck = 0
        self._log(line("pooler-hung", {"unit": self._unit, "waiting": len(self._waiting), "action": "kill"}))
        for process in processes:
            with contextlib.suppress(ProcessLookupError):
                os.kill(process.pid, signal.SIGKILL)


def should_accept(processes: Collection[Process], clients: Collection[str]) -> bool:
    """True unless the pooler is a running pgpool whose children all have a client."""
    pids = {process.pid for process in processes}
    if any(process.is_suspended and process.parent not in pids for process in processes):
        return True

    children = [process for process in processes if b"pgpool: " in process.title]
    if not children:
        return any(b"pgbouncer" in process.title for process in processes)

    # A child keeps this title while its client logs in.
    return any(pooler.WAITS in child.title and child.files.isdisjoint(clients) for child in children)


def processes_of(unit: str) -> list[Process]:
    """Return the unit's processes, if they are this user's."""
    processes = []
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # it has exited, or is another user's
            if any(group.endswith(f"/{unit}") for group in (folder / "cgroup").read_text().splitlines()):
                processes.append(_read(folder))
    return processes


def _read(folder: Path) -> Process:
    state, parent, *_ = (folder / "stat").read_text().rpartition(")")[2].split()
    files = frozenset(str(file.readlink()) for file in (folder / "fd").iterdir())
    return Process(int(folder.name), int(parent), (folder / "cmdline").read_bytes(), state in "Tt", files)
