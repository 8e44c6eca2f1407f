"""Force a failover that may lose commits (S9): compute the loss, record it, then claim the lease."""

from __future__ import annotations

from collections.abc import Collection

from failover_agent.core.failover.accepted_loss import Loss, loss, refusal, waits_for
from failover_agent.core.model import Unknown
from failover_agent.core.requests import OperatorRequest
from failover_agent.errors import PeerRefused, StoreUnreachable
from failover_agent.runtime.commands.command import (
    WITHOUT_THE_PRIMARY,
    Command,
    CommandContext,
    log_request,
    member,
)
from failover_agent.runtime.commands.long_waits import LongWaits, Sighting, work_of_own_holder
from failover_agent.runtime.context import AgentContext

RECORD_PREFIX = "loss#"  # key prefix in the lease store, followed by the abandoned epoch
SERVES_S = 60.0  # for the claim and all else but replay and promotion
POLL_S = 0.05
_HINT = f"Nothing was changed. `primacy status` shows which node is the primary. {WITHOUT_THE_PRIMARY}"


class Failover(Command):
    kind = "failover"
    promotes = "to"
    within_s = 100.0

    def does(self, request: OperatorRequest) -> str:
        return f"fail over to {request.text('to')}"

    def check(self, request: OperatorRequest, members: Collection[str]) -> None:
        member(request, "to", members)

    def acts_here(self, call: CommandContext) -> bool:
        return self.acts_elsewhere(call) == call.context.me

    def acts_elsewhere(self, call: CommandContext) -> str:
        return call.request.text("to")

    def execute(self, call: CommandContext) -> dict[str, object]:
        return failover(call)


def failover(call: CommandContext) -> dict[str, object]:
    """Fail over to this node. Without `accept_loss`, only report what could be lost."""
    context = call.context
    seen = call.seen
    request = call.request
    if seen is None:
        raise _refused(context, "the agent has just started", hint="Run the command again in a few seconds.")
    if why := refusal(seen):
        raise _refused(context, why, hint=_HINT)

    lost = loss(seen)
    result: dict[str, object] = {
        "target": context.me,
        "lost": {**lost.as_record(), "bytes": lost.bytes},
        "waits_for": waits_for(seen),
    }
    if request.words.get("accept_loss") is not True:
        return {"ok": True, "done": False, **result}

    log_request(context, request, lost.epoch)
    _record_loss(context, lost)
    try:
        context.pending.accepted_loss = lost.epoch
        context.wake()
        with context.pacemaker.hands_free():
            epoch = _wait_until_serving(call, lost.epoch, {"done": True, "epoch": 0, **result})
    finally:
        context.pending.accepted_loss = 0
    return {"ok": True, "done": True, "epoch": epoch, **result}


def _record_loss(context: AgentContext, lost: Loss) -> None:
    """Record the accepted loss before the claim, so that the record survives a crash of this node."""
    answer = context.ports.store.put_record(
        f"{RECORD_PREFIX}{lost.epoch}",
        {"node": context.me, "at": str(round(context.ports.clock.wall())), **lost.as_record()},
    )
    if isinstance(answer, Unknown):
        raise StoreUnreachable.about(
            "record of the accepted loss in DynamoDB",
            value=f"the write was not confirmed ({answer.why})",
            expected="a confirmed write before any data is lost",
            hint="Nothing was changed. Run the command again once DynamoDB answers.",
        )
    context.journal.event("loss-accepted", **lost.as_record())


def _wait_until_serving(call: CommandContext, after: int, result: dict[str, object]) -> int:
    context = call.context
    epoch = 0

    def sight() -> Sighting:
        nonlocal epoch
        epoch = context.keeper.serving_epoch()
        if epoch > after and context.keeper.holds(epoch):
            return True, None
        return False, work_of_own_holder(context) if context.keeper.held_lease() else None

    if LongWaits(call).for_promotion(context.me, sight, lambda: result, stalled_s=SERVES_S, every_s=POLL_S):
        return epoch
    raise PeerRefused.about(
        f"failover to {context.me}",
        value=f"the node has neither served nor worked for {SERVES_S:g} s",
        expected="a promotion with the accepted loss",
        hint=f"See `primacy status` and the agent's journal on {context.me}.",
    )


def _refused(context: AgentContext, why: str, hint: str) -> PeerRefused:
    return PeerRefused.about(
        f"failover to {context.me}",
        value=why,
        expected="a standby on this node and an expired or released lease",
        hint=hint,
    )


COMMAND = Failover()
