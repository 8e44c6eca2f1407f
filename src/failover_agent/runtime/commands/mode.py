"""Switch the replication mode at run time. Executed by the lease holder (S3).

The lease item holds the mode; the configured mode applies only at bootstrap. One conditional write changes
it, and the synchroniser does the rest. To async, this write comes before the change in PostgreSQL. From
async, PostgreSQL must wait for a standby before the lease counts on it.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import cast, get_args

from failover_agent.core.facts.node import i_am_primary
from failover_agent.core.lease.lease_writes import switched
from failover_agent.core.model import Mode, Server
from failover_agent.core.regions.terms import resuming
from failover_agent.core.replication.sync_choice import least_acknowledgements
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError, ModeRefused, PeerRefused
from failover_agent.killpoints import crash_point
from failover_agent.runtime.commands.command import CHECK_STATUS_FIRST, Command, CommandContext, impossible
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.lease.state import SyncSetChange

TIMEOUT_S = 15.0  # allows for a brief DynamoDB outage; the command does not wait for standbys


class SwitchMode(Command):
    kind = "mode"
    again = True
    no_node_error = ModeRefused
    silent = PeerRefused

    def does(self, request: OperatorRequest) -> str:
        return f"switch to mode {request.text('mode')}"

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:  # noqa: ARG002  # inherited
        if request.text("mode") not in get_args(Mode):
            choices = ", ".join(get_args(Mode))
            raise impossible(f"mode {request.text('mode')!r}", "unknown mode", f"one of {choices}")

    def execute(self, call: CommandContext) -> dict[str, object]:
        """Switch the mode; the result includes the previous one."""
        mode = _mode(call.request)
        context = call.context
        late = ModeRefused.about(
            "replication mode in the lease",
            value=f"the change to {mode} was not confirmed within {TIMEOUT_S:g} s",
            expected=mode,
            hint=CHECK_STATUS_FIRST,
        )
        before = self.wait_for_round(call, TIMEOUT_S, late).before or mode
        return {"ok": True, "mode": mode, "before": before, "changed": before != mode, "holder": context.me}

    def in_round(self, context: AgentContext, seen: Snapshot) -> None:
        """Write the new mode conditionally, retrying each round until the outcome is known."""
        ticket = context.pending.open(self.kind)
        if ticket is None:
            return

        held_lease = context.keeper.held_lease()
        mode = _mode(ticket.request)
        if held_lease is None:
            context.pending.close(ticket, error=self._not_by(ticket.request, context.me, "lost the lease"))
        elif held_lease.item.follows and held_lease.item.pairing:
            # It applies once this cluster writes.
            own = held_lease.item.pairing
            ticket.before = ticket.before or own.mode
            if own.mode == mode:
                context.pending.close(ticket)
            elif context.keeper.write_change(held_lease.epoch, lambda item: resuming(item, mode)):
                context.wake()
        elif held_lease.item.mode == mode:
            context.pending.close(ticket)
        elif not (held_lease.was_primary or i_am_primary(seen)):  # a primary waiting for standbys may switch
            # A holder that is still replaying would make itself the only claimant. If it then failed,
            # the previous primary, which has every acknowledged commit, could not take over.
            why = "is still being promoted"
            context.pending.close(ticket, error=self._not_by(ticket.request, context.me, why))
        elif refused := _why_not(seen, mode, context.settings.most_members):
            context.pending.close(ticket, error=refused)
        else:
            ticket.before = held_lease.item.mode
            sync, may_claim = switched(held_lease.item, mode, context.me)
            if context.keeper.write_sync(held_lease.epoch, SyncSetChange(sync, may_claim, mode)):
                crash_point("switched-before-sync")
                context.journal.event("mode", mode=mode, before=ticket.before, version=sync.version)
                context.pending.close(ticket)
                context.wake()  # the sync set follows at once; the keeper resolves an unanswered write

    def _not_by(self, request: OperatorRequest, me: str, why: str) -> AgentError:
        return self.refused(
            request,
            f"{me} {why}",
            expected="a primary that holds the lease",
            hint="Wait until `primacy status` shows a node `running`, then run the command again.",
            error=ModeRefused,
        )


def _mode(request: OperatorRequest) -> Mode:
    return cast(Mode, request.text("mode"))


def _why_not(seen: Snapshot, mode: Mode, most_members: int) -> ModeRefused | None:
    """Refuse strict mode with too few standbys: commits would not wait as that mode guarantees."""
    if mode != "strict":
        return None
    there = seen.server.replicas if isinstance(seen.server, Server) else ()
    missing = sorted(m.name for m in seen.others if m.name not in there)
    least = least_acknowledgements(len(seen.others), most_members)
    if len(seen.others) - len(missing) >= least:
        return None
    return ModeRefused.about(
        "mode strict",
        value=f"{len(seen.others) - len(missing)} standby(s) streaming; unavailable: {', '.join(missing)}",
        expected=f"at least {least}, the number that each commit waits for",
        hint="Bring a standby back and run the command again. Nothing was changed.",
    )


COMMAND = SwitchMode()
