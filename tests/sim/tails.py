"""A primary's PostgreSQL dies, and who alone has its last commits says nothing at that moment.

By chance of its own: runs without this story go as they went before it was written.
"""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

from tests.sim.backlogs import roles

if TYPE_CHECKING:
    from tests.sim.faults import Faults
    from tests.sim.world import World

SHARE = 0.1  # of the runs
STALE_SHARE = 0.1
SILENCES = ("agent-stopped", "agent-killed", "pause", "isolated")


class Tails:
    def __init__(self, world: World, dice: random.Random, faults: Faults) -> None:
        self._world = world
        self._dice = dice
        self._faults = faults

    def unleash(self, seconds: float) -> None:
        if self._dice.random() < SHARE:
            self._world.scheduler.after(self._dice.uniform(0.1, 0.7) * seconds, self._begin)

    def _begin(self) -> None:
        dice, after, strike = self._dice, self._world.scheduler.after, self._faults.strike_by_name
        primary, standbys = roles(self._world)
        if primary is None or len(standbys) < 2:
            return
        dice.shuffle(standbys)
        behind, *ahead = standbys
        strike("lags", behind, dice.uniform(2, 10))
        dies_s = dice.uniform(0.1, 2.0)
        for host in ahead:
            silence, length = dice.choice(SILENCES), dice.uniform(1, 10)
            after(dies_s - dice.uniform(0.0, 0.1), lambda h=host, s=silence, d=length: strike(s, h, d))  # type: ignore[misc]
        after(dies_s, lambda: strike("postmaster-dies", primary, 0.0))


def stale_reports(world: World, dice: random.Random, faults: Faults) -> None:
    """The standbys with the last commits repeat a position that another one has passed. Begins healthy."""
    primary, standbys = roles(world)
    if primary is None or len(standbys) < 2:
        return
    behind, *ahead = dice.sample(standbys, len(standbys))
    for host in ahead:
        host.postgres.refuses_status = True
    world.run(dice.uniform(0.0, 0.3))
    faults.strike_by_name("lags", behind, dice.uniform(2, 10))
    world.run(dice.uniform(0.05, 0.4))
    faults.strike_by_name("postmaster-dies", primary, 0.0)
    world.run(dice.uniform(0.1, 2.0))
    for host in ahead:
        host.postgres.refuses_status = False
