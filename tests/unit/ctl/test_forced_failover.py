"""`failover --force` ends when clients reach another primary, whatever the sick one says."""

from __future__ import annotations

import json
from typing import Any

import pytest
from click.testing import CliRunner
from tests.support.operator import Operator, run_while_commands_wait
from tests.support.world import VIP, World

from failover_agent.core.model import Unknown
from failover_agent.core.replication.slots import Slot
from primacy.node.ctl import failover
from primacy_base.common import wait

pytestmark = pytest.mark.guard


@pytest.fixture
def operate(monkeypatch: pytest.MonkeyPatch):
    """Return a function that builds a cluster whose primary is db1, and an operator on db2."""

    def build(*names: str, mode="quorum") -> Operator:
        world = World(*(names or ("db1", "db2", "db3")), mode=mode, failsafe=True, most_members=2)
        assert world.bring_up() == "db1"
        world.run(8)

        operator = Operator(world, on="db2")
        run_while_commands_wait(world, monkeypatch)
        monkeypatch.setattr(wait, "now", world.clock.now)
        monkeypatch.setattr(wait.time, "sleep", world.run)
        monkeypatch.setattr(failover, "control_client", lambda _path: operator)
        return operator

    return build


def force(*options: str) -> dict[str, Any]:
    done = CliRunner().invoke(failover.failover, ["--force", "--yes", "--json", *options], obj="agent.yml")
    assert done.stdout, done.exception
    return json.loads(done.stdout)


def test_even_with_yes_it_says_that_it_empties_unlogged_tables(operate):
    world = operate().world
    world.postgres("db1").disk.unlogged = ("shop.public.carts",)

    done = CliRunner().invoke(failover.failover, ["--force", "--yes", "--to", "db3"], obj="agent.yml")

    assert (done.exit_code, failover.EMPTIES in done.stderr, world.primary()) == (0, True, "db3")


@pytest.mark.parametrize("target", ["db2", "db3"])
def test_the_named_standby_becomes_the_primary_with_every_commit(operate, target):
    world = operate().world

    outcome = force("--to", target)

    assert (outcome["from"], outcome["target"], world.primary()) == ("db1", target, target)
    assert world.postgres(target).disk.end >= world.acknowledged["db1"]


def test_the_switchover_to_the_named_standby_loses_no_slot_that_has_survived(operate):
    world = operate().world
    world.postgres("db1").logical = (Slot("cdc", 50, logical=True, failover=True),)
    world.postgres("db2").logical = (Slot("cdc", 50, logical=True, failover=True, synced=True),)
    world.run(5)

    assert (force("--to", "db3").get("error"), world.primary()) == ("LogicalSlotsLost", "db2")


def test_a_pause_is_overridden_and_restored(operate):
    operator = operate()
    world = operator.world
    operator.order("pause", pause=True)
    world.run(2)

    assert force("--to", "db3")["target"] == "db3"
    assert world.postgres("db3").disk.end >= world.acknowledged["db1"]
    assert world.lease().paused


def test_it_waits_for_a_route_that_is_late(operate):
    world = operate().world
    moves_at = world.clock.now() + 30

    def answer(address: str) -> str | Unknown:
        return Unknown("timed out") if address == VIP and world.clock.now() < moves_at else ""

    for node in world.nodes.values():
        node.clients.answer = answer

    assert force()["ok"]
    assert world.clock.now() >= moves_at


@pytest.mark.parametrize(("mode", "options"), [("quorum", ()), ("async", ("--to", "db2", "--accept-loss"))])
def test_the_sick_node_is_no_witness(operate, mode, options):
    world = operate("db1", "db2", mode=mode).world
    world.nodes["db1"].clients.answer = lambda _address: Unknown("timed out")

    assert force(*options)["target"] == "db2"


def test_a_primary_that_commits_alone_is_replaced_only_with_consent(operate):
    world = operate("db1", "db2").world
    world.cut_links.add(frozenset(("db1", "db2")))
    world.lagging.add("db2")
    world.run_until(lambda: not world.lease().sync.k)

    assert force("--to", "db2")["error"] == "LossNotAccepted"
    assert world.acknowledges("db1")

    assert force("--to", "db2", "--accept-loss")["target"] == "db2"
    assert world.acknowledges("db2")


def test_an_election_that_comes_before_the_accepted_loss_is_no_failure(operate, monkeypatch):
    operator = operate(mode="async")
    world = operator.world
    order = operator.order

    def slow_order(kind: str, **words: Any) -> dict[str, Any]:
        """The lease has expired when the operator asks, and is claimed before the next request arrives."""
        if kind != "failover":
            return order(kind, **words)
        if not words["accept_loss"]:
            return {"ok": True}

        world.run_until(lambda: world.acknowledges("db2") or world.acknowledges("db3"))
        return order(kind, **words)

    monkeypatch.setattr(operator, "order", slow_order)

    assert force("--to", "db3", "--accept-loss").get("target") == "db3"
    assert world.primary() == "db3"
