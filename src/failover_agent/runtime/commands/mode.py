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
from failover_agent.runtime.commands.command import LOOK_FIRST, Command, CommandContext, impossible
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.lease.state import SyncSetChange

ORDER_S = 15.0  # allows for a brief DynamoDB outage; the command does not wait for standbys


class SwitchMode(Command):
    kind = "mode"
    again = True
    nobody = ModeRefused
    silent = PeerRefused

    def does(self, order: OperatorRequest) -> str:
        return f"switch to mode {order.text('mode')}"

    def check(self, order: OperatorRequest, members: Collection[str]) -> None:  # noqa: ARG002  # inherited
        if order.text("mode") not in get_args(Mode):
            known = ", ".join(get_args(Mode))
            raise impossible(f"mode {order.text('mode')!r}", "unknown mode", f"one of {known}")

    def carry_out(self, asked: CommandContext) -> dict[str, object]:
        """Switch the mode; the result includes the previous one."""
        mode, context = _mode(asked.order), asked.context
        late = ModeRefused.about(
            "replication mode in the lease",
            value=f"the change to {mode} was not confirmed within {ORDER_S:g} s",
            expected=mode,
            hint=LOOK_FIRST,
        )
        before = self.wait_for_round(asked, ORDER_S, late).before or mode
        return {"ok": True, "mode": mode, "before": before, "changed": before != mode, "holder": context.me}

    def in_round(self, context: AgentContext, seen: Snapshot) -> None:
        """Write the new mode conditionally, retrying each round until the outcome is known."""
        ticket = context.pending.open(self.kind)
        if ticket is None:
            return
        mine, mode = context.keeper.mine(), _mode(ticket.order)
        if mine is None:
            context.pending.close(ticket, error=self._not_by(ticket.order, context.me, "lost the lease"))
        elif mine.item.follows and (own := mine.item.pairing):  # it applies once this cluster writes
            ticket.before = ticket.before or own.mode
            if own.mode == mode:
                context.pending.close(ticket)
            elif context.keeper.write_change(mine.epoch, lambda item: resuming(item, mode)):
                context.wake()
        elif mine.item.mode == mode:
            context.pending.close(ticket)
        elif not (mine.was_primary or i_am_primary(seen)):  # a primary waiting for standbys may switch
            # A holder that is still replaying would make itself the only claimant. If it then failed,
            # the previous primary, which has every acknowledged commit, could not take over.
            why = "is still being promoted"
            context.pending.close(ticket, error=self._not_by(ticket.order, context.me, why))
        elif refused := _why_not(seen, mode, context.settings.most_members):
            context.pending.close(ticket, error=refused)
        else:
            ticket.before = mine.item.mode
            sync, may_claim = switched(mine.item, mode, context.me)
            if context.keeper.write_sync(mine.epoch, SyncSetChange(sync, may_claim, mode)):
                crash_point("switched-before-sync")
                context.journal.event("mode", mode=mode, before=ticket.before, version=sync.version)
                context.pending.close(ticket)
                context.wake()  # the sync set follows at once; the keeper resolves an unanswered write

    def _not_by(self, order: OperatorRequest, me: str, why: str) -> AgentError:
        return self.refused(
            order,
            f"{me} {why}",
            expected="a primary that holds the lease",
            hint="Wait until `failoverctl status` shows a node `running`, then run the command again.",
            error=ModeRefused,
        )


def _mode(order: OperatorRequest) -> Mode:
    return cast(Mode, order.text("mode"))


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
