"""Dry run of a switchover: applies its rule and its choice of a target, and changes nothing.

It is a command of its own, because an older agent would ignore an unknown argument and really switch over.
"""

from __future__ import annotations

from dataclasses import replace

from failover_agent.core.failover.logical_loss import logical_slots_at_risk
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.rules import decide
from failover_agent.core.snapshot import SwitchoverRequest
from failover_agent.runtime.actions.handover import assess
from failover_agent.runtime.commands.command import CommandContext
from failover_agent.runtime.commands.switchover import Switchover


class SwitchoverCheck(Switchover):
    kind = "switchover-check"
    within_s = 20.0
    again = True

    def does(self, request: OperatorRequest) -> str:
        return f"check a switchover to {request.text('to') or 'the best standby'}"

    def when_silent(self, call: CommandContext) -> str:
        return f"Nothing was changed. Check the agent on {call.holder}, and upgrade it if it is older."

    def execute(self, call: CommandContext) -> dict[str, object]:
        context = call.context
        to = call.request.text("to")
        target, reasons = assess(context, "")
        if to == context.me:
            why_not = f"{to} is already the primary"
        elif to:
            target = to
            why_not = f"{to} cannot take over: {reasons[to]}" if reasons[to] else ""
        else:
            why_not = "" if target else "no standby can take over"
        why_not = _why_not_now(call) or why_not

        lost = logical_slots_at_risk(call.seen) if call.seen is not None else {}
        return {
            "ok": True,
            "possible": not why_not,
            "from": context.me,
            "target": "" if why_not else target,
            "why_not": why_not,
            "standbys": [
                {
                    "name": name,
                    "can_take_over": not reason,
                    "why_not": reason,
                    "lost_logical_slots": list(lost.get(name, ())),
                }
                for name, reason in sorted(reasons.items())
            ],
        }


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
