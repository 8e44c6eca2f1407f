"""Accept an operator's confirmation that a node is down. Runs on the node that waits for the fence."""

from __future__ import annotations

from failover_agent.core.requests import OperatorRequest
from failover_agent.runtime.commands.command import CommandContext
from failover_agent.runtime.commands.unfence import Unfence


class ConfirmFenced(Unfence):
    kind = "confirm-fenced"

    def does(self, request: OperatorRequest) -> str:
        return f"mark {request.text('name')} as fenced"

    def execute(self, call: CommandContext) -> dict[str, object]:
        self.refuse_outside_pacemaker(call)
        context = call.context
        name = call.request.text("name")
        # While Pacemaker waits for the fence, it lets no node take the lease.
        if context.pacemaker.decides() and not context.fencer.waits_for(context.keeper.held_lease()):
            answer = context.pacemaker_fence.confirm(name)
        else:
            answer = context.fencer.confirm(name)
        context.wake()
        return answer


COMMAND = ConfirmFenced()
