"""Dry run of a switchover: applies its rule and its choice of a target, and changes nothing.

It is a command of its own, because an agent that ignored such an argument would really switch over.
"""

from __future__ import annotations

from dataclasses import replace

from failover_agent.core.failover.logical_loss import Lost, logical_slots_at_risk
from failover_agent.core.failover.unlogged_loss import UnloggedRows
from failover_agent.core.replication.slots import confirmed_positions, lost_by_promotion
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.rules import decide
from failover_agent.core.snapshot import SwitchoverRequest
from failover_agent.runtime.actions import logical_slots, unlogged
from failover_agent.runtime.actions.targets import Assessment, assess, considered
from failover_agent.runtime.commands.command import CommandContext
from failover_agent.runtime.commands.switchover import Switchover
from failover_agent.runtime.context import AgentContext


class SwitchoverCheck(Switchover):
    kind = "switchover-check"
    within_s = 30.0
    again = True

    def does(self, request: OperatorRequest) -> str:
        return f"check a switchover to {request.text('to') or 'the best standby'}"

    def when_silent(self, call: CommandContext) -> str:
        return f"Nothing was changed. Check the agent on {call.holder}."

    def execute(self, call: CommandContext) -> dict[str, object]:
        context = call.context
        to = call.request.text("to")
        logical_slots.refresh(context)
        assessment = assess(context, considered(context, ""), measures_all=True)
        target = to or assessment.target
        why_not = _why_not_now(call) or _why_not_to(target, assessment, context.me)
        would_wait = not why_not and bool(assessment.why_not_now(target))
        warnings = [] if why_not else _warnings(context)
        if would_wait:
            why_not = f"{target} has {assessment.backlogs[target].describe()}"

        lost = _lost_slots(call, assessment)
        rows = UnloggedRows() if context.keeper.leading_epoch() else context.ports.postgres.unlogged_rows()
        return {
            "ok": True,
            "possible": not why_not,
            "from": context.me,
            "target": "" if why_not else target,
            "why_not": why_not,
            "would_wait": would_wait,
            "warnings": warnings,
            "failover_slots": sorted(confirmed_positions(context.slots.retained_wal)),
            **rows.plain(),
            "may_lose_unlogged_rows": unlogged.has_consent(context, call.request),
            "standbys": [
                {
                    "name": name,
                    "can_take_over": not assessment.why_not_now(name),
                    "why_not": assessment.why_not_now(name),
                    "lost_logical_slots": list(lost.get(name, ())),
                }
                for name in sorted(assessment.reasons)
            ],
        }


def _lost_slots(call: CommandContext, assessment: Assessment) -> Lost:
    """Return the logical slots that each standby lacks. Those that could take over have just been asked."""
    if call.context.keeper.leading_epoch():
        return {}
    reported = logical_slots_at_risk(call.seen) if call.seen is not None else {}
    ours = call.context.slots.retained_wal
    return {
        **reported,
        **{name: lost_by_promotion(ours, theirs) for name, theirs in assessment.slots.items()},
    }


def _why_not_to(target: str, assessment: Assessment, me: str) -> str:
    if target == me:
        return f"{target} is already the primary"
    if not target:
        return "no standby can take over"
    reason = assessment.reasons[target]
    return f"{target} cannot take over: {reason}" if reason else ""


def _warnings(context: AgentContext) -> list[str]:
    if context.keeper.leading_epoch() or context.health_monitor.health.hung:
        return []
    return context.ports.postgres.switchover_load().warnings()


def _why_not_now(call: CommandContext) -> str:
    """Return why the primary would not begin a switchover, whatever its target; "" if it would."""
    if call.context.pending.switchover() is not None:
        return "another switchover is in progress"
    if call.seen is None:
        return "the primary's agent has just started"
    decision = decide(replace(call.seen, switchover_request=SwitchoverRequest(0, "")))
    if decision.rule.endswith("switchover"):
        return ""
    return f"{call.context.me} is not ready: {decision.because}"


COMMAND = SwitchoverCheck()
