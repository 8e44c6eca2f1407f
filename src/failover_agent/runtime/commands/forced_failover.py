"""Carries out a person's order to take over with a loss (S9): look, note it for good, then claim."""

from __future__ import annotations

import threading
from collections.abc import Collection

from failover_agent.core.failover.accepted_loss import Loss, loss, refusal, waits_for
from failover_agent.core.model import Unknown
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import PeerRefused, StoreUnreachable
from failover_agent.runtime.commands.command import Command, CommandContext, member
from failover_agent.runtime.context import AgentContext

NOTE = "loss#"  # of the epoch that is given up, in the store
SERVES_S = 60.0  # the claim, the promotion and what is left to replay
LOOK_S = 0.05
_HINT = "`failoverctl status` shows who serves; nothing was changed."


class Failover(Command):
    kind = "failover"
    within_s = 100.0

    def does(self, order: OperatorRequest) -> str:
        return f"let {order.text('to')} take over"

    def check(self, order: OperatorRequest, members: Collection[str]) -> None:
        member(order, "to", members)

    def acts_here(self, asked: CommandContext) -> bool:
        return self.acts_elsewhere(asked) == asked.context.me

    def acts_elsewhere(self, asked: CommandContext) -> str:
        return asked.order.text("to")

    def carry_out(self, asked: CommandContext) -> dict[str, object]:
        return failover(asked.context, asked.seen, asked.order.words.get("accept_loss") is True)


def failover(context: AgentContext, seen: Snapshot | None, accept_loss: bool) -> dict[str, object]:
    """On the node that shall take over. Without `accept_loss`: only what may be lost."""
    if seen is None:
        raise _refused(context, f"{context.me} has just begun", hint="Run the command again in a moment.")
    if why := refusal(seen):
        raise _refused(context, why, hint=_HINT)
    lost = loss(seen)
    told: dict[str, object] = {
        "target": context.me,
        "lost": {**lost.told(), "bytes": lost.bytes},
        "waits_for": waits_for(seen),
    }
    if not accept_loss:
        return {"ok": True, "done": False, **told}
    _note(context, lost)
    try:
        context.pending.accepted_loss = lost.epoch
        context.wake()
        with context.pacemaker.hands_free():
            epoch = _wait_until_serving(context, lost.epoch)
    finally:
        context.pending.accepted_loss = 0
    return {"ok": True, "done": True, "epoch": epoch, **told}


def _note(context: AgentContext, lost: Loss) -> None:
    """Before the claim: what a person decided is known even if this node dies of it."""
    answer = context.ports.store.note(
        f"{NOTE}{lost.epoch}",
        {"node": context.me, "at": str(round(context.ports.clock.wall())), **lost.told()},
    )
    if isinstance(answer, Unknown):
        raise StoreUnreachable.about(
            "note of the accepted loss in the store",
            value=f"not seen to be written ({answer.why})",
            expected="written before anything is lost",
            hint="Nothing was changed. Run the command again once DynamoDB answers.",
        )
    context.journal.event("loss-accepted", **lost.told())


def _wait_until_serving(context: AgentContext, after: int) -> int:
    clock = context.ports.clock
    until = clock.now() + SERVES_S
    while clock.now() < until:
        epoch = context.keeper.serving_epoch()
        if epoch > after and context.keeper.holds(epoch):
            return epoch
        clock.wait(threading.Event(), LOOK_S)
    raise PeerRefused.about(
        f"failover to {context.me}",
        value=f"it does not serve after {SERVES_S:g} s",
        expected="to serve, with the loss that was accepted",
        hint=f"See `failoverctl status` and the agent's journal on {context.me}.",
    )


def _refused(context: AgentContext, why: str, hint: str) -> PeerRefused:
    return PeerRefused.about(
        f"failover to {context.me}",
        value=why,
        expected="a standby here and a lease that has ended",
        hint=hint,
    )


COMMAND = Failover()
