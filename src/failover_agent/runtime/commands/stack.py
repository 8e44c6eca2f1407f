"""Switch control of failover between the agents and Pacemaker while PostgreSQL keeps running (D5).

The switch is one write of the lease item by its holder. If there is no holder, any node may return control to
the agents, because a Pacemaker that has permanently lost quorum would never promote a node.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import cast, get_args

from failover_agent.core.facts.node import i_am_primary
from failover_agent.core.failover.pacemaker import HOLDS
from failover_agent.core.lease.lease_writes import with_stack
from failover_agent.core.model import Stack
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError, StackRefused
from failover_agent.killpoints import crash_point
from failover_agent.runtime.commands.command import CHECK_STATUS_FIRST, CommandContext, impossible
from failover_agent.runtime.commands.lease_change import TIMEOUT_S, LeaseChange
from failover_agent.runtime.context import AgentContext


class SwitchStack(LeaseChange):
    kind = "stack"
    no_node_error = StackRefused
    silent = StackRefused

    def does(self, request: OperatorRequest) -> str:
        return f"hand control of failover to {_names(_stack(request))}"

    def works_in_a_pair(self, request: OperatorRequest) -> bool:
        return _stack(request) == "agents"

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:  # noqa: ARG002  # inherited
        if request.text("stack") not in get_args(Stack):
            choices = " or ".join(get_args(Stack))
            raise impossible(f"stack {request.text('stack')!r}", "unknown stack", choices)

    def needs_a_holder(self, request: OperatorRequest) -> bool:
        return _stack(request) == "pacemaker"

    def execute(self, call: CommandContext) -> dict[str, object]:
        """Switch the stack; the result includes the previous one."""
        stack = _stack(call.request)
        context = call.context
        if not context.keeper.held_lease():
            return self._execute_without_holder(call)
        if stack == "pacemaker":
            context.ports.pacemaker.set_score(HOLDS)  # the score must be set before anything relies on it
        before = self.wait_for_round(call, TIMEOUT_S, self.not_seen(call.request)).before or stack
        return _response(stack, before, context.me)

    def in_round(self, context: AgentContext, seen: Snapshot) -> None:
        """Write the change as the holder, retrying each round until the outcome is known."""
        ticket = context.pending.open(self.kind)
        if ticket is None:
            return

        held_lease = context.keeper.held_lease()
        stack = _stack(ticket.request)
        if held_lease is None:
            context.pending.close(ticket, error=self.late(ticket.request, f"{context.me} lost the lease"))
        elif held_lease.item.stack == stack:
            context.pending.close(ticket)
        elif not (held_lease.was_primary or i_am_primary(seen)):
            why = f"{context.me} is still being promoted"
            context.pending.close(ticket, error=self.late(ticket.request, why))
        else:
            ticket.before = held_lease.item.stack
            if context.keeper.write_stack(held_lease.epoch, stack):
                crash_point("stack-switched")
                context.journal.event("stack", stack=stack, before=ticket.before)
                context.pending.close(ticket)
                context.wake()

    def _execute_without_holder(self, call: CommandContext) -> dict[str, object]:
        context = call.context
        old = self.ended_item(call)
        if old.stack != "agents":
            self.write_without_holder(call, old, with_stack(old, "agents"))
            context.journal.event("stack", stack="agents", before=old.stack)
            context.wake()
        return _response("agents", old.stack, "")

    def late(self, request: OperatorRequest, why: str) -> AgentError:
        return self.refused(
            request, why, expected="an updated lease", hint=CHECK_STATUS_FIRST, error=StackRefused
        )


def _stack(request: OperatorRequest) -> Stack:
    return cast(Stack, request.text("stack"))


def _names(stack: Stack) -> str:
    return "Pacemaker" if stack == "pacemaker" else "the agents"


def _response(stack: Stack, before: Stack | str, holder: str) -> dict[str, object]:
    return {"ok": True, "stack": stack, "before": before, "changed": before != stack, "holder": holder}


COMMAND = SwitchStack()
