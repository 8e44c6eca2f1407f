"""A switchover empties unlogged tables that have rows only with consent (N10)."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.support.memory_postgres import MemoryPostgres
from tests.support.operator import Operator, run_while_commands_wait
from tests.support.requests import let_decide
from tests.support.world import World

from primacy.node.control_client import Refused

pytestmark = pytest.mark.guard

CARTS = ("shop.public.carts",)


class ConsentingWorld(World):
    def adapt(self, ports, settings):
        return ports, replace(settings, lose_unlogged_rows=True)


def running(monkeypatch: pytest.MonkeyPatch, kind: type[World] = World) -> World:
    world = kind("db1", "db2", "db3")
    world.bring_up()
    world.run(5)
    run_while_commands_wait(world, monkeypatch)
    return world


def assert_refused(world: World, **words: object) -> None:
    with pytest.raises(Refused) as refused:
        Operator(world, on="db2").switch_over(**words)

    world.run_until(lambda: world.acknowledges("db1"))
    assert (refused.value.kind, world.lease().epoch) == ("UnloggedRowsLost", 1)
    assert "stop" not in world.postgres("db1").starts


@pytest.mark.parametrize("words", [{}, {"lose_unlogged_rows": False}, {"lose_unlogged_rows": "no"}])
def test_rows_need_consent(monkeypatch: pytest.MonkeyPatch, words: dict[str, object]) -> None:
    world = running(monkeypatch)
    world.postgres("db1").disk.unlogged = CARTS

    assert_refused(world, **words)

    done = Operator(world).switch_over(lose_unlogged_rows=True)
    assert (done["unlogged_tables"], world.lease().epoch) == (list(CARTS), 2)


def test_the_inventory_can_give_it(monkeypatch: pytest.MonkeyPatch) -> None:
    world = running(monkeypatch, ConsentingWorld)
    world.postgres("db1").disk.unlogged = CARTS

    assert Operator(world).order("switchover-check")["may_lose_unlogged_rows"] is True
    assert Operator(world).switch_over()["unlogged_tables"] == list(CARTS)


def test_a_database_that_was_not_searched_is_neither_empty_nor_a_table(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    world = running(monkeypatch)
    world.postgres("db1").unsearched = "1 database could not be searched"

    checked = Operator(world).order("switchover-check")

    assert (checked["unlogged_tables"], bool(checked["unlogged_unknown"])) == ([], True)
    assert_refused(world)


def test_empty_tables_need_none(monkeypatch: pytest.MonkeyPatch) -> None:
    world = running(monkeypatch)
    world.postgres("db1").has_empty_unlogged = True

    assert Operator(world).switch_over()["unlogged_tables"] == []


@pytest.mark.parametrize("has_pacemaker", [False, True])
@pytest.mark.parametrize("table_existed", [True, False])
def test_a_row_that_is_acknowledged_just_before_the_gate_closes_counts(
    monkeypatch: pytest.MonkeyPatch, table_existed: bool, has_pacemaker: bool
) -> None:
    world = running(monkeypatch)
    if has_pacemaker:
        let_decide(world, "pacemaker")
    world.postgres("db1").has_empty_unlogged = table_existed
    search = MemoryPostgres.unlogged_rows

    def search_before_a_commit(postgres: MemoryPostgres):
        found = search(postgres)
        if world.acknowledges("db1"):
            postgres.disk.unlogged = CARTS
        return found

    monkeypatch.setattr(MemoryPostgres, "unlogged_rows", search_before_a_commit)

    assert_refused(world)
    assert world.postgres("db1").disk.unlogged == CARTS


def test_a_switchover_that_fails_resumes_with_the_rows(monkeypatch: pytest.MonkeyPatch) -> None:
    world = running(monkeypatch)
    world.postgres("db1").disk.unlogged = CARTS
    stop = MemoryPostgres.stop

    def stop_with_wal_that_no_standby_gets(postgres: MemoryPostgres, *args, **options) -> None:
        stop(postgres, *args, **options)
        postgres.disk.end += 100

    monkeypatch.setattr(MemoryPostgres, "stop", stop_with_wal_that_no_standby_gets)
    with pytest.raises(Refused):
        Operator(world).switch_over(lose_unlogged_rows=True)

    world.run_until(world.is_healthy)
    assert (world.primary(), world.postgres("db1").disk.unlogged) == ("db1", CARTS)
