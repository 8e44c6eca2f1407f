"""Nodes that are to leave the cluster are marked nofailover first, as playbooks/shrink.yml does it."""

from __future__ import annotations

import pytest
from tests.support.requests import place
from tests.support.world import World

from failover_agent.core.model import Mode

LEAVE = ("db1", "db2")


@pytest.mark.parametrize("mode", ["async", "quorum"])
def test_nodes_that_stand_back_hand_over_to_one_that_stays_and_no_commit_waits_for_them(mode: Mode) -> None:
    world = World("db1", "db2", "db3", "db4", mode=mode, most_members=2)
    assert world.bring_up() == "db1"
    world.run(10)
    for name in LEAVE:
        world.nofailover.add(name)
        world.end_agent(name)
        world.start_agent(name)
        world.run(10)
    assert world.primary() == "db1", "a restart is no failover"

    place(world.nodes["db1"].agent, "switchover", to="")
    world.nodes["db1"].agent.wake()
    world.run_until(lambda: any(world.acknowledges(name) for name in ("db3", "db4")))
    world.run_until(world.is_healthy)
    world.run(10)

    assert not {*LEAVE} & {*world.lease().sync.members}
    for name in LEAVE:
        world.power_off(name)
    stays, before = world.primary(), world.lease().epoch
    assert stays in ("db3", "db4")
    world.run(1)
    assert world.acknowledges(stays), "commits wait for none of them"
    world.run(30)
    assert (world.primary(), world.lease().epoch) == (stays, before)
