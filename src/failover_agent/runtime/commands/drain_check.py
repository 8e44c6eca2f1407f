"""The lease holder's part of a drain: it reads the standby's report at once and says what relies on it."""

from __future__ import annotations

from collections.abc import Collection

from failover_agent.core.model import NodeReport, Server
from failover_agent.core.replication.sync_choice import least_acknowledgements
from failover_agent.core.requests import OperatorRequest
from failover_agent.runtime.commands.command import Command, CommandContext, member
from failover_agent.runtime.context import AgentContext


class DrainCheck(Command):
    kind = "drain-check"
    within_s = 2.0
    again = True

    def does(self, request: OperatorRequest) -> str:
        return f"check the drain of {request.text('name')}"

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:
        member(request, "name", members)

    def execute(self, call: CommandContext) -> dict[str, object]:
        context = call.context
        name = call.request.text("name")
        peer = context.ask(name)
        held_lease = context.keeper.held_lease()
        context.wake()
        mode = held_lease.item.mode if held_lease is not None else ""
        has_left = mode == "async" or context.sync_set.has_drained(name)
        return {
            "ok": True,
            "left_sync_set": has_left and peer is not None and peer.report.drained,
            "needed": mode == "strict" and not _others_suffice(context, name),
        }


def _others_suffice(context: AgentContext, name: str) -> bool:
    """True if strict mode can commit without standby `name`."""
    settings = context.settings
    others = [h for h in context.peer_reports() if h.report.name != name and _can_acknowledge(h.report)]
    return len(others) >= least_acknowledgements(len(settings.others), settings.most_members)


def _can_acknowledge(report: NodeReport) -> bool:
    streams = isinstance(report.server, Server) and report.server.streaming
    return streams and not report.drained and (report.in_cooldown or not report.nofailover)


COMMAND = DrainCheck()
