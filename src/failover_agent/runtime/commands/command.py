"""What every order of a person has in common, and the one way to the node that must act.

A new order is a module beside this one, with a `COMMAND`, and what `failoverctl` says to it.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Collection
from dataclasses import dataclass

from failover_agent.core.model import Unknown
from failover_agent.core.requests import Impossible, OperatorRequest
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError, PeerRefused, PeerSilent
from failover_agent.runtime.commands.pending import Ticket
from failover_agent.runtime.context import AgentContext

LOOK_FIRST = "It may still be carried out: look at `failoverctl status` before you run the command again."


@dataclass(frozen=True, slots=True)
class CommandContext:
    """An order, as it came to this node."""

    context: AgentContext
    order: OperatorRequest
    seen: Snapshot | None  # what the last decision was made on; None: this agent has just begun
    holder: str  # of the lease, as it was last read


class Command(ABC):
    """One kind of order. Unless it says otherwise, the holder of the lease carries it out."""

    kind: str
    only_here = False  # True: it is never taken from another node
    within_s = 20.0  # an answer comes by then
    again = False  # True: sent twice it changes nothing more
    nobody: type[AgentError] = PeerRefused  # raised where no node can act now
    silent: type[AgentError] = PeerSilent  # raised where the one that must act does not answer

    @abstractmethod
    def does(self, order: OperatorRequest) -> str:
        """After "cannot": what the person wants done."""

    def check(self, order: OperatorRequest, members: Collection[str]) -> None:  # noqa: B027  # not all need it
        """Raises Impossible, or ValueError, before anybody is asked."""

    def acts_here(self, asked: CommandContext) -> bool:
        return bool(asked.context.keeper.mine())

    def acts_elsewhere(self, asked: CommandContext) -> str:
        """The node that must act where this one does not; empty: none can."""
        return asked.holder

    @abstractmethod
    def carry_out(self, asked: CommandContext) -> dict[str, object]:
        """On the node that must act; returns when it is done. Raises AgentError."""

    def in_round(self, context: AgentContext, seen: Snapshot) -> None:  # noqa: B027  # likewise
        """The part that belongs between two decisions of this node, where there is one."""

    def why_nobody(self, asked: CommandContext) -> str:  # noqa: ARG002  # some kinds know more
        return "no primary holds the lease now"

    def when_silent(self, asked: CommandContext) -> str:  # noqa: ARG002  # likewise
        """What to type next."""
        return LOOK_FIRST

    def give(self, asked: CommandContext) -> dict[str, object]:
        """Carry it out here, or have the node do it that must; its answer, or why not."""
        try:
            return self.carry_out(asked) if self.acts_here(asked) else self._pass_on(asked)
        except AgentError as error:
            return error.refusal(self.does(asked.order))

    def _pass_on(self, asked: CommandContext) -> dict[str, object]:
        node = self.acts_elsewhere(asked)
        if node in ("", asked.context.me):
            raise self.refused(
                asked.order,
                self.why_nobody(asked),
                expected="a node that can carry it out",
                hint="Wait until `failoverctl status` shows a primary, then run the command again.",
                error=self.nobody,
            )
        answer = asked.context.ports.peers.forward(node, asked.order, self.within_s, again=self.again)
        if isinstance(answer, Unknown) or "ok" not in answer:
            why = answer.why if isinstance(answer, Unknown) else answer.get("why", "no reason given")
            raise self.refused(
                asked.order,
                f"{node} must do it and does not answer ({why})",
                expected=f"an answer of {node}",
                hint=self.when_silent(asked),
                error=self.silent,
            )
        return dict(answer)

    def refused(
        self,
        order: OperatorRequest,
        why: str,
        *,
        expected: str,
        hint: str,
        error: type[AgentError] = PeerRefused,
    ) -> AgentError:
        does = self.does(order)
        return error(f"cannot {does}: {why}", hint=hint, object=does, value=why, expected=expected)

    def wait_for_round(self, asked: CommandContext, within_s: float, late: AgentError) -> Ticket:
        """Leave it to the loop (`in_round`, or a rule) and wait. Raises AgentError where it was refused."""
        context, order = asked.context, asked.order
        ticket = context.pending.place(order)
        if ticket is None:
            raise self.refused(
                order,
                "another order of this kind is under way",
                expected="one at a time",
                hint="Wait until it has ended; `failoverctl status` shows it.",
            )
        context.wake()
        if not context.ports.clock.wait(ticket.done, within_s):
            context.pending.withdraw(ticket)
            raise late
        if ticket.error is not None:
            raise ticket.error
        return ticket


def member(order: OperatorRequest, word: str, members: Collection[str]) -> str:
    """The node that `word` names. Raises Impossible where it is no member."""
    name = order.text(word)
    if name not in members:
        raise impossible(
            f"node {name!r}", "no member of this cluster", f"one of {', '.join(sorted(members))}"
        )
    return name


def impossible(object: str, value: str, expected: str) -> Impossible:
    return Impossible(PeerRefused.about(object, value=value, expected=expected, hint=f"Say {expected}."))
