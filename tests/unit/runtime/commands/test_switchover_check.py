"""A dry run predicts what a switchover does, and changes nothing."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
from tests.support.requests import give, place
from tests.support.world import World


def settled() -> World:
    world = World("db1", "db2", "db3")
    world.bring_up()
    world.run(5)
    return world


def check(world: World, to: str = "") -> dict[str, Any]:
    return give(world.nodes["db1"].agent, "switchover-check", to=to)


TROUBLES: dict[str, tuple[Callable[[World], object], list[str]]] = {
    "none": (lambda _: None, ["db2", "db3"]),
    "db2 is off": (lambda world: world.power_off("db2"), ["db3"]),
    "db2 does not stream": (lambda world: world.lagging.add("db2"), ["db3"]),
    "db2 cannot reach DynamoDB": (lambda world: world.no_api.add("db2"), ["db3"]),
    "neither streams": (lambda world: world.lagging.update(("db2", "db3")), []),
}


@pytest.mark.parametrize("to", ["", "db1", "db2", "db3"])
@pytest.mark.parametrize("trouble", TROUBLES)
def test_a_dry_run_changes_nothing_and_agrees_with_the_switchover(trouble: str, to: str) -> None:
    world, (cause, able) = settled(), TROUBLES[trouble]
    cause(world)
    world.run(20)
    starts = list(world.postgres("db1").starts)

    checked = check(world, to)
    world.run(2)

    assert (world.postgres("db1").starts, world.lease().epoch, world.said("order")) == (starts, 1, [])
    assert [s["name"] for s in checked["standbys"] if s["can_take_over"]] == able
    assert all(s["can_take_over"] != bool(s["why_not"]) for s in checked["standbys"])
    ticket = place(world.nodes["db1"].agent, "switchover", to=to)
    world.run_until(ticket.done.is_set)
    assert (checked["possible"], checked["target"]) == (
        not ticket.error,
        getattr(ticket.result, "target", ""),
    )


def test_a_dry_run_fails_while_another_switchover_is_in_progress() -> None:
    world = settled()
    place(world.nodes["db1"].agent, "switchover", to="db2")

    assert check(world)["possible"] is False


def test_the_primary_logs_who_ordered_a_switchover_before_it_acts() -> None:
    world = settled()
    before = len(world.events)

    give(world.nodes["db1"].agent, "switchover", to="db3", by="alice", reason="new kernel")

    _, node, event, said = world.events[before]
    assert (node, event) == ("db1", "order")
    assert said.pop("at")
    assert said == {"kind": "switchover", "by": "alice", "reason": "new kernel", "to": "db3", "epoch": 1}
