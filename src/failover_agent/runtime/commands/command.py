"""Base class of operator commands, which forwards each request to the node that must execute it.

To add a command, add a module here that exports `COMMAND`, and a subcommand to `failoverctl`.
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

CHECK_STATUS_FIRST = "The command may still take effect. Check `primacy status` before you run it again."
WITHOUT_THE_PRIMARY = "If the primary is sick, `primacy failover --force` replaces it without its help."


@dataclass(frozen=True, slots=True)
class CommandContext:
    """An operator request, with this node's view of the cluster when it arrived."""

    context: AgentContext
    request: OperatorRequest
    seen: Snapshot | None  # input of the last decision; None: the agent has just started
    holder: str  # the lease holder, as last read


class Command(ABC):
    """One kind of operator command. By default the lease holder executes it.

    One instance serves all requests. A request's thread calls `give`, and may block in `execute`; the loop
    calls `in_round` after each decision. `wait_for_round` passes a request from the one to the other.
    """

    kind: str
    only_here = False  # True: never accepted from another node
    promotes = ""  # the argument that names the next primary
    within_s = 20.0  # time limit for the response
    again = False  # True: idempotent, so it can be resent
    no_node_error: type[AgentError] = PeerRefused  # raised if no node can execute it at present
    silent: type[AgentError] = PeerSilent  # raised if the executing node does not respond
    in_a_pair = "See `primacy explain NotInAPair`."  # the hint, unless `works_in_a_pair`

    @abstractmethod
    def does(self, request: OperatorRequest) -> str:
        """Return the action as a verb phrase that follows "cannot" in an error message."""

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:  # noqa: B027  # optional hook
        """Validate the request before any node is contacted. Raises Impossible or ValueError."""

    def acts_here(self, call: CommandContext) -> bool:
        return bool(call.context.keeper.held_lease())

    def acts_elsewhere(self, call: CommandContext) -> str:
        """Return the node to forward the request to, or "" if no node can execute it."""
        return call.holder

    @abstractmethod
    def execute(self, call: CommandContext) -> dict[str, object]:
        """Execute the command on this node and block until it is done. Raises AgentError."""

    def in_round(self, context: AgentContext, seen: Snapshot) -> None:  # noqa: B027  # likewise
        """Run the part of the command, if any, that must happen between two decisions of the loop."""

    def works_in_a_pair(self, request: OperatorRequest) -> bool:  # noqa: ARG002  # used by subclasses
        return True

    def why_no_node(self, call: CommandContext) -> str:  # noqa: ARG002  # used by subclasses
        return "no primary currently holds the lease"

    def when_silent(self, call: CommandContext) -> str:  # noqa: ARG002  # likewise
        """Return the hint to show if the executing node does not respond."""
        return CHECK_STATUS_FIRST

    def give(self, call: CommandContext) -> dict[str, object]:
        """Execute the command here or forward it; return the result or the refusal."""
        try:
            self._refuse_if_retired(call)
            self._refuse_a_replica(call)
            self._refuse_in_a_pair(call)
            if self.acts_here(call):
                return self.execute(call)
            return self._pass_on(call)
        except AgentError as error:
            return error.refusal(self.does(call.request))

    def _refuse_if_retired(self, call: CommandContext) -> None:
        """Refuse everything on a retired instance, whose timers may still send commands (L9)."""
        if call.context.retirements.is_retired(call.context.me):
            raise self.refused(
                call.request,
                f"this instance of {call.context.me} is retired",
                expected="a current node",
                hint="Nothing was changed. Run the command on another node, and terminate this instance.",
            )

    def _refuse_a_replica(self, call: CommandContext) -> None:
        name = call.request.text(self.promotes)
        members = call.context.settings.members()
        if any(member.replica and member.name == name for member in members):
            names = ", ".join(member.name for member in members if not member.replica)
            raise self.refused(
                call.request,
                f"{name} is a replica, which never becomes the primary",
                expected=f"one of {names}",
                hint=f"Nothing was changed. Name one of {names}.",
            )

    def refuse_outside_pacemaker(self, call: CommandContext) -> None:
        """Refuse on a replica what must also reach Pacemaker, which does not run there."""
        item = call.seen.item() if call.seen else None
        settings = call.context.settings
        if settings.me.replica and item and item.stack == "pacemaker":
            names = " or ".join(member.name for member in settings.others)
            raise self.refused(
                call.request,
                f"{call.context.me} is a replica, which does not run Pacemaker",
                expected=names,
                hint=f"Nothing was changed. Run the command on {names}.",
            )

    def _refuse_in_a_pair(self, call: CommandContext) -> None:
        item = call.seen.item() if call.seen else None
        if item is None or item.pairing is None or not item.is_paired:
            return
        if not self.works_in_a_pair(call.request):
            raise self.refused(
                call.request,
                f"this cluster is paired with {item.pairing.partner}",
                expected="a cluster without a partner",
                hint=f"Nothing was changed. {self.in_a_pair}",
            )

    def _pass_on(self, call: CommandContext) -> dict[str, object]:
        node = self.acts_elsewhere(call)
        if node in ("", call.context.me):
            raise self.refused(
                call.request,
                self.why_no_node(call),
                expected="a node that can execute the command",
                hint="Wait until `primacy status` shows a primary, then run the command again.",
                error=self.no_node_error,
            )

        answer = call.context.port_to(node).forward(node, call.request, self.within_s, again=self.again)
        if isinstance(answer, Unknown) or "ok" not in answer:
            why = answer.why if isinstance(answer, Unknown) else answer.get("why", "no reason given")
            raise self.refused(
                call.request,
                f"{node} must execute the command but does not answer ({why})",
                expected=f"a response from {node}",
                hint=self.when_silent(call),
                error=self.silent,
            )
        return dict(answer)

    def refused(
        self,
        request: OperatorRequest,
        why: str,
        *,
        expected: str,
        hint: str,
        error: type[AgentError] = PeerRefused,
    ) -> AgentError:
        does = self.does(request)
        return error(f"cannot {does}: {why}", hint=hint, object=does, value=why, expected=expected)

    def wait_for_round(self, call: CommandContext, within_s: float, late: AgentError) -> Ticket:
        """Queue the request for the loop (`in_round` or a rule) and wait. Raises AgentError if refused."""
        context = call.context
        request = call.request
        ticket = context.pending.place(request)
        if ticket is None:
            raise self.refused(
                request,
                "another command of this kind is in progress",
                expected="one at a time",
                hint="Wait until `primacy status` shows that it has finished.",
            )

        context.wake()
        if not context.ports.clock.wait(ticket.done, within_s):
            context.pending.withdraw(ticket)
            raise late
        if ticket.error is not None:
            raise ticket.error
        return ticket


def member(request: OperatorRequest, word: str, members: Collection[str]) -> str:
    """Return the node named by argument `word`. Raises Impossible if it is not a cluster member."""
    name = request.text(word)
    if name not in members:
        raise impossible(f"node {name!r}", "no member has that name", f"one of {', '.join(sorted(members))}")
    return name


def log_request(context: AgentContext, request: OperatorRequest, epoch: int) -> None:
    """Log who requested a change of primary and why, before it is executed. `epoch` is the one to end."""
    words = {word: request.text(word) for word in ("by", "reason", "to")}
    at = round(context.ports.clock.wall(), 4)
    context.journal.event("order", kind=request.kind, **words, epoch=epoch, at=at)


def impossible(object: str, value: str, expected: str) -> Impossible:
    return Impossible(PeerRefused.about(object, value=value, expected=expected, hint=f"Specify {expected}."))
