"""A person's order to hand over: to whom, and what becomes of a second one."""

from __future__ import annotations

import pytest
from tests.support.requests import give, place
from tests.support.safety import overlapping_gates
from tests.support.world import World

from failover_agent.core.requests import OperatorRequest
from failover_agent.errors import AgentError, PostgresFailed
from failover_agent.runtime.commands.pending import Pending


def test_a_switchover_goes_to_the_node_that_was_named() -> None:
    """Not to the one that an election would choose: it ranks by name among equals."""
    world = World("db1", "db2", "db3")
    world.bring_up()
    world.run(5)
    place(world.nodes["db1"].agent, "switchover", to="db3")
    world.nodes["db1"].agent.wake()

    world.run_until(lambda: world.acknowledges("db3"))
    world.run_until(world.is_healthy)

    assert world.lease().epoch == 2
    assert "promote" not in world.postgres("db2").starts
    assert overlapping_gates(world) == []


def test_of_two_requests_of_one_kind_the_second_is_refused_and_the_first_continues() -> None:
    world = World("db1", "db2", "db3")
    world.bring_up()
    db1 = world.nodes["db1"].agent
    first = place(db1, "switchover", to="db2")

    refused = give(db1, "switchover", to="db3")

    assert (refused["ok"], refused["error"], "db3" in str(refused["object"])) == (False, "PeerRefused", True)
    assert db1.context.pending.open("switchover") is first
    assert place(db1, "pause", pause=True) is not first, "another kind has a place of its own"


def test_an_abandoned_request_makes_room_for_the_next() -> None:
    pending = Pending()
    late = pending.place(OperatorRequest("switchover", {"to": "db2"}))
    assert late is not None
    pending.withdraw(late)
    second = pending.place(OperatorRequest("switchover", {"to": "db3"}))

    pending.answer_switchover(late.number)

    assert pending.open("switchover") is second, "the end of the first is not the second's"


@pytest.mark.parametrize(
    ("poolers", "said"),
    [
        (0, ["pause poolers", "stop"]),
        (None, ["stop"]),
        (PostgresFailed("it hangs", hint="It is a test."), ["stop"]),
    ],
    ids=["one listens", "none does", "they cannot be told"],
)
def test_poolers_let_their_clients_wait_before_the_primary_leaves(
    poolers: int | AgentError | None, said: list[str]
) -> None:
    """Whoever cannot be told holds up nobody."""
    world = World("db1", "db2")
    world.bring_up()
    world.run(5)
    db1 = world.postgres("db1")
    db1.poolers = poolers
    before = len(db1.starts)
    place(world.nodes["db1"].agent, "switchover", to="db2")
    world.nodes["db1"].agent.wake()

    world.run_until(lambda: world.acknowledges("db2"))

    assert db1.starts[before:][: len(said)] == said
