"""The commands of a pair: `attach`, `switchover`, `takeover` and `detach`. Executed by the lease holder.

Each commits with one write, which the rules of `core.rules.regions` complete even if this node fails.
Only a standby cluster's `detach --partner-is-gone` is not completed for it: the operator repeats that (X6).
"""

from __future__ import annotations

from collections.abc import Collection

from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import RegionRefused
from failover_agent.runtime.commands.command import LOOK_FIRST, Command, CommandContext, impossible
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.regions import membership, switching
from failover_agent.runtime.regions.steps import Step, Steps

STEPS: dict[str, tuple[str, Steps]] = {
    "attach": ("attach the partner", membership.attach),
    "detach": ("detach this cluster", membership.detach),
    "permission": ("tell the write permission", lambda step: step.regions.told_permission()),
    "switchover": ("switch over to the other region", switching.switch_over),
    "takeover": ("take over from the partner", switching.take_over),
}


class Region(Command):
    kind = "region"
    within_s = 100.0
    nobody = RegionRefused

    def does(self, order: OperatorRequest) -> str:
        return STEPS[order.text("step")][0]

    def check(self, order: OperatorRequest, members: Collection[str]) -> None:  # noqa: ARG002  # inherited
        if order.text("step") not in STEPS:
            raise impossible("step", repr(order.text("step")), f"one of {', '.join(STEPS)}")

    def acts_here(self, asked: CommandContext) -> bool:
        return asked.order.text("step") == "permission" or super().acts_here(asked)

    def why_nobody(self, asked: CommandContext) -> str:  # noqa: ARG002  # inherited
        return "no node of this cluster holds the lease"

    def in_round(self, context: AgentContext, seen: Snapshot) -> None:  # noqa: ARG002  # inherited
        """Refuse a switchover that another one overtook. It would run when this node next serves."""
        ticket = context.pending.open(self.kind)
        if ticket is None or ticket.order.text("step") != "switchover":
            return
        if (mine := context.keeper.mine()) is None or mine.item.follows:
            why = f"{context.me} is no longer the primary"
            error = self.refused(
                ticket.order, why, expected="a primary", hint=LOOK_FIRST, error=RegionRefused
            )
            context.pending.close(ticket, error=error)

    def carry_out(self, asked: CommandContext) -> dict[str, object]:
        if asked.context.regions is None:
            raise self.refused(
                asked.order,
                f"agent.yml of {asked.context.me} names no partner",
                expected="a partner",
                hint="Set primacy_partner in both inventories, and run playbooks/site.yml.",
                error=RegionRefused,
            )
        return {"ok": True, **STEPS[asked.order.text("step")][1](Step(self, asked, asked.context.regions))}


COMMAND = Region()
