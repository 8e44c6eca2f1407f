"""Runs all probes of a node on one non-blocking thread. The decision round only reads the results."""

from __future__ import annotations

import threading
from collections.abc import Callable

from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.adapters.probes.commits import CommitReader
from failover_agent.adapters.probes.disk import DiskProbe
from failover_agent.adapters.probes.root_volume import RootVolumeProbe
from failover_agent.adapters.probes.sessions import SessionProbe
from failover_agent.core.monitoring import liveness
from failover_agent.core.monitoring.health import Limits
from failover_agent.core.monitoring.liveness import Readings
from failover_agent.ports import Clock

TICK_S = 0.5


class NodeProbes:
    """Implements `ports.Probes`."""

    def __init__(self, plan: PostgresPlan, limits: Limits, clock: Clock) -> None:
        self._clock = clock
        self._session = SessionProbe(plan)
        self._commits = CommitReader(plan)
        self._disk = DiskProbe(plan.data_dir, limits)
        self._root_volume = RootVolumeProbe((plan.agent_config_file.parent, plan.state_dir))
        self._primary = False
        self._is_busy: Callable[[], bool] = lambda: False
        self._stop = threading.Event()
        self._shown = Readings()
        self._watched_s = 0.0

    def spare_space_while(self, is_busy: Callable[[], bool]) -> None:
        self._is_busy = is_busy

    def start(self) -> None:
        self._commits.start()
        threading.Thread(target=self._run, name="probes", daemon=True).start()

    def stop(self) -> None:
        self._stop.set()
        self._commits.set_enabled(False)

    def watch_primary(self, primary: bool) -> None:
        self._primary = primary

    def readings(self) -> Readings:
        return self._shown

    def _run(self) -> None:
        while not self._stop.is_set():
            self.round()
            self._clock.wait(self._stop, TICK_S)

    def round(self) -> None:
        now = self._clock.now()
        if self._shown.at is not None:
            self._watched_s = liveness.watched(self._watched_s, self._shown.at, now)
        self._disk.round(now, is_busy=self._is_busy())
        self._root_volume.round(self._watched_s)
        self._commits.set_enabled(self._primary)
        if self._primary:
            self._session.round(now)
        else:
            self._session.pause()
        session = self._session
        disk = self._disk
        self._shown = Readings(
            at=now,
            watched_s=self._watched_s,
            sessions=session.answered,
            asking=session.asking,
            unanswered=session.unanswered,
            commits=self._commits.commits,
            volumes=disk.volumes(),
            free_bytes=disk.free_bytes,
            ballast=disk.ballast,
            full=disk.full,
            write_fault=disk.fault() or self._root_volume.fault,
            writes_by_ballast=self._root_volume.ballast_suffices and not disk.fault(),
        )
