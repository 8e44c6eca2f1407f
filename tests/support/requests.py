"""A person's word to an agent, as `failoverctl` on its node would give it."""

from __future__ import annotations

from typing import Protocol

from failover_agent.core.requests import OperatorRequest
from failover_agent.runtime.agent import Agent
from failover_agent.runtime.commands.pending import Ticket
from tests.support.world import World


class Takes(Protocol):
    def handle_request(self, order: OperatorRequest, *, from_member: bool) -> dict[str, object]: ...


def give(agent: Takes, kind: str, **words: object) -> dict[str, object]:
    return agent.handle_request(OperatorRequest(kind, words), from_member=False)


def place(agent: Agent, kind: str, **words: object) -> Ticket:
    """As `give`, but nobody waits: the test drives the rounds that carry it out."""
    ticket = agent.context.pending.place(OperatorRequest(kind, words))
    assert ticket is not None, f"another {kind} is under way"
    return ticket


def let_decide(world: World, stack: str) -> Ticket:
    """The holder of the lease carries it out in its rounds."""
    agent = world.nodes[world.lease().last_holder].agent
    ticket = place(agent, "stack", stack=stack)
    agent.wake()
    world.run(1)
    assert (ticket.done.is_set(), ticket.error) == (True, None)
    return ticket


def switch_over(world: World, *names: str) -> None:
    """Make each of these nodes the primary in turn, and let the cluster settle."""
    for name in names:
        agent = world.nodes[world.bring_up()].agent
        world.run(3)
        place(agent, "switchover", to=name)
        world.run_until(lambda name=name: world.acknowledges(name))
    world.run(5)
