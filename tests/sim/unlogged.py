"""Runs in which every primary has unlogged rows, and the whole cluster is stopped and started (N10)."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from failover_agent.core.model import ServerState
from tests.sim.faults import Faults
from tests.sim.health import primary_of
from tests.sim.host import Host
from tests.sim.unlogged_postgres import UnloggedPostgres

if TYPE_CHECKING:
    from tests.sim.world import World

SHUTDOWN_S = 10.0
AT_THE_PROMOTION = (
    *("", "", "agent-killed", "agent-stopped", "pause", "power-loss"),
    *("isolated", "store-away", "disk-hangs", "starts-fail"),
)


class StopAndStart:
    """The primary shuts down cleanly, all hosts are powered off, and faults meet their start."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._dice = world.dice_for("stop and start")
        self.faults = Faults(world, world.dice_for("faults"))

    def run(self) -> None:
        world = self._world
        primary = primary_of(world)
        assert primary is not None, "the cluster is healthy"
        self._stop(primary)

        ttl_s = world.timings.ttl_s
        for host in world.in_service():
            off_s = 1.0 if host is primary else self._dice.uniform(1.0, 3 * ttl_s)
            self.faults.strike_by_name("power-loss", host, off_s)

        if fault := self._dice.choice(AT_THE_PROMOTION):
            strike = partial(self.faults.strike_by_name, fault, length=self._dice.uniform(0.2, 3) * ttl_s)
            moment = self._dice.choice(("promote", "promoted-offline"))
            self.faults.trigger_at(moment, lambda host: world.scheduler.after(0.0, partial(strike, host)))
        if self._dice.random() < 0.5:
            self.faults.unleash(4 * ttl_s)
        world.run(6 * ttl_s)

    def _stop(self, primary: Host) -> None:
        postgres = primary.postgres
        assert isinstance(postgres, UnloggedPostgres)
        assert primary.life is not None
        primary.life.kill()
        postgres.shut_down_with_the_host()
        self._world.run(SHUTDOWN_S, lambda: postgres.state is ServerState.STOPPED)
