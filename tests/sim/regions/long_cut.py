"""The peering is cut while the writer goes on and archives; then the standby cluster replaces it (X9)."""

from __future__ import annotations

import random
from collections.abc import Callable
from functools import partial

from tests.sim.host import Host
from tests.sim.regions.cluster import Cluster
from tests.sim.regions.faults import RegionFaults
from tests.sim.regions.operators import order
from tests.sim.regions.pair import Pair

REPLACES = (*(("takeover", {"accept_loss": True}),) * 3, ("detach", {"partner_is_gone": True}))
SKIPS = (("takeover", {"skip_archive": True}), ("detach", {"skip_archive": True}))
CRASHES = ("power-loss", "agent-killed", "postmaster-dies")


class LongCut:
    def __init__(self, pair: Pair, dice: random.Random, faults: RegionFaults) -> None:
        self._pair, self._dice, self._faults = pair, dice, faults
        self._writer, self._standby = pair.roles()
        self._ends_at = 0.0

    def begin(self) -> float:
        """Begin the story, and return for how long it runs."""
        dice, f, writer, standby = self._dice, self._faults, self._writer, self._standby
        ordered_s = dice.uniform(4, 22)
        seconds = ordered_s + dice.uniform(30, 45)
        self._ends_at = self._pair.scheduler.now + seconds
        f.strike(f.peering_cut, writer, seconds if dice.random() < 0.8 else dice.uniform(ordered_s, seconds))

        for _ in range(dice.choice((0, 1, 1, 2))):  # also while the takeover waits
            self._after(dice.uniform(0, ordered_s + 3), self._fail_over)
        if end := dice.choice((f.region_lost, f.region_cut_off, None)):
            self._after(ordered_s - dice.uniform(0, 3), partial(f.strike, end, writer, seconds))
        if dice.random() < 0.3:
            fails = partial(f.strike, f.s3_fails, writer, dice.uniform(3, 60))
            self._after(dice.uniform(0, ordered_s + 22), fails)

        step, words = dice.choice(REPLACES)
        self._after(ordered_s - 1, partial(order, standby, dice, "takeover", accept_loss=False))
        self._after(ordered_s, partial(order, standby, dice, step, **words))
        if dice.random() < 0.1:
            skips = partial(order, standby, dice, step, **words, **dict(SKIPS)[step])
            self._after(ordered_s + dice.uniform(0, 25), skips)
        if dice.random() < 0.4:
            f.local[standby.name].trigger_at("restored", self._crash_soon)
        return seconds

    def _after(self, seconds: float, call: Callable[[], object]) -> None:
        def unless_over() -> None:
            if self._pair.scheduler.now < self._ends_at:
                call()

        self._pair.scheduler.after(seconds, unless_over)

    def _fail_over(self) -> None:
        """The primary archives WAL that its standbys lack, and dies."""
        writer, lag_s = self._writer, self._dice.uniform(0.5, 3)
        for host in writer.in_service():
            if host.life is not None and host.life.holds_lease():
                self._after(lag_s, partial(self._crash, writer, host))
            else:
                self._faults.local[writer.name].strike_by_name("lags", host, lag_s + 0.5)

    def _crash_soon(self, host: Host) -> None:
        self._after(self._dice.uniform(0, 1.5), partial(self._crash, self._standby, host))

    def _crash(self, cluster: Cluster, host: Host) -> None:
        faults = self._faults.local[cluster.name]
        faults.strike_by_name(self._dice.choice(CRASHES), host, self._dice.uniform(2, 30))
