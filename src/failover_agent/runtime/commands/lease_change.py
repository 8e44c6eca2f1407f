"""Orders that are one write of the lease: by its holder, or by whoever is asked where nobody holds it.

Others write only what would be a trap without a holder, under the condition that the item stands as they
saw it end.
"""

from __future__ import annotations

from abc import abstractmethod

from failover_agent.core.failover.pausing import why_not_write_here
from failover_agent.core.model import LeaseItem, LeaseSeen, Unknown, WriteAccepted
from failover_agent.core.requests import OperatorRequest
from failover_agent.errors import AgentError
from failover_agent.runtime.commands.command import Command, CommandContext

ORDER_S = 15.0  # the store may be away for a moment


class LeaseChange(Command):
    again = True

    @abstractmethod
    def needs_a_holder(self, order: OperatorRequest) -> bool:
        """Whether only the holder of the lease may write this."""

    @abstractmethod
    def late(self, order: OperatorRequest, why: str) -> AgentError:
        """It was not seen to be written."""

    def acts_here(self, asked: CommandContext) -> bool:
        if asked.context.keeper.mine():
            return True
        return not self.needs_a_holder(asked.order) and not self.why_nobody(asked)

    def why_nobody(self, asked: CommandContext) -> str:
        """What such a write needs of this node where it does not hold the lease."""
        if asked.seen is None:
            return f"{asked.context.me} has just begun"
        return why_not_write_here(asked.seen) or (
            "nobody holds the lease" if self.needs_a_holder(asked.order) else ""
        )

    def not_seen(self, order: OperatorRequest) -> AgentError:
        return self.late(order, f"the lease was not seen to say so within {ORDER_S:g} s")

    def ended_item(self, asked: CommandContext) -> LeaseItem:
        """The item of a lease that nobody holds any more."""
        assert asked.seen is not None, "asked only where a lease was seen to have ended"
        assert isinstance(asked.seen.lease, LeaseSeen), "asked only where a lease was seen to have ended"
        return asked.seen.lease.item

    def write_for_nobody(self, asked: CommandContext, old: LeaseItem, new: LeaseItem) -> None:
        """Raises AgentError where it was not seen to land."""
        outcome = asked.context.keeper.write_for_nobody(old, new)
        if not isinstance(outcome, WriteAccepted):
            why = outcome.why if isinstance(outcome, Unknown) else "it has changed meanwhile"
            raise self.late(asked.order, f"the lease, which nobody holds, was not written: {why}")
