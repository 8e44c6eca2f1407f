"""Base class of commands that consist of one write of the lease item.

Normally the holder writes. If there is none, the node that received the command may undo a setting that would
block failover, on condition that the item is unchanged since that node saw the lease end.
"""

from __future__ import annotations

from abc import abstractmethod

from failover_agent.core.failover.pausing import why_not_write_here
from failover_agent.core.model import LeaseItem, LeaseSeen, Unknown, WriteAccepted
from failover_agent.core.requests import OperatorRequest
from failover_agent.errors import AgentError
from failover_agent.runtime.commands.command import Command, CommandContext

TIMEOUT_S = 15.0  # allows for a brief DynamoDB outage


class LeaseChange(Command):
    again = True

    @abstractmethod
    def needs_a_holder(self, request: OperatorRequest) -> bool:
        """True if only the lease holder may make this change."""

    @abstractmethod
    def late(self, request: OperatorRequest, why: str) -> AgentError:
        """Return the error for a write that was not confirmed."""

    def acts_here(self, call: CommandContext) -> bool:
        if call.context.keeper.held_lease():
            return True
        return not self.needs_a_holder(call.request) and not self.why_no_node(call)

    def why_no_node(self, call: CommandContext) -> str:
        """Return why this node cannot make the change without holding the lease, or "" if it can."""
        if call.seen is None:
            return f"the agent on {call.context.me} has just started"
        if why := why_not_write_here(call.seen):
            return why
        return "no node holds the lease" if self.needs_a_holder(call.request) else ""

    def not_seen(self, request: OperatorRequest) -> AgentError:
        return self.late(request, f"the lease update was not confirmed within {TIMEOUT_S:g} s")

    def ended_item(self, call: CommandContext) -> LeaseItem:
        """Return the item of a lease that has expired or was released."""
        assert call.seen is not None, "called only after the lease has ended"
        assert isinstance(call.seen.lease, LeaseSeen), "called only after the lease has ended"
        return call.seen.lease.item

    def write_without_holder(self, call: CommandContext, old: LeaseItem, new: LeaseItem) -> None:
        """Update a lease that has no holder. Raises AgentError if the write is not confirmed."""
        outcome = call.context.keeper.write_without_holder(old, new)
        if not isinstance(outcome, WriteAccepted):
            why = outcome.why if isinstance(outcome, Unknown) else "it was changed concurrently"
            raise self.late(call.request, f"the lease has no holder and could not be updated: {why}")
