"""Switches at run time what commits are promised: a person's order, carried out by the lease's holder (S3).

The lease item names the mode; what a node's configuration names counts only where a cluster begins. One
write under the item's version changes it, and the rounds of the synchroniser do the rest: towards async the
store comes first by this very write, from async on PostgreSQL waits before anybody is counted on.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import cast, get_args

from failover_agent.core.facts.node import i_am_primary
from failover_agent.core.lease.lease_writes import switched
from failover_agent.core.model import Mode, Server
from failover_agent.core.replication.sync_choice import least_acknowledgements
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError, ModeRefused, PeerRefused
from failover_agent.killpoints import crash_point
from failover_agent.runtime.commands.command import LOOK_FIRST, Command, CommandContext, impossible
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.lease.state import SyncSetChange

ORDER_S = 15.0  # the store may be away for a moment; nothing waits for standbys here


class SwitchMode(Command):
    kind = "mode"
    again = True
    nobody = ModeRefused
    silent = PeerRefused

    def does(self, order: OperatorRequest) -> str:
        return f"switch to mode {order.text('mode')}"

    def check(self, order: OperatorRequest, members: Collection[str]) -> None:  # noqa: ARG002  # as all have it
        if order.text("mode") not in get_args(Mode):
            known = ", ".join(get_args(Mode))
            raise impossible(f"mode {order.text('mode')!r}", "there is none", f"one of {known}")

    def carry_out(self, asked: CommandContext) -> dict[str, object]:
        """Returns what was there before."""
        mode, context = _mode(asked.order), asked.context
        late = ModeRefused.about(
            "mode of the lease",
            value=f"not seen to be {mode} within {ORDER_S:g} s",
            expected=mode,
            hint=LOOK_FIRST,
        )
        before = self.wait_for_round(asked, ORDER_S, late).before or mode
        return {"ok": True, "mode": mode, "before": before, "changed": before != mode, "holder": context.me}

    def in_round(self, context: AgentContext, seen: Snapshot) -> None:
        """In the holder's: one write under the version of the item, tried again until it is settled."""
        ticket = context.pending.open(self.kind)
        if ticket is None:
            return
        mine, mode = context.keeper.mine(), _mode(ticket.order)
        if mine is None:
            context.pending.close(ticket, error=self._not_by(ticket.order, context.me, "lost the lease"))
        elif mine.item.mode == mode:
            context.pending.close(ticket)
        elif not (mine.was_primary or i_am_primary(seen)):  # one whose gate waits for standbys switches
            # → async, and the new holder still replayed: told to switch to quorum it wrote that it alone
            # may claim, and was lost; the node before it, with every acknowledged commit, was shut out.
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
                context.wake()  # the sync set follows at once; the keeper settles a write without an answer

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
    """Strict promises that commits wait; with too few standbys they would go on unheld instead."""
    if mode != "strict":
        return None
    there = seen.server.replicas if isinstance(seen.server, Server) else ()
    missing = sorted(m.name for m in seen.others if m.name not in there)
    least = least_acknowledgements(len(seen.others), most_members)
    if len(seen.others) - len(missing) >= least:
        return None
    return ModeRefused.about(
        "mode strict",
        value=f"{len(seen.others) - len(missing)} standby(s) stream; away: {', '.join(missing)}",
        expected=f"at least {least}, as each commit waits for so many",
        hint="Bring a standby back and run the command again. Nothing was changed.",
    )


COMMAND = SwitchMode()
