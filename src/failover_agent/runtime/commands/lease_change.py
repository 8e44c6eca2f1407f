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

ORDER_S = 15.0  # allows for a brief DynamoDB outage


class LeaseChange(Command):
    again = True

    @abstractmethod
    def needs_a_holder(self, order: OperatorRequest) -> bool:
        """True if only the lease holder may make this change."""

    @abstractmethod
    def late(self, order: OperatorRequest, why: str) -> AgentError:
        """Return the error for a write that was not confirmed."""

    def acts_here(self, asked: CommandContext) -> bool:
        if asked.context.keeper.mine():
            return True
        return not self.needs_a_holder(asked.order) and not self.why_nobody(asked)

    def why_nobody(self, asked: CommandContext) -> str:
        """Return why this node cannot make the change without holding the lease, or "" if it can."""
        if asked.seen is None:
            return f"the agent on {asked.context.me} has just started"
        return why_not_write_here(asked.seen) or (
            "no node holds the lease" if self.needs_a_holder(asked.order) else ""
        )

    def not_seen(self, order: OperatorRequest) -> AgentError:
        return self.late(order, f"the lease update was not confirmed within {ORDER_S:g} s")

    def ended_item(self, asked: CommandContext) -> LeaseItem:
        """Return the item of a lease that has expired or was released."""
        assert asked.seen is not None, "called only after the lease has ended"
        assert isinstance(asked.seen.lease, LeaseSeen), "called only after the lease has ended"
        return asked.seen.lease.item

    def write_without_holder(self, asked: CommandContext, old: LeaseItem, new: LeaseItem) -> None:
        """Update a lease that has no holder. Raises AgentError if the write is not confirmed."""
        outcome = asked.context.keeper.write_without_holder(old, new)
        if not isinstance(outcome, WriteAccepted):
            why = outcome.why if isinstance(outcome, Unknown) else "it was changed concurrently"
            raise self.late(asked.order, f"the lease has no holder and could not be updated: {why}")
