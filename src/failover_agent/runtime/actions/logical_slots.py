"""Take logical replication slots through a planned change of primary.

A standby's copy of a failover slot may be 30 s old, and PostgreSQL does not update it at all while its
restart point is ahead of the primary's. So the old primary tells its successor what the consumers have
confirmed, and the successor advances its slots before its gate opens. If any step of that fails, the handover
continues, and the consumers receive some changes again.

Invariant: a slot is never advanced beyond the WAL that both primaries share.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterable

from failover_agent.core.failover.logical_loss import without_consent
from failover_agent.core.model import Unknown
from failover_agent.core.replication.slots import RetainedWal, confirmed_positions, lost_by_promotion
from failover_agent.core.requests import OperatorRequest
from failover_agent.errors import AgentError, PostgresFailed
from failover_agent.runtime.context import AgentContext

TELL_S = 0.5  # for a standby to answer
ADVANCE_S = 2.0  # clients wait meanwhile


def refresh(context: AgentContext) -> None:
    """Notice a slot that was created or dropped a moment ago, unless PostgreSQL would not answer."""
    if not context.health_monitor.health.hung:
        context.slots.read_now()


def require_consent(
    context: AgentContext, target: str, theirs: RetainedWal, may_lose: Collection[str]
) -> None:
    """Raise LogicalSlotsLost if `target` lacks any other slot, or PostgresFailed if that is unknown."""
    ours = context.slots.read_now()
    if isinstance(ours, Unknown):
        raise PostgresFailed(
            f"cannot tell which logical slots a switchover would lose: {ours.why}",
            hint="Nothing was changed. With --lose-logical-slots, a switchover does not need to know.",
        )
    if lost := [name for name in lost_by_promotion(ours, theirs) if name not in may_lose]:
        raise without_consent(target, lost)


def hasten_sync(context: AgentContext, standbys: Iterable[str]) -> None:
    """Have PostgreSQL synchronize the failover slots now, if there are any. Best effort."""
    if not confirmed_positions(context.slots.retained_wal) or context.health_monitor.health.hung:
        return
    with contextlib.suppress(AgentError):
        context.ports.postgres.hasten_slot_sync()
    for name in standbys:
        context.ports.peers.forward(name, OperatorRequest("sync-slots"), TELL_S, again=True)


def send_confirmed(context: AgentContext, successors: Iterable[str], epoch: int) -> None:
    """Send the confirmed positions, once the gate is closed. Without failover slots, this does nothing."""
    if not confirmed_positions(context.slots.retained_wal):
        return

    refresh(context)
    words = {"epoch": epoch, "positions": confirmed_positions(context.slots.retained_wal)}
    for name in successors:
        answer = context.ports.peers.forward(
            name, OperatorRequest("confirmed-slots", words), TELL_S, again=False
        )
        if isinstance(answer, Unknown) or not answer.get("ok"):
            why = answer.why if isinstance(answer, Unknown) else "it refuses the positions"
            context.journal.event("slots-may-repeat", on=name, why=why)


def advance_to_confirmed(context: AgentContext, epoch: int) -> None:
    """Advance this new primary's slots, once, if its predecessor has sent their positions."""
    sent = context.pending.confirmed_slots
    if sent is None:
        return
    context.pending.confirmed_slots = None
    if sent.epoch + 1 != epoch:
        return

    began = context.ports.postgres.timeline_start()
    if isinstance(began, Unknown):
        context.journal.event("slots-may-repeat", on=context.me, why=began.why)
        return

    # The handover may have been given up, and this may be a failover that has lost the end of the WAL.
    shared = {name: at for name, at in sent.positions.items() if at <= began.fork}
    try:
        if shared:
            context.ports.postgres.confirm_slots(shared, ADVANCE_S)
    except AgentError as error:
        context.journal.event("slots-may-repeat", on=context.me, why=str(error.args[0]))
