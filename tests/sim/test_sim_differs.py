"""Under writes, a node whose data differs is passed over without losing a commit (S12)."""

from __future__ import annotations

from itertools import count

import pytest

from tests.sim.differing import mark
from tests.sim.health import is_healthy, primary_of
from tests.sim.run import threaded_modules
from tests.sim.sched import threading_of
from tests.sim.world import World


@pytest.mark.parametrize("marked", [0, 1])
@pytest.mark.parametrize("under_pacemaker", [False, True])
def test_the_intact_standby_takes_over_although_it_lags(marked: int, under_pacemaker: bool) -> None:
    """If the marked one acknowledged commits meanwhile, it alone would have them, and would have to win."""

    def suits(w: World) -> bool:
        is_plain = w.pacemaker_decides if under_pacemaker else not (w.pacemaker or w.history.waits_for_fences)
        return bool(is_plain) and (w.mode, w.profile, len(w.in_service())) == ("quorum", "balanced", 3)

    world = next(filter(suits, map(World, count(1))))
    with threading_of(world.scheduler, threaded_modules()):
        assert world.run(60, lambda: world.scheduler.now > 20 and is_healthy(world))
        primary = primary_of(world)
        assert primary is not None
        standbys = [host for host in world.in_service() if host is not primary]
        mark(standbys.pop(marked))
        world.run(10)
        world.receivers[standbys[0].name].lags = True
        world.run(0.5)

        primary.power_off()
        world.receivers[standbys[0].name].lags = False

        assert world.run(90, lambda: primary_of(world) is not None)
        assert (primary_of(world), world.lost) == (standbys[0], set())
        world.close()
