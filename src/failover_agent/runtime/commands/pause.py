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
from failover_agent.runtime.commands.lease_change import ORDER_S, LeaseChange
from failover_agent.runtime.commands.pending import Ticket
from failover_agent.runtime.context import AgentContext

_AGAIN = "Check `failoverctl status`, then run the command again; it is safe to repeat."


class Pause(LeaseChange):
    kind = "pause"
    nobody = PauseRefused
    silent = PauseRefused

    def does(self, order: OperatorRequest) -> str:
        return "pause failover" if _pauses(order) else "resume failover"

    def check(self, order: OperatorRequest, members: Collection[str]) -> None:  # noqa: ARG002  # inherited
        said = order.words.get("pause")
        if not isinstance(said, bool):
            raise impossible("pause", repr(said), "true, or false to resume")

    def needs_a_holder(self, order: OperatorRequest) -> bool:
        return _pauses(order)

    def when_silent(self, asked: CommandContext) -> str:
        if _pauses(asked.order):
            return _AGAIN
        ttl_s = max(asked.context.settings.timings.ttl_s, RESTART_TTL_S)  # its agent may be restarting (L8)
        return f"Once its lease has expired (at most {ttl_s:g} s), run `failoverctl resume` again here."

    def carry_out(self, asked: CommandContext) -> dict[str, object]:
        """Pause or resume, and set Pacemaker's maintenance mode to match if Pacemaker is in charge.

        The lease is written first, so that a failed pause cannot leave Pacemaker in maintenance mode unseen.
        """
        context = asked.context
        answer = self._write(asked) if context.keeper.mine() else self._execute_without_holder(asked)
        context.pacemaker.set_maintenance_mode(_pauses(asked.order))
        return answer

    def _write(self, asked: CommandContext) -> dict[str, object]:
        ticket = self.wait_for_round(asked, ORDER_S, self.not_seen(asked.order))
        return self.answer(ticket, asked.context.me)

    def answer(self, ticket: Ticket, holder: str) -> dict[str, object]:
        since = str(ticket.result)
        before = since if ticket.before is None else ticket.before
        return _told(_pauses(ticket.order), since, before) | {"holder": holder}

    def in_round(self, context: AgentContext, seen: Snapshot) -> None:  # noqa: ARG002  # inherited
        """Write the change as the holder, retrying each round until the outcome is known."""
        ticket = context.pending.open(self.kind)
        if ticket is None:
            return
        mine, pause = context.keeper.mine(), _pauses(ticket.order)
        if mine is None:
            context.pending.close(ticket, error=self.late(ticket.order, f"{context.me} lost the lease"))
        elif bool(mine.item.paused) == pause:
            context.pending.close(ticket, mine.item.paused)
        else:
            ticket.before = mine.item.paused
            since = _utc(context.ports.clock.wall()) if pause else ""
            if context.keeper.write_pause(mine.epoch, since):
                context.journal.event("paused" if pause else "resumed", by=context.me, before=ticket.before)
                context.pending.close(ticket, since)
                context.wake()

    def _execute_without_holder(self, asked: CommandContext) -> dict[str, object]:
        self.refuse_outside_pacemaker(asked)
        context, old = asked.context, self.ended_item(asked)
        if old.paused:
            self.write_without_holder(asked, old, with_pause(old, ""))
            context.journal.event("resumed", by=context.me, before=old.paused)
            context.wake()
        return _told(False, "", old.paused) | {"holder": ""}

    def late(self, order: OperatorRequest, why: str) -> AgentError:
        return self.refused(order, why, expected="an updated lease", hint=_AGAIN, error=PauseRefused)


def _pauses(order: OperatorRequest) -> bool:
    return order.words.get("pause") is True


def _told(pause: bool, since: str, before: str) -> dict[str, object]:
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
