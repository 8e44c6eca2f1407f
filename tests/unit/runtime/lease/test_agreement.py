"""Without DynamoDB, a passing fault ends if every member shows that it has not claimed (P6)."""

import pytest
from tests.support.safety import overlapping_gates
from tests.support.world import World

from failover_agent.errors import StoreUnreachable
from failover_agent.runtime.lease import claims

pytestmark = pytest.mark.guard


def on_promises(mode="quorum", nodes=("db1", "db2", "db3")):
    world = World(*nodes, mode=mode, failsafe=True)
    assert world.bring_up() == "db1"
    world.run(8)
    world.store.silence("away")
    world.run(8)
    return world


def lapse(world, standby="db3"):
    world.freeze(standby)
    world.run_until(lambda: world.said("lease-lost"))
    world.run(1)
    assert not world.acknowledges("db1")


def test_standbys_keep_their_readers_and_report_the_outage():
    world = on_promises()

    for _ in range(40):
        world.run(0.25)
        assert (world.reads("db2"), world.reads("db3")) == (True, True)
    assert world.rules_of("db2")[-1] == "store-silent"
    assert StoreUnreachable in map(type, world.nodes["db2"].agent.problems())


@pytest.mark.parametrize("mode", ["async", "quorum", "strict"])
def test_the_primary_starts_again_when_the_missing_standby_returns(mode):
    world = on_promises(mode)
    epoch = world.nodes["db1"].agent.keeper.held_lease().epoch
    lapse(world)

    world.thaw("db3")
    world.run_until(world.is_healthy, 20)
    world.store.answer()
    world.run(10)

    assert (world.primary(), world.lease().epoch) == ("db1", epoch)
    assert overlapping_gates(world) == []


def test_the_only_standby_follows_again_after_a_reboot():
    world = on_promises("strict", ("db1", "db2"))
    world.power_off("db2")
    world.run(10)

    world.power_on("db2")

    world.run_until(lambda: world.is_healthy() and world.reads("db2"), 30)


def test_a_crashed_primary_restarts_in_place_and_serves():
    world = on_promises()

    world.postmaster_dies("db1")

    world.run_until(world.is_healthy, 5)
    assert world.said("lease-lost") == []


def test_a_lapsed_lease_survives_a_restart_of_the_agent_but_not_a_reboot():
    for restart, resumes in ((World.start_agent, True), (World.power_on, False)):
        world = on_promises()
        lapse(world)
        restart(world, "db1")

        world.thaw("db3")
        world.run(15)

        assert world.acknowledges("db1") is resumes


@pytest.mark.parametrize(("later", "resumes"), [(0, True), (1, False)])
def test_a_claim_that_a_member_recorded_before_its_reboot_keeps_the_primary_stopped(later, resumes):
    world = on_promises()
    epoch = world.nodes["db1"].agent.keeper.held_lease().epoch
    lapse(world)
    world.nodes["db3"].state_files.save(claims.STATE_FILE, {"epoch": epoch + later, "token": "t"})

    world.thaw("db3")
    world.power_off("db3")
    world.power_on("db3")
    world.run(20)

    assert world.acknowledges("db1") is resumes


def test_a_removed_node_that_the_lease_still_lets_claim_keeps_the_primary_stopped():
    world = on_promises()
    lapse(world)

    del world._members["db3"]
    world.start_agent("db1")
    world.run(15)

    assert not world.acknowledges("db1")
    assert world.said("lease-resumed") == []


def test_a_claim_is_recorded_on_disk():
    world = World("db1", "db2", failsafe=True)
    world.bring_up()
    world.run(8)
    before = world.lease().epoch

    world.power_off("db1")
    world.run_until(lambda: world.lease().epoch > before)

    assert world.nodes["db2"].state_files.load(claims.STATE_FILE)["epoch"] == before + 1


def test_standbys_that_reach_the_store_are_not_asked_to_agree():
    world = on_promises()
    lapse(world)
    world.no_api.add("db1")
    world.store.answer()

    world.thaw("db3")

    world.run_until(lambda: world.acknowledges("db2") or world.acknowledges("db3"), 20)
    assert world.said("lease-resumed") == []
