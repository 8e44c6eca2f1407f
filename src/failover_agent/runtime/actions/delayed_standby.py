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


def give_way_when_ready(context: AgentContext, restoring: Restoring) -> None:
    """Poll the standby and hand over if it is ready. After a refusal, resume service. Raises AgentError."""
    held_lease = context.keeper.held_lease()
    assert held_lease is not None, "called only under i_hold_the_lease"

    try:
        _refuse_what_changed(restoring, held_lease)
        if restoring.epoch != held_lease.epoch:
            restoring = context.restores.save(restoring.but(epoch=held_lease.epoch))
        if not _is_ready(context, restoring):
            return
    except AgentError as error:
        context.restores.save(restoring.but(step="refused", why=str(error.args[0])))
        raise

    crash_point("late-ready-before-stop")
    context.ports.postgres.stop(STOP_S, archives=False)  # all WAL is archived; no client has written since
    crash_point("stopped-before-handing")

    context.restores.save(restoring.but(step="handed"))
    crash_point("handed-before-release")
    context.keeper.release(restoring.by)
    context.ports.peers.wake(restoring.by)
    context.journal.event("handed-over", to=restoring.by, because=f"it has recovered to {restoring.until}")


def fetch_roles(context: AgentContext, restoring: Restoring) -> None:
    """On the standby: fetch the roles that the waiting primary saved, if it did. Raises AgentError."""
    item = context.keeper.latest()
    roles = context.restores.roles
    if roles.saved.get("key") == restoring.left:
        return
    if item is None or item.holder is None or item.holder.name == context.me:
        return

    request = OperatorRequest("go-back", {"by": item.holder.name, "carry_over": True})
    answer = context.ports.peers.forward(item.holder.name, request, ASK_S, again=True)
    if isinstance(answer, Unknown):
        raise _refused(restoring, f"{item.holder.name} does not send its roles ({answer.why})", "an answer")

    if answer.get("key") == restoring.left and "before" in answer:
        roles.save({"key": restoring.left, "before": answer["before"]})


def _refuse_what_changed(restoring: Restoring, held_lease: HeldLease) -> None:
    """Refuse if another node may have written since. Reclaiming this node's own lease is harmless."""
    if not held_lease.item.paused or held_lease.epoch > restoring.epoch + 1:
        raise _refused(restoring, "failover was resumed", "failover to stay paused during the restore")


def _is_ready(context: AgentContext, restoring: Restoring) -> bool:
    request = OperatorRequest("go-back", restoring.plain())
    answer = context.ports.peers.forward(restoring.by, request, ASK_S, again=True)
    refuses = not isinstance(answer, Unknown) and "error" in answer
    if isinstance(answer, Unknown) or not (refuses or answer.get("ok")):  # or the request failed there
        why = answer.why if isinstance(answer, Unknown) else str(answer.get("why"))
        if context.restores.since_contact_s() > SILENT_S:
            raise _refused(restoring, f"{restoring.by} does not answer ({why})", "an answer")
        return False

    context.restores.record_contact()
    if refuses:
        raise _refused(restoring, str(answer.get("why")), "a standby that can replay up to the target time")
    return answer.get("step") == "ready"


def _refused(restoring: Restoring, why: str, expected: str) -> RestoreRefused:
    return RestoreRefused.about(
        f"restore to {restoring.until} on delayed standby {restoring.by}",
        value=why,
        expected=expected,
        hint="No data was lost, and this node remains the primary. Run the command again, or add"
        " --from-backup to restore without that standby.",
    )
