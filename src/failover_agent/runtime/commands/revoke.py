"""Revoke the lease of a primary that is sick, so that a standby takes over without its help (S13)."""

from __future__ import annotations

from collections.abc import Collection

from failover_agent.core.failover.revocation import why_commits_may_be_lost, why_not_revoke
from failover_agent.core.model import ServerState
from failover_agent.core.requests import OperatorRequest
from failover_agent.errors import LossNotAccepted, StoreUnreachable
from failover_agent.runtime.commands.command import Command, CommandContext, log_request, member
from failover_agent.runtime.lease.changes import LEASE_CHANGED

_NOTHING_CHANGED = "Nothing was changed. `primacy status` shows the state of each node."


class Revoke(Command):
    """Any standby executes it. `to` names the one that the operator wants as the next primary, if any."""

    kind = "revoke"
    promotes = "to"
    within_s = 40.0

    def does(self, request: OperatorRequest) -> str:  # noqa: ARG002  # as `Command` asks
        return "revoke the primary's lease"

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:
        if request.text("to"):
            member(request, "to", members)

    def acts_here(self, call: CommandContext) -> bool:
        return self.acts_elsewhere(call) == call.context.me

    def acts_elsewhere(self, call: CommandContext) -> str:
        if to := call.request.text("to"):
            return to
        me = call.context.settings.me
        if me.name != call.holder and not me.replica:
            return me.name

        reports = call.seen.fresh() if call.seen else ()
        standbys = (r for r in reports if getattr(r.server, "state", None) is ServerState.STANDBY)
        return next((standby.name for standby in standbys), "")

    def why_no_node(self, call: CommandContext) -> str:  # noqa: ARG002  # as `Command` asks
        return "no standby answers this node; run the command on a standby"

    def when_silent(self, call: CommandContext) -> str:  # noqa: ARG002  # likewise
        return "Check `primacy status --node NODE` on a standby, and run the command there."

    def execute(self, call: CommandContext) -> dict[str, object]:
        seen = call.seen
        request = call.request
        if seen is None:
            why = "the agent has just started"
            raise self.refused(request, why, expected="a running agent", hint="Run the command again.")
        if why := why_not_revoke(seen):
            raise self.refused(request, why, expected="another node's valid lease", hint=_NOTHING_CHANGED)

        risk = why_commits_may_be_lost(seen)
        if risk and request.words.get("accept_loss") is not True:
            raise self.refused(
                request,
                f"commits may be lost: {risk}",
                expected="no data loss, or --accept-loss",
                hint="Nothing was changed. Try `primacy switchover`, or add --to NODE --accept-loss.",
                error=LossNotAccepted,
            )

        item = seen.item()
        assert item is not None, "checked by why_not_revoke"
        log_request(call.context, request, item.epoch)
        why = call.context.keeper.revoke(item)
        if why == LEASE_CHANGED:
            hint = f"Nothing was changed. If `primacy status` still has {item.last_holder} as the primary"
            raise self.refused(request, why, expected="the same lease", hint=f"{hint}, repeat the command.")
        if why:
            hint = "The lease may be revoked all the same. Check `primacy status` before you try again."
            raise self.refused(request, why, expected="a confirmed write", hint=hint, error=StoreUnreachable)

        if item.paused:
            call.context.journal.event("resumed", by=call.context.me, before=item.paused)
        call.context.wake()
        return {
            "ok": True,
            "epoch": item.epoch,
            "source": item.last_holder,
            "ttl_s": item.ttl_s,
            "risk": risk,
            "was_paused": bool(item.paused),
        }


COMMAND = Revoke()
