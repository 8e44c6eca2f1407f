"""`verify` marks nodes and clears their marks, also while the primary fails (S12).

This phase follows the other stories of a run and has its own chance, so changing it shifts none of them.
"""

from __future__ import annotations

import random
from functools import partial
from typing import TYPE_CHECKING

from tests.sim.backlogs import roles
from tests.sim.faults import Faults
from tests.sim.host import Host
from tests.sim.reinits import OF_PRIMARIES
from tests.support.requests import give

if TYPE_CHECKING:
    from tests.sim.world import World

SHARE = 0.1  # of the runs
MARKS_S = 4.0


def mark(host: Host, step: str = "mark") -> None:
    life = host.life
    if life is not None and life.alive and life.agent is not None:
        order = partial(give, life.agent, "verify", name=host.name, step=step, why="stale page")
        life.spawn("request", partial(life.run_thread, order))


class Differing:
    def __init__(self, world: World, dice: random.Random, faults: Faults) -> None:
        self._world = world
        self._dice = dice
        self._faults = faults

    def run(self) -> None:
        """Mark some nodes of this healthy cluster, or all. Most marks stay, and it must recover with them."""
        world, dice = self._world, self._dice
        primary, standbys = roles(world)
        assert primary is not None
        nodes = [primary, *standbys]
        for host in dice.sample(nodes, dice.randint(1, len(nodes))):
            at_s = dice.uniform(0, MARKS_S)
            world.scheduler.after(at_s, partial(mark, host))
            if dice.random() < 0.3:
                world.scheduler.after(dice.uniform(at_s, MARKS_S), partial(mark, host, "clear"))
        victims = [primary, *dice.sample(standbys, min(len(standbys), dice.choice((0, 0, 1))))]
        for host in victims:
            length_s = dice.uniform(0.5, 2) * world.timings_to.ttl_s
            name = dice.choice(OF_PRIMARIES) if host is primary else "power-loss"
            strike = partial(self._faults.strike_by_name, name, host, length_s)
            world.scheduler.after(dice.uniform(0, MARKS_S + 1), strike)
        world.run(MARKS_S + 1 + 2 * world.timings_to.ttl_s)
