"""After a failover, whole agents in memory stop the logical replication that would skip changes (C1, C4)."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.support.requests import place
from tests.support.world import World

from failover_agent.core.model import Mode
from failover_agent.core.replication.slots import Slot, Subscription
from failover_agent.errors import SubscriptionDisabled
from failover_agent.runtime.slots import EVERY_S

pytestmark = pytest.mark.guard

WAITS = Subscription(1, "waits", "shop", True, "on")
LOCAL = Subscription(2, "local", "shop", True, "local")
CDC = Slot("cdc", 50, logical=True, failover=True)


def cluster(mode: Mode) -> World:
    """db1 is the primary. db2 has a copy of one of its two slots."""
    world = World("db1", "db2", mode=mode)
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
