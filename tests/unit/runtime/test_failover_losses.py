"""After a failover, whole agents in memory stop the logical replication that would skip changes (C1, C4)."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.support.memory_postgres import MemoryPostgres
from tests.support.requests import let_decide, place
from tests.support.world import World

from failover_agent.core.model import Mode
from failover_agent.core.replication.slots import Slot, Subscription
from failover_agent.errors import SubscriptionDisabled
from failover_agent.runtime.slots import EVERY_S

pytestmark = pytest.mark.guard

WAITS = Subscription(1, "waits", "shop", True, "on")
LOCAL = Subscription(2, "local", "shop", True, "local")
CDC = Slot("cdc", 50, logical=True, failover=True)


def cluster(mode: Mode, *more: str) -> World:
    """db1 is the primary. db2 has a copy of one of its two slots."""
    world = World("db1", "db2", *more, mode=mode)
    assert world.bring_up() == "db1"
    for name in world.nodes:
        world.postgres(name).subscriptions = (WAITS, LOCAL)
    world.postgres("db1").logical = (CDC, replace(CDC, name="new"))
    world.postgres("db2").logical = (replace(CDC, synced=True),)
    world.run(2 * EVERY_S)
    return world


def left_on_db2(world: World) -> list[str]:
    world.run_until(lambda: world.acknowledges("db2"))
    world.run(2 * EVERY_S)
    postgres = world.postgres("db2")
    return [*(one.name for one in postgres.subscriptions if one.enabled), *(s.name for s in postgres.logical)]


@pytest.mark.parametrize(
    ("mode", "left", "lost"), [("quorum", ["waits", "cdc"], "new"), ("async", [], "cdc,new")]
)
def test_a_failover_stops_what_may_be_ahead_of_the_new_primary(
    mode: Mode, left: list[str], lost: str
) -> None:
    world = cluster(mode)

    world.power_off("db1")

    assert left_on_db2(world) == left
    assert [(node, said["slots"]) for node, said in world.said("slots-lost")] == [("db2", lost)]


@pytest.mark.parametrize("mode", ["quorum", "async"])
def test_a_switchover_stops_nothing(mode: Mode) -> None:
    world = cluster(mode)

    place(world.nodes["db1"].agent, "switchover", to="db2")

    assert left_on_db2(world) == ["waits", "local", "cdc"]


@pytest.mark.parametrize(
    ("is_behind", "left"), [(False, ["waits", "local", "cdc"]), (True, ["waits", "cdc"])]
)
def test_a_crashed_primarys_offer_counts_only_with_all_wal(is_behind: bool, left: list[str]) -> None:
    world = cluster("quorum")
    world.clients_write = False
    world.run(10)
    world.postgres("db2").replays = not is_behind
    world.postgres("db1").disk.end += 1  # a commit that waited for no standby
    world.replicate()

    world.postmaster_dies("db1")

    assert left_on_db2(world) == left
    assert [said["to"] for _, said in world.said("handed-over")] == ["db2"]


@pytest.mark.parametrize(("is_behind", "left"), [(False, ["waits", "local", "cdc"]), (True, [])])
def test_a_demotion_by_pacemaker_counts_only_with_all_wal(
    monkeypatch: pytest.MonkeyPatch, is_behind: bool, left: list[str]
) -> None:
    world = cluster("async")
    let_decide(world, "pacemaker")
    for node in world.nodes.values():
        node.agent.ask_for_pacemaker("monitor", "")
    stop = MemoryPostgres.stop

    def commit_and_stop(postgres: MemoryPostgres, timeout_s: float) -> None:
        postgres.disk.end += 1  # after the agent's last look at the running server
        stop(postgres, timeout_s)

    monkeypatch.setattr(MemoryPostgres, "stop", commit_and_stop)
    world.clients_write = False
    world.run(2 * EVERY_S)
    world.postgres("db2").replays = not is_behind

    world.nodes["db1"].agent.ask_for_pacemaker("demote", "")
    world.power_off("db1")
    world.nodes["db2"].agent.ask_for_pacemaker("promote", "")

    assert left_on_db2(world) == left


def test_a_claimant_that_gives_way_passes_on_what_the_failover_has_lost() -> None:
    world = cluster("quorum", "db3")
    world.postgres("db3").logical = (replace(CDC, synced=True), replace(CDC, name="new", synced=True))
    world.postgres("db3").refuse_promotion = True
    world.clients_write = False
    world.run(10)

    world.power_off("db1")

    assert left_on_db2(world) == ["waits", "cdc"]
    assert "give-way" in world.rules_of("db3")


def test_a_former_primary_that_missed_its_successors_commits_drops_its_own_slots() -> None:
    world = cluster("async")
    world.power_off("db1")
    world.power_off("db2")
    world.postgres("db2").logical = (replace(CDC, left_over=True), replace(CDC, name="of_the_standby"))

    world.power_on("db2")

    assert left_on_db2(world) == ["of_the_standby"]


@pytest.mark.parametrize("point", ["claimed-before-bind", "promoted-before-publish", "opened-before-record"])
@pytest.mark.parametrize("with_host", [False, True])
def test_a_new_primary_that_dies_first_still_stops_them(point: str, with_host: bool) -> None:
    world = cluster("async")
    world.die_at(point, with_host=with_host)

    world.power_off("db1")
    world.run(30)

    assert left_on_db2(world) == []


def test_a_disabled_subscription_is_reported_until_it_is_enabled_and_then_left_alone() -> None:
    world = cluster("quorum")
    world.power_off("db1")
    left_on_db2(world)

    def reported() -> list[str]:
        world.end_agent("db2")
        world.start_agent("db2")
        world.run(3 * EVERY_S)
        problems = world.nodes["db2"].agent.context.journal.problems()
        return [problem.object for problem in problems if isinstance(problem, SubscriptionDisabled)]

    assert reported() == ["subscription local in shop"]
    world.postgres("db2").subscriptions = (WAITS, LOCAL)
    assert reported() == []
    assert world.postgres("db2").subscriptions == (WAITS, LOCAL)
