"""The exchange between the primary and the delayed standby that performs a point-in-time recovery (B1).

The primary keeps its lease and its data, with the gate closed, until the standby is ready, so it can resume
service after any earlier failure. Then it stops and releases the lease to that standby only.
"""

from __future__ import annotations

from failover_agent.core.backup.restoring import Restoring
from failover_agent.core.model import Unknown
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import HeldLease
from failover_agent.errors import AgentError, RestoreRefused
from failover_agent.killpoints import crash_point
from failover_agent.runtime.actions.handover import STOP_S
from failover_agent.runtime.context import AgentContext

ASK_S = 5.0  # request timeout; before its first reply the standby checks its replay position
SILENT_S = 20.0  # shorter than the standby's own timeout for the next poll


def give_way_when_ready(context: AgentContext, order: Restoring) -> None:
    """Poll the standby and hand over if it is ready. After a refusal, resume service. Raises AgentError."""
    mine = context.keeper.mine()
    assert mine is not None, "called only under the_lease_is_mine"
    try:
        _refuse_what_changed(order, mine)
        if order.epoch != mine.epoch:
            order = context.restores.note(order.but(epoch=mine.epoch))
        if not _is_ready(context, order):
            return
    except AgentError as error:
        context.restores.note(order.but(step="refused", why=str(error.args[0])))
        raise
    crash_point("late-ready-before-stop")
    context.ports.postgres.stop(STOP_S, archives=False)  # all WAL is archived; no client has written since
    crash_point("stopped-before-handing")
    context.restores.note(order.but(step="handed"))
    crash_point("handed-before-release")
    context.keeper.release(order.by)
    context.ports.peers.wake(order.by)
    context.journal.event("handed-over", to=order.by, because=f"it has recovered to {order.until}")


def fetch_roles(context: AgentContext, order: Restoring) -> None:
    """On the standby: fetch the roles that the waiting primary saved, if it did. Raises AgentError."""
    item, roles = context.keeper.latest(), context.restores.roles
    if roles.note.get("key") == order.left or not (item and item.holder) or item.holder.name == context.me:
        return
    request = OperatorRequest("go-back", {"by": item.holder.name, "carry_over": True})
    answer = context.ports.peers.forward(item.holder.name, request, ASK_S, again=True)
    if isinstance(answer, Unknown):
        raise _refused(order, f"{item.holder.name} does not send its roles ({answer.why})", "an answer")
    if answer.get("key") == order.left and "before" in answer:
        roles.save({"key": order.left, "before": answer["before"]})


def _refuse_what_changed(order: Restoring, mine: HeldLease) -> None:
    """Refuse if another node may have written since. Reclaiming this node's own lease is harmless."""
    if not mine.item.paused or mine.epoch > order.epoch + 1:
        raise _refused(order, "failover was resumed", "failover to stay paused during the restore")


def _is_ready(context: AgentContext, order: Restoring) -> bool:
    answer = context.ports.peers.forward(
        order.by, OperatorRequest("go-back", order.plain()), ASK_S, again=True
    )
    refuses = not isinstance(answer, Unknown) and "error" in answer
    if isinstance(answer, Unknown) or not (refuses or answer.get("ok")):  # or the request failed there
        why = answer.why if isinstance(answer, Unknown) else str(answer.get("why"))
        if context.restores.unheard_s() > SILENT_S:
            raise _refused(order, f"{order.by} does not answer ({why})", "an answer")
        return False
    context.restores.record_contact()
    if refuses:
        raise _refused(order, str(answer.get("why")), "a standby that can replay up to the target time")
    return answer.get("step") == "ready"


def _refused(order: Restoring, why: str, expected: str) -> RestoreRefused:
    return RestoreRefused.about(
        f"restore to {order.until} on delayed standby {order.by}",
        value=why,
        expected=expected,
        hint="No data was lost, and this node remains the primary. Run the command again, or add"
        " --from-backup to restore without that standby.",
    )
