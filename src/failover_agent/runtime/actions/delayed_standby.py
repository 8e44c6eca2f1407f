"""Has the standby that replays late bring the cluster back, on the primary (B1).

The primary keeps its lease, and all data behind a closed gate, until that standby is ready. So whatever fails
or dies before, the primary serves on as it was. Then it stops, and gives the lease to that standby alone.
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

ASK_S = 5.0  # for an answer to the first question, before which it looks how far it has replayed
SILENT_S = 20.0  # less than it waits itself to be asked again


def give_way_when_ready(context: AgentContext, order: Restoring) -> None:
    """One question in each round. On a refusal this node goes on serving. Raises AgentError."""
    mine = context.keeper.mine()
    assert mine is not None, "asked only under the_lease_is_mine"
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
    context.ports.postgres.stop(STOP_S, archives=False)  # its last WAL is archived, and no client wrote since
    crash_point("stopped-before-handing")
    context.restores.note(order.but(step="handed"))
    crash_point("handed-before-release")
    context.keeper.release(order.by)
    context.ports.peers.wake(order.by)
    context.journal.event("handed-over", to=order.by, because=f"it has the data of {order.until}")


def _refuse_what_changed(order: Restoring, mine: HeldLease) -> None:
    """This node may have taken its own lease again since; anybody else may have written."""
    if not mine.item.paused or mine.epoch > order.epoch + 1:
        raise _refused(order, "failover was resumed", "a pause until it has ended")


def _is_ready(context: AgentContext, order: Restoring) -> bool:
    answer = context.ports.peers.forward(
        order.by, OperatorRequest("go-back", order.plain()), ASK_S, again=True
    )
    refuses = not isinstance(answer, Unknown) and "error" in answer
    if isinstance(answer, Unknown) or not (refuses or answer.get("ok")):  # or it stumbled over the question
        why = answer.why if isinstance(answer, Unknown) else str(answer.get("why"))
        if context.restores.unheard_s() > SILENT_S:
            raise _refused(order, f"{order.by} does not answer ({why})", "an answer")
        return False
    context.restores.heard()
    if refuses:
        raise _refused(order, str(answer.get("why")), "a standby that can replay up to it")
    return answer.get("step") == "ready"


def _refused(order: Restoring, why: str, expected: str) -> RestoreRefused:
    return RestoreRefused.about(
        f"way back to {order.until} by {order.by}",
        value=why,
        expected=expected,
        hint="Nothing is lost: this node serves on. Run the command again; --from-backup goes without"
        " that standby.",
    )
