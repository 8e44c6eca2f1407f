"""Continue to wait for a promotion that has outlasted the command which began it. Changes nothing."""

from __future__ import annotations

from failover_agent.core.model import Unknown
from failover_agent.core.requests import OperatorRequest
from failover_agent.runtime.commands.await_writer import reached_after_s
from failover_agent.runtime.commands.command import CHECK_STATUS_FIRST, Command, CommandContext
from failover_agent.runtime.commands.long_waits import LongWaits, Sighting, work_of_holder, work_of_own_holder
from failover_agent.runtime.commands.switchover import TARGET_SERVES_S, gets_a_sync_set
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.regions.switching import TAKEOVER_S

POLL_S = 0.1


class AwaitPrimary(Command):
    """Waits on the node that the operator is on: a lease holder may change meanwhile."""

    kind = "await-primary"
    only_here = True

    def does(self, request: OperatorRequest) -> str:  # noqa: ARG002  # inherited
        return "wait for the new primary"

    def acts_here(self, call: CommandContext) -> bool:  # noqa: ARG002  # any node
        return True

    def execute(self, call: CommandContext) -> dict[str, object]:
        context = call.context
        name = call.request.text("to")
        primary = ""

        def sight() -> Sighting:
            nonlocal primary
            if context.regions and name == context.regions.partner.cluster:
                answer = context.regions.poll()
                report = None if isinstance(answer, Unknown) else answer.report
                primary = report.name if report and report.serving else ""
                return bool(primary), work_of_holder(report)
            primary = _primary(context)
            return bool(primary), work_of_own_holder(context)

        item = context.keeper.latest()
        is_taking_over = item is not None and item.pairing is not None and item.pairing.state == "taking over"
        stalled_s = TAKEOVER_S if is_taking_over else TARGET_SERVES_S
        if not LongWaits(call).for_promotion(name, sight, dict, stalled_s=stalled_s, every_s=POLL_S):
            raise self.refused(
                call.request,
                f"no node serves, and none has worked on its promotion for {stalled_s:g} s",
                expected="a running primary",
                hint=CHECK_STATUS_FIRST,
            )

        item = context.keeper.latest()
        epoch = item.epoch if item else 0
        awaits_sync_set = item is not None and item.mode == "quorum" and not item.follows
        served_at = context.ports.clock.now()
        is_partner = context.regions is not None and name == context.regions.partner.cluster
        waited_s = None if is_partner else reached_after_s(context, primary)
        is_replaceable = not awaits_sync_set or gets_a_sync_set(context, epoch - 1)
        return {
            "ok": True,
            "primary": primary,
            "epoch": epoch,
            "replaceable": is_replaceable,
            "reached_after_s": waited_s,
            "served_s": context.ports.clock.now() - served_at,
        }


def _primary(context: AgentContext) -> str:
    """Return the node of this cluster that serves clients; empty if none."""
    item = context.keeper.latest()
    holder = item.last_holder if item else ""
    if holder in ("", context.me):
        return holder if context.keeper.serving_epoch() else ""
    peer = context.ask(holder)
    return holder if peer and peer.report.serving else ""


COMMAND = AwaitPrimary()
