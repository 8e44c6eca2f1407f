"""Pause or resume automatic failover by one write of the lease item.

The holder sends the write between two decisions and from then on starts no automatic handover, so no earlier
decision can release the lease after the pause. A paused lease without a holder would block every other node,
so then any node can resume, if the item is unchanged since that node saw the lease end.
"""

from __future__ import annotations

from collections.abc import Collection
from datetime import UTC, datetime

from failover_agent.core.lease.lease_writes import with_pause
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import Snapshot
from failover_agent.core.timings import RESTART_TTL_S
from failover_agent.errors import AgentError, PauseRefused
from failover_agent.runtime.commands.command import CommandContext, impossible
from failover_agent.runtime.commands.lease_change import TIMEOUT_S, LeaseChange
from failover_agent.runtime.commands.pending import Ticket
from failover_agent.runtime.context import AgentContext

_AGAIN = "Check `primacy status`, then run the command again; it is safe to repeat."


class Pause(LeaseChange):
    kind = "pause"
    no_node_error = PauseRefused
    silent = PauseRefused

    def does(self, request: OperatorRequest) -> str:
        return "pause failover" if _pauses(request) else "resume failover"

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:  # noqa: ARG002  # inherited
        value = request.words.get("pause")
        if not isinstance(value, bool):
            raise impossible("pause", repr(value), "true, or false to resume")

    def needs_a_holder(self, request: OperatorRequest) -> bool:
        return _pauses(request)

    def when_silent(self, call: CommandContext) -> str:
        if _pauses(call.request):
            return _AGAIN
        ttl_s = max(call.context.settings.timings.ttl_s, RESTART_TTL_S)  # its agent may be restarting (L8)
        again = f"run `primacy resume --node {call.context.me}` again"
        return f"Once its lease has expired (at most {ttl_s:g} s), {again}."

    def execute(self, call: CommandContext) -> dict[str, object]:
        """Pause or resume, and set Pacemaker's maintenance mode to match if Pacemaker is in charge.

        The lease is written first, so that a failed pause cannot leave Pacemaker in maintenance mode unseen.
        """
        context = call.context
        answer = self._write(call) if context.keeper.held_lease() else self._execute_without_holder(call)
        context.pacemaker.set_maintenance_mode(_pauses(call.request))
        return answer

    def _write(self, call: CommandContext) -> dict[str, object]:
        ticket = self.wait_for_round(call, TIMEOUT_S, self.not_seen(call.request))
        return self.answer(ticket, call.context.me)

    def answer(self, ticket: Ticket, holder: str) -> dict[str, object]:
        since = str(ticket.result)
        before = since if ticket.before is None else ticket.before
        return _response(_pauses(ticket.request), since, before) | {"holder": holder}

    def in_round(self, context: AgentContext, seen: Snapshot) -> None:  # noqa: ARG002  # inherited
        """Write the change as the holder, retrying each round until the outcome is known."""
        ticket = context.pending.open(self.kind)
        if ticket is None:
            return

        held_lease = context.keeper.held_lease()
        pause = _pauses(ticket.request)
        if held_lease is None:
            context.pending.close(ticket, error=self.late(ticket.request, f"{context.me} lost the lease"))
        elif bool(held_lease.item.paused) == pause:
            context.pending.close(ticket, held_lease.item.paused)
        else:
            ticket.before = held_lease.item.paused
            since = _utc(context.ports.clock.wall()) if pause else ""
            if context.keeper.write_pause(held_lease.epoch, since):
                context.journal.event("paused" if pause else "resumed", by=context.me, before=ticket.before)
                context.pending.close(ticket, since)
                context.wake()

    def _execute_without_holder(self, call: CommandContext) -> dict[str, object]:
        self.refuse_outside_pacemaker(call)
        context = call.context
        old = self.ended_item(call)
        if old.paused:
            self.write_without_holder(call, old, with_pause(old, ""))
            context.journal.event("resumed", by=context.me, before=old.paused)
            context.wake()
        return _response(False, "", old.paused) | {"holder": ""}

    def late(self, request: OperatorRequest, why: str) -> AgentError:
        return self.refused(request, why, expected="an updated lease", hint=_AGAIN, error=PauseRefused)


def _pauses(request: OperatorRequest) -> bool:
    return request.words.get("pause") is True


def _response(pause: bool, since: str, before: str) -> dict[str, object]:
    return {
        "ok": True,
        "paused": pause,
        "since": since,
        "before": bool(before),
        "before_since": before,
        "changed": bool(before) != pause,
    }


def _utc(wall: float) -> str:
    return datetime.fromtimestamp(wall, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


COMMAND = Pause()
