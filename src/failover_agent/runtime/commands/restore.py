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
    no_node_error = RestoreRefused

    def does(self, request: OperatorRequest) -> str:
        return f"restore the cluster to {request.text('until')}"

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:
        if request.text("by"):
            member(request, "by", members)
            required = [*WORDS]
        else:
            required = [*WORDS, "backup"]
        for word in required:
            if not request.text(word):
                raise impossible(word, "missing", "the value that `primacy restore --in-place` sends")

        for word, kind in PLAN.items():
            if word not in request.words and word != "timeline":
                continue
            value = request.words.get(word)
            if not isinstance(value, kind):
                raise impossible(word, repr(value), "a number" if kind is int else kind.__name__)

    def acts_elsewhere(self, call: CommandContext) -> str:  # noqa: ARG002  # never forwarded
        return ""

    def why_no_node(self, call: CommandContext) -> str:
        return f"this node does not hold the lease; {call.holder or 'no node'} does"

    def execute(self, call: CommandContext) -> dict[str, object]:
        """Return once the restore has started and failover is paused."""
        context = call.context
        held_lease = call.context.keeper.held_lease()
        arguments = {word: call.request.words[word] for word in PLAN if word in call.request.words}
        new = from_plain({"backup": "", **arguments}).but(
            epoch=held_lease.epoch if held_lease else 0, ordered_at=context.ports.clock.wall()
        )

        may_replace = held_lease is not None and bool(held_lease.item.paused) and not new.by
        has_replaced = may_replace and context.restores.replace(new)
        if not has_replaced:
            self._begin(call, new)
        context.wake()
        return {"ok": True, "begun": True}

    def _begin(self, call: CommandContext, new: Restoring) -> None:
        context = call.context
        if why := _why_not(context, new):
            raise self.refused(
                call.request,
                why,
                expected="a running primary",
                hint="Nothing was changed. `primacy status` shows the cluster's state.",
                error=RestoreRefused,
            )

        held_lease = context.keeper.held_lease()
        pauses = held_lease is not None and not held_lease.item.paused
        if pauses:
            pause.COMMAND.execute(
                CommandContext(context, OperatorRequest("pause", {"pause": True}), call.seen, call.holder)
            )
        else:  # an earlier pause may have failed to set Pacemaker's maintenance mode
            context.pacemaker.set_maintenance_mode(True)
        context.restores.save(new.but(pauses=pauses))


def _why_not(context: AgentContext, new: Restoring) -> str:
    held_lease = context.keeper.held_lease()
    restoring = context.restores.request
    if restoring is not None and not restoring.is_over:
        return f"a restore to {restoring.until} is already in progress"
    if held_lease is None or context.keeper.serving_epoch() != held_lease.epoch:
        return "this node is not serving clients"
    if new.by and held_lease.item.stack == "pacemaker":
        return f"Pacemaker has not promoted {new.by}; add --from-backup"
    if job := context.jobs.doing():
        return f"a background job is running on this node: {job}"
    return ""


COMMAND = Restore()
