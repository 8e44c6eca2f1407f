"""Tells for how long a starting server has not advanced, and which WAL it waits for.

It accepts no connections, and the end of pg_wal says nothing: after a rewind, later segments lie beyond a
gap. So the position comes from the title of the startup process, or else from the log.
"""

from __future__ import annotations

import contextlib
import re
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

from failover_agent.adapters.linux.systemd import Unit
from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.server import process
from failover_agent.core.model import Server, ServerState, Unknown
from failover_agent.errors import DataDirectoryRefused, PostgresFailed
from primacy_base.common import progress, wait

SHOWN_AFTER_S = 5.0
REMEMBERED_S = 10.0  # of a server that was then stopped. If no clone begins, it is started and tries again
RETRIES = 4  # changes of the title without a new segment, from which on its activity is only retrying
_LONGEST_S = 365 * 86400.0
_REMOVED = re.compile(r"requested WAL segment ([0-9A-F]{24}) has already been removed")
_TITLE = re.compile(r" (recovering|waiting for) ([0-9A-F]{24})")


class StalledStart:
    """Owns what is known about the current start. Any thread may call it: `_lock` guards every field."""

    def __init__(self, plan: PostgresPlan, unit: Unit, postmaster: Callable[[], int | None]) -> None:
        self._plan = plan
        self._unit = unit
        self._postmaster = postmaster
        self._lock = threading.Lock()
        self._start: _Start | None = None
        self._stopped_at: float | None = None

    def forget(self) -> None:
        with self._lock:
            self._start = None

    @contextlib.contextmanager
    def watching(self) -> Iterator[None]:
        """Wrap a start. With `update_process_title = off`, only the log tells which WAL it has lacked."""
        began_at = time.time()
        try:
            yield
        except PostgresFailed:
            with contextlib.suppress(OSError, DataDirectoryRefused):
                self._read_log(began_at)
            raise

    def _read_log(self, since: float) -> None:
        with self._lock:
            start = self._start
        if start is None or start.position or start.stalled_s < SHOWN_AFTER_S:
            return

        if names := _REMOVED.findall(self._unit.output(since)):
            segment_bytes = on_disk.read_control(self._plan).segment_bytes
            with self._lock:
                start.position = on_disk.segment_at(self._plan.wal_dir / names[-1], segment_bytes).start

    def add_to(self, server: Server | Unknown) -> Server | Unknown:
        if isinstance(server, Unknown):
            return server

        with self._lock:
            if server.state is ServerState.STARTING:
                self._sample()
            elif server.state is ServerState.STOPPED and self._start is not None:
                self._stopped_at = self._stopped_at or wait.now()
                if wait.now() - self._stopped_at > REMEMBERED_S:
                    self._start = None
            else:
                self._start = None
            start = self._start

        if start is None or start.stalled_s < SHOWN_AFTER_S:
            return server
        return replace(server, stalled_s=start.stalled_s, awaited_wal=start.position)

    def _sample(self) -> None:
        postmaster = self._postmaster()
        if self._start is None or postmaster not in (None, self._start.postmaster):
            self._start = _Start(self._plan, self._unit, postmaster)
        self._stopped_at = None
        self._start.sample()


class _Start:
    """The progress of one postmaster's start."""

    def __init__(self, plan: PostgresPlan, unit: Unit, postmaster: int | None) -> None:
        self._plan = plan
        self._unit = unit
        self.postmaster = postmaster
        self.position = 0  # where the segment begins that it has reached
        self.stalled_s = 0.0
        self._title = ("", "")
        self._retries = 0
        self._activity = progress.Activity(lambda: process.children(unit, "(startup|checkpointer)"))
        self._watch = progress.Watch(lambda: self.position, self._work, stalled_s=_LONGEST_S)

    def sample(self) -> None:
        with contextlib.suppress(OSError, DataDirectoryRefused):
            self._read_title()
        self.stalled_s = round(_LONGEST_S - self._watch.left_s())

    def _work(self) -> int | None:
        """Return a sign of work within one segment. Asking for the same WAL again does not count."""
        verb, _ = self._title
        is_retrying = verb == "waiting for" or self._retries >= RETRIES
        return None if is_retrying else self._activity()

    def _read_title(self) -> None:
        for pid in process.children(self._unit, "startup"):
            found = _TITLE.search(Path(f"/proc/{pid}/cmdline").read_text(errors="replace"))
            if found is None or found.groups() == self._title:
                continue

            segment_bytes = on_disk.read_control(self._plan).segment_bytes
            position = on_disk.segment_at(self._plan.wal_dir / found[2], segment_bytes).start
            self._title = (found[1], found[2])
            # Each retry reads the last record from its beginning, which may be in the previous segment.
            if position in (self.position, self.position - segment_bytes):
                self._retries += 1
            else:
                self.position = position
                self._retries = 0
