"""Signs that PostgreSQL's long work advances, and what the status shows of it.

The signs need no connection, and no more of /proc than any user may read.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass

from failover_agent.adapters.linux.systemd import Unit
from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.postgres.server import process
from failover_agent.core.monitoring.work import Work
from failover_agent.errors import DataDirectoryRefused
from primacy_base.common import progress, wait


@dataclass(slots=True, eq=False)
class Shown:
    name: str
    began_at: float
    left_bytes: int | None = None


class ServerWork:
    """The work that the adapter's threads are waiting for. The one that began last is shown."""

    def __init__(self) -> None:
        self._shown: list[Shown] = []

    @contextlib.contextmanager
    def showing(self, name: str) -> Iterator[Shown]:
        shown = Shown(name, wait.now())
        self._shown.append(shown)
        try:
            yield shown
        finally:
            self._shown.remove(shown)

    def current(self) -> Work | None:
        for shown in self._shown[-1:]:
            return Work(shown.name, wait.now() - shown.began_at, left_bytes=shown.left_bytes)
        return None


def checkpoint_sign(unit: Unit) -> progress.Sign:
    return progress.Activity(lambda: process.children(unit, "checkpointer"))


def recovery_signs(plan: PostgresPlan, unit: Unit, shown: Shown | None = None) -> list[progress.Sign]:
    """Return the signs of a start or a promotion, which both wait for the startup process.

    That process syncs the data directory, replays and resets the unlogged relations. It then waits for the
    checkpointer, and replay may wait for it too.
    """
    activity = progress.Activity(lambda: process.children(unit, "(startup|checkpointer)"))
    return [activity, _ReplayedSegment(plan, unit, shown)]


class _ReplayedSegment:
    """A sign: the latest segment that the startup process has named. It updates `shown` with what is left."""

    def __init__(self, plan: PostgresPlan, unit: Unit, shown: Shown | None) -> None:
        self._plan = plan
        self._unit = unit
        self._shown = shown
        self._latest = ""
        self._newest: on_disk.Segment | None = None  # in pg_wal, when replay was first seen

    def __call__(self) -> str:
        # A standby that waits for WAL returns to earlier segments, which is no progress.
        name = max(self._latest, process.recovering(self._unit))
        if name != self._latest and self._shown is not None:
            self._shown.left_bytes = self._left_bytes(name)
        self._latest = name
        return name

    def _left_bytes(self, name: str) -> int | None:
        """Return how much local WAL follows the start of this segment, in whole segments; None if unknown."""
        try:
            segment_bytes = on_disk.read_control(self._plan).segment_bytes
            current = on_disk.segment_at(self._plan.wal_dir / name, segment_bytes)
            if self._newest is None or self._newest.timeline != current.timeline:
                newest_first = on_disk.newest_segments(self._plan.wal_dir, segment_bytes, current.timeline)
                self._newest = next(newest_first, None)
        except (DataDirectoryRefused, OSError):
            return None

        if self._newest is None or self._newest.start < current.start:
            return None  # it replays from the archive or the primary
        return self._newest.start + segment_bytes - current.start
