"""Start in-place point-in-time recovery on the primary (B1). The rules drive the remaining steps."""

from __future__ import annotations

from collections.abc import Collection

from failover_agent.core.backup.restoring import Restoring, from_plain
from failover_agent.core.requests import OperatorRequest
from failover_agent.errors import RestoreRefused
from failover_agent.runtime.commands import pause
from failover_agent.runtime.commands.command import Command, CommandContext, impossible, member
from failover_agent.runtime.context import AgentContext

WORDS = ("stanza", "config", "until")
PLAN: dict[str, type] = {
    **dict.fromkeys((*WORDS, "backup", "by", "recovery_timeline", "wal", "repository"), str),
    **dict.fromkeys(("timeline", "last_lsn", "end_lsn", "highest_timeline"), int),
    **dict.fromkeys(("allow_invalid", "restores_roles"), bool),
}


class Restore(Command):
    kind = "restore"
    promotes = "by"
    only_here = True
    nobody = RestoreRefused

    def does(self, order: OperatorRequest) -> str:
        return f"restore the cluster to {order.text('until')}"

    def check(self, order: OperatorRequest, members: Collection[str]) -> None:
        by_whom = member(order, "by", members) if order.text("by") else ""
        for word in WORDS if by_whom else (*WORDS, "backup"):
            if not order.text(word):
                raise impossible(word, "missing", "the value that `failoverctl restore` sends")
        for word, kind in PLAN.items():
            if (word in order.words or word == "timeline") and not isinstance(order.words.get(word), kind):
                raise impossible(
                    word, repr(order.words.get(word)), "a number" if kind is int else kind.__name__
                )

    def acts_elsewhere(self, asked: CommandContext) -> str:  # noqa: ARG002  # never forwarded
        return ""

    def why_nobody(self, asked: CommandContext) -> str:
        return f"this node does not hold the lease; {asked.holder or 'no node'} does"

    def carry_out(self, asked: CommandContext) -> dict[str, object]:
        """Return once the restore has started and failover is paused."""
        context, mine = asked.context, asked.context.keeper.mine()
        said = {word: asked.order.words[word] for word in PLAN if word in asked.order.words}
        new = from_plain({"backup": "", **said}).but(
            epoch=mine.epoch if mine else 0, ordered_at=context.ports.clock.wall()
        )
        if not (mine and mine.item.paused and not new.by and context.restores.replace(new)):
            self._begin(asked, new)
        context.wake()
        return {"ok": True, "begun": True}

    def _begin(self, asked: CommandContext, new: Restoring) -> None:
        context = asked.context
        if why := _why_not(context, new):
            raise self.refused(
                asked.order,
                why,
                expected="a running primary",
                hint="Nothing was changed. `failoverctl status` shows the cluster's state.",
                error=RestoreRefused,
            )
        mine = context.keeper.mine()
        pauses = mine is not None and not mine.item.paused
        if pauses:
            pause.COMMAND.carry_out(
                CommandContext(context, OperatorRequest("pause", {"pause": True}), asked.seen, asked.holder)
            )
        else:  # an earlier pause may have failed to set Pacemaker's maintenance mode
            context.pacemaker.set_maintenance_mode(True)
        context.restores.note(new.but(pauses=pauses))


def _why_not(context: AgentContext, new: Restoring) -> str:
    mine, order = context.keeper.mine(), context.restores.order
    if order is not None and not order.is_over:
        return f"a restore to {order.until} is already in progress"
    if mine is None or context.keeper.serving_epoch() != mine.epoch:
        return "this node is not serving clients"
    if new.by and mine.item.stack == "pacemaker":
        return f"Pacemaker has not promoted {new.by}; add --from-backup"
    if job := context.jobs.doing():
        return f"a background job is running on this node: {job}"
    return ""


COMMAND = Restore()
