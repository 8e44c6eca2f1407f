"""Accept an operator's confirmation that a node is down. Runs on the node that waits for the fence."""

from __future__ import annotations

from failover_agent.core.requests import OperatorRequest
from failover_agent.runtime.commands.command import CommandContext
from failover_agent.runtime.commands.unfence import Unfence


class ConfirmFenced(Unfence):
    kind = "confirm-fenced"

    def does(self, order: OperatorRequest) -> str:
        return f"mark {order.text('name')} as fenced"

    def carry_out(self, asked: CommandContext) -> dict[str, object]:
        self.refuse_outside_pacemaker(asked)
        context, name = asked.context, asked.order.text("name")
        # While Pacemaker waits for the fence, it lets no node take the lease.
        by_pacemaker = context.pacemaker.decides() and not context.fencer.waits_for(context.keeper.mine())
        answer = (context.pacemaker_fence if by_pacemaker else context.fencer).confirm(name)
        context.wake()
        return answer


COMMAND = ConfirmFenced()
