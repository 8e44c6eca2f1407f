"""Has a standby that replays late go back to an earlier moment for the primary (B1), or say how far it is.

The primary asks again and again until it is ready; the rules of this node go on with it meanwhile.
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
    nobody = RestoreRefused

    def does(self, order: OperatorRequest) -> str:
        return f"go back to {order.text('until') or 'an earlier moment'}"

    def check(self, order: OperatorRequest, members: Collection[str]) -> None:
        member(order, "by", members)
        if order.words.get("look") is not True:
            _wanted(order)

    def acts_here(self, asked: CommandContext) -> bool:
        return self.acts_elsewhere(asked) == asked.context.me

    def acts_elsewhere(self, asked: CommandContext) -> str:
        return asked.order.text("by")

    def carry_out(self, asked: CommandContext) -> dict[str, object]:
        """Returns at once, with how far it is."""
        context, order = asked.context, asked.order
        if order.words.get("look") is True:
            replayed = context.ports.in_place_restore.replayed()
            left = max(replayed.left_bytes, _behind_the_primary(context))
            position = {"replayed_lsn": replayed.lsn, "received_lsn": replayed.lsn + replayed.left_bytes}
            return {"ok": True, "replayed_until": replayed.until, "left_bytes": left, **position}
        wanted, known = _wanted(order), context.restores.order
        if known is None or known.ordered_at != wanted.ordered_at:
            known = self._begin(asked, wanted)
        context.restores.heard()
        if known.step in ("refused", "given up"):
            raise self._no(order, known.why or "it follows the primary again")
        return {"ok": True, "step": known.step}

    def _begin(self, asked: CommandContext, wanted: Restoring) -> Restoring:
        context = asked.context
        if why := _why_not(context):
            raise self._no(asked.order, why)
        replayed = context.ports.in_place_restore.replayed()
        by_time = replayed.until >= datetime.fromisoformat(wanted.until).timestamp()
        if replayed.lsn > wanted.end_lsn if wanted.end_lsn else by_time:
            raise self._no(asked.order, f"{context.me} has replayed beyond that moment already")
        begun = context.restores.take(wanted.but(step="files", whole_before=replayed.whole_before))
        context.restores.heard()  # before the first round that looks at it
        context.wake()
        return begun

    def _no(self, order: OperatorRequest, why: str) -> RestoreRefused:
        error = self.refused(
            order,
            why,
            expected="a standby that has yet to replay that moment",
            hint="Run the command again: it takes a backup then.",
            error=RestoreRefused,
        )
        assert isinstance(error, RestoreRefused), "asked for as one"
        return error


def _wanted(order: OperatorRequest) -> Restoring:
    """Raises Impossible."""
    try:
        wanted = from_plain(order.words)
        datetime.fromisoformat(wanted.until)
    except (TypeError, ValueError) as error:
        raise impossible("the way back", str(error), "what the primary's agent says") from error
    return wanted


def _behind_the_primary(context: AgentContext) -> int:
    """Also what this node has yet to receive."""
    servers = (h.report.server for h in context.fresh_heard() if h.report.holds_lease)
    end = max((s.received_lsn for s in servers if isinstance(s, Server)), default=0)
    mine = context.ports.postgres.observe()
    return max(0, end - mine.replayed_lsn) if isinstance(mine, Server) else 0


def _why_not(context: AgentContext) -> str:
    server, order = context.ports.postgres.observe(), context.restores.order
    if not context.settings.replay_delay_min:
        return f"{context.me} does not replay late"
    if not isinstance(server, Server) or server.state is not ServerState.STANDBY:
        return f"{context.me} is no running standby"
    if order is not None and not order.is_over:
        return f"{context.me} is being put back to {order.until} already"
    if job := context.jobs.doing():
        return f"a long job runs on {context.me}: {job}"
    return ""


COMMAND = DelayedRestore()
