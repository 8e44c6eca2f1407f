"""Replicas in the simulation: they break no rule, and those that are off delay no failover (S11)."""

from __future__ import annotations

import pytest

from tests.sim.health import is_healthy, primary_of
from tests.sim.hunt import run_all
from tests.sim.replicas import FIRST_SEED, MOST_NODES
from tests.sim.run import threaded_modules
from tests.sim.sched import threading_of
from tests.sim.world import World

SEEDS = (FIRST_SEED, FIRST_SEED + 1, FIRST_SEED + 12)  # a major upgrade, the planted bugs' seed, 16 nodes
BY_MODE = {"async": 1112, "quorum": 6, "strict": 323}  # three nodes that have run before


def failover_s(seed: int, with_replicas: bool) -> float:
    """Return the simulated time from the primary's loss of power until another node may write."""
    world = World(seed, MOST_NODES - 3)
    if not with_replicas:
        world.history.replicas = ()  # the same hosts, of which no agent is told
    with threading_of(world.scheduler, threaded_modules()):
        world.run(2 * world.timings.ttl_s)
        assert is_healthy(world)
        primary, began = primary_of(world), world.scheduler.now
        assert primary is not None
        primary.power_off()
        assert world.run(60, lambda: primary_of(world) is not None)
        world.close()
    return world.scheduler.now - began


@pytest.mark.slow
def test_replicas_that_come_and_go_show_no_anomaly() -> None:
    found = {r.seed: r.anomalies for r in run_all(SEEDS) if r.anomalies}
    assert found == {}, f"again: ./run sim --seeds 1 --seed {min(found)}"


@pytest.mark.parametrize("mode", BY_MODE)
def test_thirteen_replicas_that_are_off_delay_no_failover(mode: str) -> None:
    seed = BY_MODE[mode]

    assert (World(seed).mode, len(World(seed).hosts)) == (mode, 3)
    assert failover_s(seed, with_replicas=True) == pytest.approx(failover_s(seed, with_replicas=False))
