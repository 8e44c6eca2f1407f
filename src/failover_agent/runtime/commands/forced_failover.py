"""Force a failover that may lose commits (S9): compute the loss, record it, then claim the lease."""

from __future__ import annotations

import threading
from collections.abc import Collection

from failover_agent.core.failover.accepted_loss import Loss, loss, refusal, waits_for
from failover_agent.core.model import Unknown
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import PeerRefused, StoreUnreachable
from failover_agent.runtime.commands.command import Command, CommandContext, log_order, member
from failover_agent.runtime.context import AgentContext

NOTE = "loss#"  # key prefix in the lease store, followed by the abandoned epoch
SERVES_S = 60.0  # for the claim, the remaining replay and the promotion
LOOK_S = 0.05
_HINT = "Nothing was changed. `failoverctl status` shows which node is the primary."


class Failover(Command):
    kind = "failover"
    promotes = "to"
    within_s = 100.0

    def does(self, order: OperatorRequest) -> str:
        return f"fail over to {order.text('to')}"

    def check(self, order: OperatorRequest, members: Collection[str]) -> None:
        member(order, "to", members)

    def acts_here(self, asked: CommandContext) -> bool:
        return self.acts_elsewhere(asked) == asked.context.me

    def acts_elsewhere(self, asked: CommandContext) -> str:
        return asked.order.text("to")

    def carry_out(self, asked: CommandContext) -> dict[str, object]:
        return failover(asked.context, asked.seen, asked.order)


def failover(context: AgentContext, seen: Snapshot | None, order: OperatorRequest) -> dict[str, object]:
    """Fail over to this node. Without `accept_loss`, only report what could be lost."""
    if seen is None:
        raise _refused(context, "the agent has just started", hint="Run the command again in a few seconds.")
    if why := refusal(seen):
        raise _refused(context, why, hint=_HINT)
    lost = loss(seen)
    told: dict[str, object] = {
        "target": context.me,
        "lost": {**lost.told(), "bytes": lost.bytes},
        "waits_for": waits_for(seen),
    }
    if order.words.get("accept_loss") is not True:
        return {"ok": True, "done": False, **told}
    log_order(context, order, lost.epoch)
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
    """Record the accepted loss before the claim, so that the record survives a crash of this node."""
    answer = context.ports.store.put_record(
        f"{NOTE}{lost.epoch}",
        {"node": context.me, "at": str(round(context.ports.clock.wall())), **lost.told()},
    )
    if isinstance(answer, Unknown):
        raise StoreUnreachable.about(
            "record of the accepted loss in DynamoDB",
            value=f"the write was not confirmed ({answer.why})",
            expected="a confirmed write before any data is lost",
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
        value=f"the node is not serving clients after {SERVES_S:g} s",
        expected="a promotion with the accepted loss",
        hint=f"See `failoverctl status` and the agent's journal on {context.me}.",
    )


def _refused(context: AgentContext, why: str, hint: str) -> PeerRefused:
    return PeerRefused.about(
        f"failover to {context.me}",
        value=why,
        expected="a standby on this node and an expired or released lease",
        hint=hint,
    )


COMMAND = Failover()
