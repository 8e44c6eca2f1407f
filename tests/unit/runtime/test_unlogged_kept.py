"""The primary of a cluster that was shut down cleanly is promoted with its unlogged rows (N10)."""

from __future__ import annotations

import pytest
from tests.support.safety import overlapping_gates
from tests.support.world import World

pytestmark = pytest.mark.guard

CARTS = ("shop.public.carts",)


def stopped(*names: str, is_clean: bool = True) -> World:
    world = World(*names)
    assert world.bring_up() == "db1"
    world.postgres("db1").disk.unlogged = CARTS
    world.run(5)
    if is_clean:
        world.postgres("db1").stop(10.0)
    for name in names:
        world.power_off(name)
    return world


def start(world: World) -> None:
    for name in world.nodes:
        world.power_on(name)
    world.run_until(world.is_healthy)


@pytest.mark.parametrize("names", [("db1",), ("db1", "db2", "db3")])
@pytest.mark.parametrize("is_clean", [True, False])
def test_the_rows_stay_unless_it_crashed(names: tuple[str, ...], is_clean: bool) -> None:
    world = stopped(*names, is_clean=is_clean)

    start(world)

    assert (world.primary(), world.postgres("db1").disk.unlogged) == ("db1", CARTS if is_clean else ())
    assert (world.lease().epoch, world.lease().timeline, overlapping_gates(world)) == (2, 2, [])
    assert [values["epoch"] for _, values in world.said("recorded")][-1] == 2, "N2"


def test_a_failure_to_keep_them_is_logged_and_delays_no_start() -> None:
    world = stopped("db1")
    world.postgres("db1").refuse_links = True

    start(world)

    assert (world.postgres("db1").disk.unlogged, len(world.said("unlogged-not-kept"))) == ((), 1)


def test_it_does_not_start_as_primary_once_the_lease_is_lost() -> None:
    world = stopped("db1")
    postgres = world.postgres("db1")
    postgres.starts.clear()
    postgres.when_promoted = lambda: world.nodes["db1"].agent.context.keeper.lapse("it is a test")

    world.power_on("db1")
    world.run_until(lambda: "promote offline" in postgres.starts)

    assert "primary" not in postgres.starts
    postgres.when_promoted = lambda: None
    world.run_until(world.is_healthy)
    assert postgres.disk.unlogged == CARTS
