"""The commands of a pair: `attach`, `switchover`, `takeover` and `detach`. Executed by the lease holder.

Each commits with one write, which the rules of `core.rules.regions` complete even if this node fails.
Only a standby cluster's `detach --partner-is-gone` is not completed for it: the operator repeats that (X6).
"""

from __future__ import annotations

from collections.abc import Collection

from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import RegionRefused
from failover_agent.runtime.commands.command import CHECK_STATUS_FIRST, Command, CommandContext, impossible
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.regions import membership, moving_in, switching
from failover_agent.runtime.regions.steps import Step, Steps

STEPS: dict[str, tuple[str, Steps]] = {
    "attach": ("attach the partner", membership.attach),
    "detach": ("detach this cluster", membership.detach),
    "permission": ("tell the write permission", lambda step: step.regions.report_permission()),
    "refresh": ("read the partner's state", moving_in.refresh),
    "switchover": ("switch over to the other region", switching.switch_over),
    "takeover": ("take over from the partner", switching.take_over),
}


class Region(Command):
    kind = "region"
    within_s = 100.0
    no_node_error = RegionRefused

    def does(self, request: OperatorRequest) -> str:
        return STEPS[request.text("step")][0]

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:  # noqa: ARG002  # inherited
        if request.text("step") not in STEPS:
            raise impossible("step", repr(request.text("step")), f"one of {', '.join(STEPS)}")
        request.names("may_lose")

    def acts_here(self, call: CommandContext) -> bool:
        return call.request.text("step") == "permission" or super().acts_here(call)

    def why_no_node(self, call: CommandContext) -> str:  # noqa: ARG002  # inherited
        return "no node of this cluster holds the lease"

    def in_round(self, context: AgentContext, seen: Snapshot) -> None:  # noqa: ARG002  # inherited
        """Refuse a switchover that another one overtook. It would run when this node next serves."""
        ticket = context.pending.open(self.kind)
        if ticket is None or ticket.request.text("step") != "switchover":
            return

        held_lease = context.keeper.held_lease()
        if held_lease is None or held_lease.item.follows:
            why = f"{context.me} is no longer the primary"
            error = self.refused(
                ticket.request, why, expected="a primary", hint=CHECK_STATUS_FIRST, error=RegionRefused
            )
            context.pending.close(ticket, error=error)

    def execute(self, call: CommandContext) -> dict[str, object]:
        if call.context.regions is None:
            raise self.refused(
                call.request,
                f"agent.yml of {call.context.me} names no partner",
                expected="a partner",
                hint="Set primacy_partner in both inventories, and run `primacy -i EACH_INVENTORY apply`.",
                error=RegionRefused,
            )

        step = Step(self, call, call.context.regions)
        if step.regions.partner.is_foreign:
            moving_in.refuse_second_writer(step)
        _, run = STEPS[call.request.text("step")]
        return {"ok": True, **run(step)}


COMMAND = Region()
