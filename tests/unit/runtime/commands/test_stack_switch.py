"""Who decides about failovers is switched while the cluster runs, by one write of the lease (D5)."""

from __future__ import annotations

import pytest
from tests.support.quorum import three
from tests.support.requests import give, let_decide

from failover_agent.core.requests import Impossible


def test_one_write_changes_the_stack_from_any_node_and_shuts_no_client_out() -> None:
    world = three("quorum")
    openings = len(world.nodes["db1"].gate.openings)
    before = world.lease()
    assert let_decide(world, "pacemaker").before == "agents"
    assert (world.lease().stack, world.lease().schema_version) == ("pacemaker", 4)
    assert let_decide(world, "pacemaker").before is None
    assert let_decide(world, "agents").before == "pacemaker"
    assert (world.lease().stack, world.lease().schema_version) == ("agents", before.schema_version)
    assert len(world.nodes["db1"].gate.openings) == openings


def test_without_a_pacemaker_it_is_refused_and_nothing_is_changed() -> None:
    world = three("quorum")
    world.nodes["db1"].pacemaker.runs = False
    answer = give(world.nodes["db1"].agent, "stack", stack="pacemaker")
    assert (answer["ok"], answer["error"]) == (False, "PacemakerSilent")
    assert world.lease().stack == "agents"


def test_without_a_holder_any_node_gives_the_decision_back_to_the_agents() -> None:
    """Two zones are lost, and with them Pacemaker's quorum."""
    world = three("async")
    let_decide(world, "pacemaker")
    world.power_off("db1")
    world.power_off("db2")
    agent = world.nodes["db3"].agent
    assert not give(agent, "stack", stack="agents")["ok"]  # its lease has not ended yet
    world.run(30)
    assert not world.acknowledges("db3")
    assert not give(agent, "stack", stack="pacemaker")["ok"]
    assert give(agent, "stack", stack="agents")["ok"]
    world.run_until(lambda: world.acknowledges("db3"))


def test_another_word_is_impossible() -> None:
    with pytest.raises(Impossible):
        give(three("async").nodes["db1"].agent, "stack", stack="patroni")


def test_the_primary_archives_and_backs_up_all_the_while() -> None:
    """Goal: the archive has no gap from it, and a backup that runs goes on."""
    world = three("quorum")
    agent, epoch = world.nodes["db1"].agent, world.lease().epoch
    for stack in ("pacemaker", "agents"):
        let_decide(world, stack)
        for _tenth in range(50):
            assert agent.may_archive("000000010000000000000003")["may"]
            assert (agent.may_back_up()["may"], agent.may_back_up()["epoch"]) == (True, epoch)
            world.run(0.1)
