"""Marked data admits no client before its indexes are checked, and no other promotion waits for that (I1)."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.support.safety import serving
from tests.support.world import World
from tests.unit.runtime.test_restoring import EARLIER, order

from failover_agent.core.facts import indexes
from failover_agent.core.model import Pairing, Server, ServerState
from failover_agent.errors import PostgresFailed


def admitting(world: World) -> list[str]:
    return [name for name in world.nodes if world.answers(name)]


def checks(world: World) -> list[str]:
    return [name for name, values in world.said("job") if values == {"name": "indexes", "step": "begins"}]


@pytest.fixture
def restored() -> World:
    """A cluster whose restored data has an index that db1 cannot rebuild."""
    world = World("db1", "db2", "db3", mode="quorum")
    assert world.bring_up() == "db1"
    world.run(3)
    world.moments[EARLIER] = replace(world.postgres("db1").disk)
    world.run(3)
    world.postgres("db1").has_duplicates = True
    order(world)
    world.run_until(lambda: bool(checks(world)))
    return world


@pytest.mark.guard
def test_no_node_admits_a_client_to_restored_data_until_the_check_passes(restored: World) -> None:
    assert restored.stays(lambda: not admitting(restored), 35)
    assert "await-indexes" in restored.rules_of("db1")
    assert len(checks(restored)) == 4, "one attempt in ten seconds"

    restored.postgres("db1").has_duplicates = False
    restored.run_until(lambda: len(admitting(restored)) == 3)


@pytest.mark.guard
def test_restored_data_is_checked_although_its_roles_took_long(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> None:
        raise PostgresFailed("the session was lost", hint="It is a test.")

    world.moments[EARLIER] = replace(world.postgres("db1").disk)
    world.run(3)
    world.postgres("db1").has_duplicates = True
    monkeypatch.setattr(world.nodes["db1"].agent.context.ports.in_place_restore, "reapply_roles", refuse)
    order(world)
    world.run(20)
    assert world.postgres("db1").disk.timeline > 1

    monkeypatch.undo()

    assert world.stays(lambda: not admitting(world), 30)
    assert checks(world)


def test_the_standbys_get_their_slots_during_the_check(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(world.nodes["db1"].agent.context.jobs, "doing", lambda: "indexes 3 of 9 tables left")
    world.run(1)
    world.postgres("db1").has_slots.clear()

    world.run_until(lambda: bool(world.postgres("db1").has_slots))


@pytest.mark.guard
def test_the_successor_of_a_primary_that_fails_during_the_check_repeats_it() -> None:
    world = World("db1", "db2", "db3", mode="quorum")
    for node in world.nodes.values():
        node.token.spend()
        node.postgres.has_duplicates = True
    world.nodes["db1"].token.here, world.nodes["db1"].token.named = True, "precious"
    world.postgres("db1").disk.system = "precious"
    world.postgres("db1").disk.index_mark = indexes.FOREIGN
    assert world.stays(lambda: not admitting(world), 30)

    world.power_off("db1")
    assert world.stays(lambda: not admitting(world), 40)
    assert checks(world)[-1] != "db1"

    world.postgres(checks(world)[-1]).has_duplicates = False
    world.run_until(lambda: bool(serving(world)))


def test_neither_a_new_cluster_nor_a_failover_is_checked(world: World) -> None:
    world.run(5)
    world.power_off("db1")
    world.run_until(lambda: bool(serving(world)))

    assert checks(world) == []


@pytest.mark.parametrize(
    ("mark", "pairing", "is_due"),
    [
        ("", Pairing("source", 3, "writer"), False),
        ("upgraded: a reason", None, True),
        ("moving {}", Pairing("source", 2, "standby"), True),
        ("moving {}", Pairing("source", 3, "detached"), True),
        ("moving {} 3", Pairing("source", 3, "writer"), False),
        ("moving {} 3", Pairing("source", 5, "writer"), True),
        ("moving {}", None, False),
        ("moving another", Pairing("source", 3, "detached"), False),
    ],
)
def test_a_migrations_mark_holds_for_its_cluster_in_each_new_term(
    world: World, mark: str, pairing: Pairing | None, is_due: bool
) -> None:
    item = world.lease().but(pairing=pairing)
    server = Server(ServerState.PRIMARY, index_mark=mark.format(item.cluster))

    assert indexes.are_unchecked(server, item) == is_due
