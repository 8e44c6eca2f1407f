"""A drained standby leaves the sync set and loses its readers before it stops (S10)."""

from __future__ import annotations

import pytest
from tests.support.requests import give, place
from tests.support.world import World

from failover_agent.core.model import Endpoint, Mode
from failover_agent.core.network.endpoints import CALM_S
from failover_agent.core.replication.quorum import NO_QUORUM, waits
from failover_agent.core.replication.sync_choice import Standby, choose

READER = Endpoint("reader", "172.16.52.2", 5432, "reader")
POOL = Endpoint("pool", "172.16.52.3", 9999, "pool")
TWO, THREE = ("db1", "db2"), ("db1", "db2", "db3")


def cluster(names: tuple[str, ...], mode: Mode = "quorum") -> World:
    world = World(*names, mode=mode, heartbeats=True, leave_after_s=3600, endpoints=(READER, POOL))
    assert world.bring_up() == "db1"
    world.run(CALM_S + 5)
    world.events.clear()
    return world


def drain(world: World, name: str = "db2", **words: object) -> dict[str, object]:
    return give(world.nodes[name].agent, "drain", **words)


def routed_to(world: World) -> set[str]:
    return {target.removeprefix("eni-") for tables in world.led.values() for target in tables.values()}


def is_drained(world: World, name: str = "db2") -> bool:
    return world.nodes[name].agent.report().drained


@pytest.mark.parametrize(
    ("names", "mode"), [(TWO, "quorum"), (THREE, "quorum"), (THREE, "strict"), (TWO, "async")]
)
def test_nothing_relies_on_a_standby_when_drain_returns(names: tuple[str, ...], mode: Mode) -> None:
    world = cluster(names, mode)
    assert "db2" in routed_to(world)
    assert ("db2" in world.lease().sync.members) == (mode != "async")

    assert drain(world)["left_sync_set"] is True

    assert world.lease().sync.members == world.postgres("db1").waits.members == names[2:]
    assert "db2" not in routed_to(world)
    assert world.postgres("db2").streaming


def test_the_lease_lets_go_of_the_only_standby_before_postgresql_does() -> None:
    world = cluster(TWO)

    drain(world)

    assert [e for _, _, e, _ in world.events if e in ("sync-set", "waits-for")] == ["sync-set", "waits-for"]


def test_a_standby_in_the_primarys_zone_replaces_a_drained_one_in_the_other_zone() -> None:
    def chosen(drained: bool) -> tuple[str, ...]:
        standbys = [Standby("near", "a", fit=True), Standby("far", "b", fit=True, drained=drained)]
        return choose("strict", "a", standbys, waits(["far"], 1), 10).wanted.members

    assert (chosen(False), chosen(True)) == (("far",), ("near",))


def test_strict_mode_refuses_to_drain_its_last_standby_and_changes_nothing() -> None:
    world = cluster(THREE, "strict")
    assert drain(world, "db3")["ok"]

    assert drain(world)["error"] == "DrainRefused"
    assert not is_drained(world)


def test_a_forced_drain_in_strict_mode_moves_only_the_readers() -> None:
    world = cluster(TWO, "strict")

    assert drain(world, force=True)["left_sync_set"] is False
    assert world.postgres("db1").waits == waits(["db2"], 1)
    assert routed_to(world) == {"db1"}


def test_strict_mode_falls_back_on_a_drained_standby_and_quorum_mode_does_not() -> None:
    standbys = [Standby("db2", "b", fit=True, drained=True), Standby("db3", "c", fit=True, silent_s=11)]

    assert choose("strict", "a", standbys, waits(["db3"], 1), 10).wanted == waits(["db2"], 1)
    assert choose("quorum", "a", standbys, waits(["db3"], 1), 10).wanted == NO_QUORUM


def test_the_primary_is_not_drained() -> None:
    world = cluster(TWO)

    assert drain(world, "db1", force=True)["error"] == "DrainRefused"
    assert not is_drained(world, "db1")


def test_a_drain_that_the_primary_cannot_confirm_fails_in_time() -> None:
    world = cluster(THREE)
    world.cut_links.add(frozenset({"db1", "db2"}))
    began = world.clock.now()

    assert drain(world, force=True, timeout_s=3)["error"] == "DrainRefused"
    assert world.clock.now() - began < 4


def test_a_drain_is_not_confirmed_while_the_routes_cannot_move() -> None:
    world = cluster(TWO)
    world.no_ec2.add("db1")

    assert drain(world, timeout_s=8)["error"] == "DrainRefused"
    assert world.lease().sync.members == ()


@pytest.mark.parametrize("restarted", TWO)
def test_a_drain_survives_an_agent_restart_and_ends_with_undrain(restarted: str) -> None:
    world = cluster(TWO)
    drain(world)
    world.end_agent(restarted)
    world.run(1)
    world.start_agent(restarted)
    world.run(CALM_S + 5)
    assert (world.lease().sync.members, routed_to(world)) == ((), {"db1"})

    assert [drain(world, end=True)["changed"] for _ in range(2)] == [True, False]

    world.run_until(lambda: world.lease().sync.members == ("db2",) and "db2" in routed_to(world))


def test_a_drain_ends_with_the_next_boot() -> None:
    world = cluster(TWO)
    drain(world)
    world.power_off("db2")
    world.run(5)
    world.power_on("db2")

    world.run_until(lambda: world.lease().sync.members == ("db2",))


def test_a_drained_standby_is_no_switchover_target() -> None:
    world = cluster(TWO, "async")
    drain(world)

    ticket = place(world.nodes["db1"].agent, "switchover", to="db2")
    world.run_until(ticket.done.is_set)

    assert ticket.error is not None
    assert world.primary() == "db1"


def test_the_other_standby_takes_over_without_the_drained_one() -> None:
    world = cluster(THREE)
    drain(world)
    world.power_off("db2")
    world.power_off("db1")

    world.run_until(lambda: world.acknowledges("db3"))


def test_in_async_mode_a_drained_standby_still_takes_over_and_that_ends_its_drain() -> None:
    world = cluster(TWO, "async")
    drain(world)
    world.power_off("db1")

    world.run_until(lambda: world.acknowledges("db2") and not is_drained(world))


@pytest.mark.parametrize("timeout_s", [0, -1, 101, "5", True, float("nan")])
def test_an_impossible_timeout_is_refused(timeout_s: object) -> None:
    with pytest.raises(ValueError, match="timeout_s"):
        drain(World(*TWO), timeout_s=timeout_s)
