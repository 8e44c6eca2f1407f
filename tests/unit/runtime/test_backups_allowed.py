"""A backup runs beside the primary alone, and knows by the epoch when that one was replaced."""

from __future__ import annotations

from tests.support.world import World


def allowed(world: World) -> dict[str, object]:
    """The epoch by each node that allows a backup."""
    answers = {name: node.agent.may_back_up() for name, node in world.nodes.items() if node.up}
    return {name: answer["epoch"] for name, answer in answers.items() if answer["may"]}


def test_after_a_failover_only_the_new_primary_allows_it_in_a_later_epoch(world: World) -> None:
    before = allowed(world)
    assert list(before) == ["db1"]

    world.power_off("db1")
    world.run_until(lambda: bool(allowed(world)))
    (now,) = allowed(world).items()

    assert now[0] == world.primary() != "db1"
    assert isinstance(before["db1"], int)
    assert now[1] == before["db1"] + 1


def test_one_that_no_longer_reaches_the_store_allows_it_until_its_lease_ends(world: World) -> None:
    world.no_api.update(world.nodes)
    world.run(world.timings.ttl_s)

    assert allowed(world) == {}


def test_while_postgresql_stops_for_the_next_primary_the_answer_says_that_it_does_not_serve(
    world: World,
) -> None:
    db1 = world.nodes["db1"].agent
    assert db1.may_back_up()["serves"]

    db1.context.keeper.shut_and_disconnect()

    assert (db1.may_back_up()["may"], db1.may_back_up()["serves"]) == (True, False)
