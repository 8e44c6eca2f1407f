"""Run in-place point-in-time recovery step by step. The agent may crash after any line (B1).

A state file tells the next run where to continue. The lease is renewed and failover is paused throughout.
"""

from __future__ import annotations

from dataclasses import replace

from failover_agent.core.backup.restoring import Restoring, Step
from failover_agent.core.model import ServerState, Unknown
from failover_agent.errors import AgentError, RestoreFailed, RestoreRefused
from failover_agent.killpoints import crash_point
from failover_agent.ports import Progress
from failover_agent.runtime.actions.delayed_standby import fetch_roles, give_way_when_ready
from failover_agent.runtime.actions.handover import STOP_S, pause_poolers
from failover_agent.runtime.context import AgentContext
from failover_agent.runtime.lease.state import SyncSetChange

ATTEMPTS = 4
ARCHIVE_S = 60.0  # for archiving the last segment; clients are locked out meanwhile


def restore(context: AgentContext) -> None:
    order, mine = context.restores.order, context.keeper.mine()
    assert order is not None, "called only during a restore"
    if order.step == "waits":
        give_way_when_ready(context, order)
    elif order.step != "failed":
        context.jobs.start("restore", lambda progress: _attempt(context, progress))
    elif mine is not None and context.restores.resume_failover(mine.epoch, context.pacemaker):
        context.journal.event("resumed", by=context.me, before=mine.item.paused)
        context.wake()


def let_claim(context: AgentContext, names: tuple[str, ...]) -> None:
    if mine := context.keeper.mine():
        item = mine.item
        sync = replace(item.sync, version=item.sync.version + 1)
        context.keeper.write_sync(mine.epoch, SyncSetChange(sync, (*item.may_claim, *names), item.mode))


def _attempt(context: AgentContext, progress: Progress) -> None:
    order = context.restores.order
    assert order is not None, "called only during a restore"
    began = order

    def report_progress(text: str) -> None:
        mine = context.keeper.mine()
        if mine is not None and not mine.item.paused:
            raise RestoreRefused.about(
                "in-place restore",
                value="failover was resumed",
                expected="failover to stay paused during the restore",
                hint="No action is needed: a node with all the data takes over, and this one clones it.",
            )
        context.restores.refuse_replaced(began)
        progress(text)

    if order.step == "ordered":
        order = _leave(context, order)
        context.restores.record_contact()
    elif order.step == "ready" and _is_at_rest(context):
        # It may have been promoted, but no client was admitted.
        order = context.restores.note(order.but(step="files"))
    if order.step == "waits":
        return
    try:
        _recover(context, order, report_progress)
    except AgentError as error:
        _note_failure(context, order, error)
        raise
    crash_point("ready-before-release")
    if context.keeper.mine() is not None:
        context.keeper.release("")  # while paused, only this node can claim it, in the next epoch


def _recover(context: AgentContext, order: Restoring, progress: Progress) -> None:
    back = context.ports.in_place_restore
    if order.step == "files":
        progress("restore")
        if order.by:
            fetch_roles(context, order)
        crash_point("left-before-stop")
        context.ports.postgres.stop(STOP_S)
        crash_point("stopped-before-restore")
        context.incarnation.end()
        if not order.by:
            context.promotions.forget()
        item = context.keeper.mine()
        back.restore(order, max(order.left_timeline, item.item.timeline if item else 0), progress)
        crash_point("restored-before-replay")
        order = context.restores.advance(order.but(step="replay"))
    if order.step == "replay":
        back.replay(order, progress)
        crash_point("replayed-before-ready")
        mine = context.keeper.mine()
        context.restores.advance(order.but(step="ready", epoch=mine.epoch if mine else order.epoch))


def _note_failure(context: AgentContext, began: Restoring, error: AgentError) -> None:
    """Record a failed attempt. A delayed standby gives up at once while the primary still has all data."""
    order, why = context.restores.order, str(error.args[0])
    if order is None or order.ordered_at != began.ordered_at:
        return
    if order.by and context.keeper.mine() is None:
        context.ports.postgres.stop(STOP_S)
        context.restores.advance(order.but(step="refused", why=why, pauses=False))
    elif isinstance(error, RestoreRefused):  # canceled by an operator
        return
    elif isinstance(error, RestoreFailed) or order.failures + 1 >= ATTEMPTS:
        context.restores.advance(order.but(step="failed", why=why))
        crash_point("failed-before-undo")
        context.ports.postgres.stop(STOP_S)
    else:
        context.restores.advance(order.but(failures=order.failures + 1))


def _is_at_rest(context: AgentContext) -> bool:
    server = context.ports.postgres.observe()
    return not isinstance(server, Unknown) and server.state in (ServerState.STOPPED, ServerState.ABSENT)


def _leave(context: AgentContext, order: Restoring) -> Restoring:
    """Lock clients out and archive all WAL, so that the restore can be undone. Raises AgentError.

    No data has changed up to this point: after a refusal, this node resumes service.
    """
    mine = context.keeper.mine()
    try:
        if mine is None or mine.epoch != order.epoch or not mine.item.paused:
            raise RestoreRefused.about(
                "in-place restore",
                value="the lease has changed since the restore was requested",
                expected=f"epoch {order.epoch}, and failover paused",
                hint="Nothing was changed. Run the command again.",
            )
        pause_poolers(context)
        context.keeper.shut_and_disconnect()
        context.unbind_vips()
        left, left_lsn = context.ports.in_place_restore.archive_all(ARCHIVE_S)
        context.restores.roles.read(left)
    except AgentError as error:
        context.restores.note(order.but(step="refused", why=str(error.args[0])))
        raise
    step: Step = "waits" if order.by else "files"
    return context.restores.note(
        order.but(step=step, left=left, left_lsn=left_lsn, left_timeline=mine.item.timeline)
    )
