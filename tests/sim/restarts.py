"""A planned restart of the primary's agent (L8), which may take too long or meet another fault.

By chance of its own: runs without this story go as they went before it was written.
"""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

from failover_agent.core.timings import RESTART_TTL_S
from tests.sim.backlogs import roles

if TYPE_CHECKING:
    from tests.sim.faults import Faults
    from tests.sim.world import World

SHARE = 0.15  # of the runs
OF_THE_PRIMARY = (
    *("isolated", "store-away", "answers-lost", "zombie-writes", "store-slow"),
    *("pause", "power-loss", "postmaster-dies"),
    *("agent-stopped",) * 4,  # only the kernel closes the gate then
)
OF_STANDBYS = ("agent-killed", "store-away", "isolated")


class Restarts:
    def __init__(self, world: World, dice: random.Random, faults: Faults) -> None:
        self._world = world
        self._dice = dice
        self._faults = faults

    def unleash(self, seconds: float) -> None:
        if self._dice.random() < SHARE:
            self._world.scheduler.after(self._dice.uniform(0.1, 0.6) * seconds, self._begin)

    def _begin(self) -> None:
        dice, after, strike = self._dice, self._world.scheduler.after, self._faults.strike_by_name
        primary, standbys = roles(self._world)
        life = primary.life if primary is not None else None
        if primary is None or life is None or life.agent is None:
            return
        life.away_s = dice.uniform(0.2, 3.0 if dice.random() < 0.7 else 1.2 * RESTART_TTL_S)
        life.agent.stop()
        name, length = dice.choice(OF_THE_PRIMARY), dice.uniform(0.5, 3) * self._world.timings.ttl_s

        def at_the_next_renewal() -> None:
            self._faults.trigger_at("renewal", lambda host: after(0.0, lambda: strike(name, host, length)))

        moment = dice.random()
        if moment < 0.25:  # it writes the extension
            at_the_next_renewal()
        elif moment < 0.5:
            after(dice.uniform(0, life.away_s), lambda: strike(name, primary, length))
        else:  # the next run ends the extension
            after(life.away_s, at_the_next_renewal)
        if standbys and dice.random() < 0.5:
            standby, other = dice.choice(standbys), dice.choice(OF_STANDBYS)
            after(dice.uniform(0, life.away_s), lambda: strike(other, standby, length))
