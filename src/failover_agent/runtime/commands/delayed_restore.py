"""Start point-in-time recovery on a delayed standby, or report its replay position (B1).

The primary repeats the request until the standby is ready; the standby's own rules drive the recovery. With
`carry_over`, any node returns the roles that it saved, or what became of them. If they are blocked,
`accepts_old_roles` lets it admit clients without them.
"""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime

from failover_agent.core.backup.restoring import Restoring, from_plain
from failover_agent.core.model import Server, ServerState
from failover_agent.core.requests import OperatorRequest
from failover_agent.errors import RestoreRefused
from failover_agent.runtime.commands.command import Command, CommandContext, impossible, member
from failover_agent.runtime.context import AgentContext


class DelayedRestore(Command):
    kind = "go-back"
    within_s = 8.0
    again = True
    no_node_error = RestoreRefused

    def does(self, request: OperatorRequest) -> str:
        return f"restore to {request.text('until') or 'the target time'}"

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:
        member(request, "by", members)
        only_reads = True in (request.words.get("look"), request.words.get("carry_over"))
        if not only_reads:
            _wanted(request)

    def acts_here(self, call: CommandContext) -> bool:
        return self.acts_elsewhere(call) == call.context.me

    def acts_elsewhere(self, call: CommandContext) -> str:
        return call.request.text("by")

    def execute(self, call: CommandContext) -> dict[str, object]:
        """Return the current progress without waiting."""
        context = call.context
        request = call.request
        if request.words.get("carry_over") is True:
            roles = context.restores.roles
            if roles.blocked and request.words.get("accepts_old_roles") is True:
                roles.accepts_old = True
                context.journal.event("restore", step="old roles accepted", why=roles.blocked)
            blocked = {"blocked": roles.blocked} if roles.blocked else {}
            return {"ok": True, **roles.saved, **blocked}
        if request.words.get("look") is True:
            replayed = context.ports.in_place_restore.replayed()
            left = max(replayed.left_bytes, _behind_the_primary(context))
            position = {"replayed_lsn": replayed.lsn, "received_lsn": replayed.lsn + replayed.left_bytes}
            return {"ok": True, "replayed_until": replayed.until, "left_bytes": left, **position}

        wanted = _wanted(request)
        current = context.restores.request
        if current is None or current.ordered_at != wanted.ordered_at:
            current = self._begin(call, wanted)
        context.restores.record_contact()
        if current.step in ("refused", "given up"):
            raise self._no(request, current.why or "the standby is following the primary again")
        return {"ok": True, "step": current.step}

    def _begin(self, call: CommandContext, wanted: Restoring) -> Restoring:
        context = call.context
        if why := _why_not(context):
            raise self._no(call.request, why)

        replayed = context.ports.in_place_restore.replayed()
        by_time = replayed.until >= datetime.fromisoformat(wanted.until).timestamp()
        is_past_target = replayed.lsn > wanted.end_lsn if wanted.end_lsn else by_time
        if is_past_target:
            raise self._no(call.request, f"{context.me} has already replayed past the target time")

        begun = context.restores.take(wanted.but(step="files", whole_before=replayed.whole_before))
        context.restores.record_contact()  # before the first round checks for a timeout
        context.wake()
        return begun

    def _no(self, request: OperatorRequest, why: str) -> RestoreRefused:
        error = self.refused(
            request,
            why,
            expected="a standby that has not yet replayed past the target time",
            hint="Run the command again; it will restore from a backup instead.",
            error=RestoreRefused,
        )
        assert isinstance(error, RestoreRefused), "requested by the error argument"
        return error


def _wanted(request: OperatorRequest) -> Restoring:
    """Parse the restore request. Raises Impossible."""
    try:
        wanted = from_plain(request.words)
        datetime.fromisoformat(wanted.until)
    except (TypeError, ValueError) as error:
        raise impossible("restore request", str(error), "a request from the primary's agent") from error
    return wanted


def _behind_the_primary(context: AgentContext) -> int:
    """Return the replay lag in bytes, including WAL that this node has not received yet."""
    servers = (h.report.server for h in context.peer_reports() if h.report.holds_lease)
    end = max((s.received_lsn for s in servers if isinstance(s, Server)), default=0)
    local = context.ports.postgres.observe()
    return max(0, end - local.replayed_lsn) if isinstance(local, Server) else 0


def _why_not(context: AgentContext) -> str:
    server = context.ports.postgres.observe()
    restoring = context.restores.request
    if not context.settings.replay_delay_min:
        return f"{context.me} is not a delayed standby"
    if not isinstance(server, Server) or server.state is not ServerState.STANDBY:
        return f"{context.me} is not a running standby"
    if restoring is not None and not restoring.is_over:
        return f"{context.me} is already being restored to {restoring.until}"
    if job := context.jobs.doing():
        return f"a background job is running on {context.me}: {job}"
    return ""


COMMAND = DelayedRestore()
