"""In async mode a standby that answers heartbeats replaces a failed primary before the lease expires (F7)."""

from __future__ import annotations

import pytest
from tests.support.quorum import BALANCED
from tests.support.requests import place
from tests.support.safety import overlapping_gates
from tests.support.world import World

from failover_agent.json_values import encode

SOON_S = BALANCED.pulse_suspect_after_s


def asynchronous(*names: str, deaf: tuple[str, ...] = ()) -> World:
    world = World(*names, heartbeats=True, failsafe=True)
    world.deaf.update(deaf)
    assert world.bring_up() == "db1"
    world.run(10)
    return world


def isolate(world: World, name: str) -> None:
    world.no_api.add(name)
    world.cut_links |= {frozenset((name, other)) for other in world.nodes.keys() - {name}}


@pytest.mark.parametrize("hurt", [World.power_off, World.freeze, World.stop_agent, isolate])
def test_the_standby_takes_over_as_soon_as_in_quorum_mode(hurt) -> None:
    world = asynchronous("db1", "db2")

    hurt(world, "db1")

    assert SOON_S - BALANCED.pulse_s <= world.run_until(lambda: world.acknowledges("db2")) < SOON_S + 0.4
    assert overlapping_gates(world) == []


def test_a_standby_that_answers_no_heartbeats_waits_for_the_lease_to_expire() -> None:
    world = asynchronous("db1", "db2", deaf=("db2",))
    assert world.lease().early_claimants == ()

    world.power_off("db1")

    assert world.run_until(lambda: world.acknowledges("db2")) >= BALANCED.ttl_s - BALANCED.beat_s


@pytest.mark.parametrize("why", ["nofailover", "no_api"])
def test_the_gate_does_not_depend_on_a_standby_that_could_not_claim(why: str) -> None:
    world = asynchronous("db1", "db2", "db3")

    getattr(world, why).add("db3")
    world.stop_agent("db3")
    world.start_agent("db3")
    world.run(10)

    assert world.lease().early_claimants == ("db2",)


@pytest.mark.parametrize("after_s", [0.0, 0.4, 0.8, 1.2, 1.6])
def test_the_standby_with_the_most_wal_wins_however_old_the_reports_are(after_s: float) -> None:
    world = asynchronous("db1", "db2", "db3")
    world.run(after_s)
    world.lagging.add("db2")
    world.run(0.1)

    world.power_off("db1")
    world.run(3)

    assert world.acknowledges("db3")


def test_a_standby_that_is_down_delays_the_takeover_only_briefly() -> None:
    world = asynchronous("db1", "db2", "db3")
    world.power_off("db3")
    world.run(10)

    world.power_off("db1")

    assert world.run_until(lambda: world.acknowledges("db2")) < SOON_S + 1


def test_a_released_agent_can_read_an_item_without_the_list() -> None:
    assert "early_claimants" not in encode(asynchronous("db1", "db2", deaf=("db2",)).lease())


def test_losing_the_standby_does_not_close_the_gate_and_takes_it_off_the_list() -> None:
    world = asynchronous("db1", "db2")

    world.power_off("db2")

    for _ in range(50):
        world.run(0.1)
        assert world.acknowledges("db1")
    assert world.lease().early_claimants == ()


def test_a_primary_that_is_heard_serves_through_an_outage_of_dynamodb() -> None:
    world = asynchronous("db1", "db2")
    epoch = world.lease().epoch

    world.no_api.add("db1")

    for _ in range(100):
        world.run(0.2)
        assert world.acknowledges("db1")
    assert world.lease().epoch == epoch


def test_without_dynamodb_one_silent_claimant_closes_the_gate_although_another_answers() -> None:
    world = asynchronous("db1", "db2", "db3")

    world.no_api.add("db1")
    world.cut_links.add(frozenset(("db1", "db2")))
    world.run(SOON_S)

    assert not world.acknowledges("db1")


def test_no_node_may_claim_early_while_failover_is_paused() -> None:
    world = asynchronous("db1", "db2")
    assert world.lease().early_claimants == ("db2",)

    place(world.nodes["db1"].agent, "pause", pause=True)
    world.run(3)

    assert (bool(world.lease().paused), world.lease().early_claimants) == (True, ())
