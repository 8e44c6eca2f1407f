"""A change of primary succeeds only once other nodes reach the new one at the writer's address."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from tests.support.operator import Operator, run_while_commands_wait
from tests.support.world import VIP, World

from failover_agent.core.model import Unknown
from failover_agent.errors import WriterUnreachable
from primacy.node.writer_check import NOT_CHECKED, PATIENCE_S, WriterCheck

REFUSED = Unknown("Connection refused")


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    world = World("db1", "db2", "db3")
    world.bring_up()
    world.run(3)
    run_while_commands_wait(world, monkeypatch)
    return world


def answer_at(world: World, name: str, answer: Callable[[], str | Unknown]) -> None:
    world.nodes[name].clients.answer = lambda address: answer() if address == VIP else ""


def refuse_for(world: World, name: str, seconds: float) -> None:
    """The route of this node's zone moves so long after db2 has begun to serve."""

    def answer() -> str | Unknown:
        opened = world.nodes["db2"].gate.openings[-1].begin
        return "db2" if world.clock.now() >= opened + seconds else REFUSED

    answer_at(world, name, answer)


@pytest.mark.parametrize("late_s", [0, 2, 20])
def test_the_clients_outage_lasts_until_the_last_zone_reaches_the_primary(
    world: World, late_s: float
) -> None:
    refuse_for(world, "db3", late_s)

    done = Operator(world).switch_over("db2")

    assert done["clients_outage_s"] == pytest.approx(done["outage_s"] + late_s, abs=0.3)
    assert done.keys() == {
        "ok",
        "from",
        "target",
        "outage_s",
        "clients_outage_s",
        "lost_logical_slots",
        "unlogged_tables",
        "unlogged_unknown",
        "replaceable",
    }


@pytest.mark.parametrize("answer", [REFUSED, "db1"], ids=["refused", "another node"])
def test_an_address_that_does_not_reach_the_primary_fails_the_command(
    world: World, answer: str | Unknown
) -> None:
    answer_at(world, "db3", lambda: answer)
    began = world.clock.now()

    with pytest.raises(WriterUnreachable) as failed:
        Operator(world).switch_over("db2")

    assert PATIENCE_S < world.clock.now() - began < PATIENCE_S + 20
    assert "db3" in failed.value.value
    assert failed.value.answer["target"] == "db2"
    assert world.acknowledges("db2")


def test_the_primarys_own_word_does_not_count(world: World) -> None:
    world.power_off("db2")
    world.power_off("db3")
    operator = Operator(world)

    assert WriterCheck(operator, operator.shown.append, world.clock.now).run() is None
    assert operator.shown == [NOT_CHECKED]


def test_a_node_that_reaches_the_primary_at_no_address_counts_only_if_all_agree(world: World) -> None:
    world.nodes["db1"].clients.answer = lambda _address: Unknown("timed out")
    operator = Operator(world)
    assert operator.switch_over("db2")["clients_outage_s"] is not None

    world.nodes["db3"].clients.answer = lambda _address: Unknown("timed out")
    with pytest.raises(WriterUnreachable):
        WriterCheck(operator, now=world.clock.now).run("db2")

    world.power_off("db3")
    assert WriterCheck(operator, now=world.clock.now).run("db2") is None


def test_a_node_that_is_down_fails_nothing(world: World) -> None:
    answer_at(world, "db3", lambda: REFUSED)
    world.power_off("db3")

    done = Operator(world).switch_over("db2")

    assert done["clients_outage_s"] == done["outage_s"]


@pytest.mark.parametrize(("answer", "is_reached"), [("db1", True), ("db2", False)])
def test_the_primary_may_be_named_as_the_partner_names_it(
    world: World, answer: str, is_reached: bool
) -> None:
    answer_at(world, "db3", lambda: answer)
    cluster = world.nodes["db1"].agent.context.settings.cluster

    found = Operator(world).order("await-writer", primary=f"{cluster}.db1", writer=cluster)

    assert (found["reached_after_s"] is not None) == is_reached
