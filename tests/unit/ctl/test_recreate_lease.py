"""A deleted lease is written again so that the agents lose no commit, or wait for an operator."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import pytest
from tests.support.one_agent import OneAgent
from tests.support.requests import give, switch_over
from tests.support.safety import assert_safe, serving
from tests.support.world import World

from failover_agent.core.failover.promotion import PromotionStatus
from failover_agent.core.model import Absent, LeaseItem, Mode
from primacy.node.ctl import recreate_lease
from primacy.node.ctl.recreate_lease import finish, paired, restore_promotions, unclaimable
from primacy_base.common.errors import Failure


def without_lease(mode: Mode = "quorum") -> World:
    """db1 was the primary, and db3 lacks its last commits. In async mode db2 does too."""
    world = World("db1", "db2", "db3", mode=mode)
    world.bring_up()
    world.run(1)
    world.lagging |= {"db2", "db3"} if mode == "async" else {"db3"}
    world.run(0.5)
    world.store.delete()
    world.run_until(lambda: "lease-missing" in world.rules_of("db1"))
    world.run(1)
    world.lagging.clear()
    return world


def status(world: World) -> dict[str, Any]:
    return json.loads(json.dumps(world.nodes["db3"].agent.cluster()))


def seconds(world: World) -> Iterator[None]:
    return (world.run(1) for _ in range(5))


def reboot_all(world: World) -> None:
    for name in world.nodes:
        world.power_off(name)
        world.power_on(name)


def recreate(world: World, *without: str) -> None:
    first = unclaimable(status(world), "c", world.timings.ttl_s, without)
    restore_promotions(world.store, status(world), without)
    world.store.write(first, only_if=Absent())
    finish(world.store, first, lambda: status(world), without, seconds(world))


@pytest.mark.parametrize(("mode", "reboot"), [("async", False), ("quorum", False), ("async", True)])
def test_the_new_primary_has_every_commit(mode: Mode, reboot: bool) -> None:
    world = without_lease(mode)
    if reboot:
        reboot_all(world)
    world.run(1)
    acknowledged = world.acknowledged["db1"]
    assert status(world)["holder"] == ""

    recreate(world)

    assert world.postgres(world.bring_up()).disk.history[-1].lsn >= acknowledged
    assert world.lease().mode == mode
    assert_safe(world)


@pytest.mark.parametrize("reboot", [False, True])
def test_after_the_table_is_lost_no_former_primary_counts_as_abandoned(reboot: bool) -> None:
    world = World("db1", "db2", "db3", mode="quorum")
    switch_over(world, "db3", "db2")
    starts = {name: len(world.postgres(name).starts) for name in world.nodes}
    world.store.delete(with_notes=True)
    world.run_until(lambda: "lease-missing" in world.rules_of("db2"))
    if reboot:
        reboot_all(world)
    world.run(2)
    acknowledged = world.acknowledged["db2"]

    recreate(world)

    assert world.postgres(world.bring_up()).disk.history[-1].lsn >= acknowledged
    assert not [
        one for name, n in starts.items() for one in world.postgres(name).starts[n:] if "clone" in one
    ]
    assert_safe(world)


@pytest.mark.parametrize(("timeline", "recorded"), [(2, {"history#3"}), (3, {"history#2", "history#3"})])
def test_an_earlier_promotion_is_restored_only_if_its_node_has_followed_a_later_one(timeline, recorded):
    world = without_lease()
    world.store.delete(with_notes=True)
    earlier, latest, _ = (seen := status(world))["members"]
    earlier["timeline"], earlier["data"]["promotion"] = timeline, [2, 2, 100, "a"]
    latest["timeline"], latest["data"]["promotion"] = 3, [3, 3, 200, "b"]

    restore_promotions(world.store, seen, ())

    assert set(world.store.records("history#")) == recorded


@pytest.mark.parametrize(
    ("other_timeline", "survives", "is_restored"), [(2, 1, True), (3, 1, False), (2, 3, False)]
)
def test_the_last_reported_promotion_is_restored_unless_the_cluster_went_further(
    other_timeline, survives, is_restored
):
    world = without_lease()
    world.store.put_record(f"history#{survives}", {"node": "db3", "timeline": "1", "fork": "0", "digest": ""})
    promoted, other, _ = (seen := status(world))["members"]
    promoted["timeline"], promoted["data"]["promotion"] = 2, [2, 2, 100, "a"]
    other["timeline"] = other_timeline

    restore_promotions(world.store, seen, ())

    assert ("history#2" in world.store.records("history#")) is is_restored


def test_no_epoch_or_timeline_of_a_reported_or_recorded_promotion_is_used_again() -> None:
    seen = status(without_lease())
    seen["members"][0]["data"]["promotion"] = [5000, 2, 100, "a"]

    reported, recorded = unclaimable(seen, "c", 5, ["db1"]), unclaimable(seen, "c", 5, (), {9000: 7})

    assert (reported.epoch > 5000, reported.highest_timeline) == (True, 2)
    assert (recorded.epoch > 9000, recorded.highest_timeline) == (True, 7)


def test_a_last_primary_that_returns_before_the_loss_is_accepted_keeps_its_commits() -> None:
    world = World("db1", "db2", "db3", mode="async")
    switch_over(world, "db2")
    world.lagging |= {"db1", "db3"}
    world.run(1)
    world.power_off("db2")
    world.store.delete(with_notes=True)
    world.lagging.clear()
    world.run(3)
    acknowledged = world.acknowledged["db2"]
    recreate(world, "db2")
    world.power_on("db2")

    finish(world.store, world.lease(), lambda: status(world), (), seconds(world))

    assert world.postgres(world.bring_up()).disk.history[-1].lsn >= acknowledged
    assert_safe(world)


def test_a_former_primary_that_returns_as_a_running_standby_has_its_promotion_restored() -> None:
    world = World("db1", "db2", "db3", mode="quorum")
    switch_over(world, "db2", "db1")
    world.end_agent("db2")
    world.store.delete(with_notes=True)
    world.run(15)
    recreate(world, "db2")
    world.start_agent("db2")
    world.run(5)

    finish(world.store, world.lease(), lambda: status(world), (), [None])

    assert world.store.records("history#")["history#2"]["node"] == "db2"


@pytest.mark.parametrize(("timeline", "is_advised"), [(1, True), (2, False), (None, False)])
def test_leaving_out_a_node_is_advised_only_if_another_has_a_later_timeline(timeline, is_advised) -> None:
    world = without_lease()
    stopped, standby, _ = (seen := status(world))["members"]
    stopped["timeline"], standby["timeline"] = timeline, 2

    with pytest.raises(Failure) as raised:
        finish(world.store, unclaimable(seen, "c", 5, ()), lambda: seen, (), [None])

    assert ("--without db1" in raised.value.hint) is is_advised


def test_without_the_last_primary_no_node_serves_until_the_loss_is_accepted() -> None:
    world = without_lease()
    world.power_off("db1")
    world.run(3)
    with pytest.raises(Failure, match="the data of db1 is unknown"):
        recreate(world)

    recreate(world, "db1")
    world.run(8)
    assert serving(world) == []

    assert give(world.nodes["db2"].agent, "failover", to="db2", accept_loss=True)["ok"]
    assert world.bring_up() == "db2"


@pytest.mark.parametrize(("term", "state", "mode"), [(3, "writer", "quorum"), (4, "standby", "async")])
def test_in_a_pair_the_term_says_whether_the_cluster_writes(term: int, state: str, mode: str) -> None:
    item = LeaseItem("east", "1", None, 1, "t", 6.0, 1, 0, mode="quorum")

    written = paired(item, "east", "west", term)

    assert (written.pairing.state, written.pairing.term, written.mode) == (state, term, mode)
    with pytest.raises(Failure, match="--term"):
        paired(item, "east", "west", None)


def test_a_standby_cluster_keeps_the_mode_and_the_term_that_its_agent_remembers() -> None:
    item, seen = unclaimable(status(without_lease("async")), "c", 5, ()), {"term": 4, "mode": "quorum"}

    assert paired(item, "east", "west", 4, seen).pairing.mode == "quorum"
    with pytest.raises(Failure, match="--term 4"):
        paired(item, "east", "west", 3, seen)


def test_the_command_asks_continues_after_an_interruption_and_overwrites_nothing(
    agent: OneAgent, monkeypatch
) -> None:
    world = without_lease("async")
    agent.answers["/cluster"] = lambda _: status(world)
    monkeypatch.setattr(recreate_lease, "lease_store", lambda _: world.store)
    monkeypatch.setattr(recreate_lease, "START_S", 0.0)
    assert (agent.run("recreate-lease").exit_code, world.store.read()) == (1, None)

    assert agent.run("recreate-lease", "--yes").exit_code == 1, "db1 has not started yet"
    world.run(8)
    assert serving(world) == []
    done = agent.run("recreate-lease", "--yes", "--json")
    written = world.lease()
    again = agent.run("recreate-lease", "--yes", "--json")

    assert json.loads(done.stdout)["node"] == written.released_by == "db1"
    assert (json.loads(again.stdout)["error"], world.lease()) == ("LeaseNotRecreated", written)


def test_a_standby_cluster_sees_a_promotion_that_is_restored_after_it_has_read_the_history() -> None:
    world = World("db1", "db2", "db3", mode="async")
    switch_over(world, "db2", "db1")
    agent, entry = world.nodes["db2"].agent, world.store.records("history#")["history#2"]
    seen, judge = agent.loop.seen, agent.context.promotions.judge
    lease = replace(seen.lease, item=paired(world.lease().but(epoch=1003), "east", "west", 4))
    world.end_agent("db2")
    world.store.delete(with_notes=True)
    assert judge(seen.server, lease) is PromotionStatus.ABANDONED

    world.store.put_record("history#2", entry)
    world.run(1)

    assert judge(seen.server, lease) is PromotionStatus.IN_LINE
