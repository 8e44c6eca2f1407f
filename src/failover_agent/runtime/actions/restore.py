"""Run in-place point-in-time recovery step by step. The agent may crash after any line (B1).

A state file tells the next run where to continue. The lease is renewed and failover is paused throughout.
"""

from __future__ import annotations

import contextlib
import threading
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
ROLES_S = 1.0  # the loop waits this long for the roles' job, so that a short one costs no extra round


def restore(context: AgentContext) -> None:
    request = context.restores.request
    held_lease = context.keeper.held_lease()
    assert request is not None, "called only during a restore"

    if request.step == "waits":
        give_way_when_ready(context, request)
    elif request.step != "failed":
        context.jobs.start("restore", lambda progress: _attempt(context, progress))
    elif held_lease is not None:
        has_resumed = context.restores.resume_failover(held_lease.epoch, context.pacemaker)
        if has_resumed:
            context.journal.event("resumed", by=context.me, before=held_lease.item.paused)
            context.wake()


def reapply_roles(context: AgentContext) -> bool:
    """Start the job that gives restored data the current roles, if that is due. True once it is not."""
    restores = context.restores
    if not restores.roles_are_due():
        return True

    has_ended = threading.Event()
    is_left_alone = threading.Event()

    def reapply(progress: Progress) -> None:
        try:
            restores.reapply_roles(progress)
        finally:
            has_ended.set()
        if is_left_alone.is_set():  # so the promotion's own checkpoint was left out
            context.workers.start("after-roles", lambda: _checkpoint(context))

    if not context.jobs.resting() and context.jobs.start("roles", reapply):
        context.ports.clock.wait(has_ended, ROLES_S)
    if restores.roles_are_due():
        is_left_alone.set()
    return not is_left_alone.is_set()


def _checkpoint(context: AgentContext) -> None:
    with contextlib.suppress(AgentError):  # a rewind then waits for PostgreSQL's own
        context.ports.postgres.checkpoint_for_rewind()


def let_claim(context: AgentContext, names: tuple[str, ...]) -> None:
    if held_lease := context.keeper.held_lease():
        item = held_lease.item
        sync = replace(item.sync, version=item.sync.version + 1)
        context.keeper.write_sync(held_lease.epoch, SyncSetChange(sync, (*item.may_claim, *names), item.mode))


def _attempt(context: AgentContext, progress: Progress) -> None:
    request = context.restores.request
    assert request is not None, "called only during a restore"
    began = request

    def report_progress(text: str) -> None:
        held_lease = context.keeper.held_lease()
        if held_lease is not None and not held_lease.item.paused:
            raise RestoreRefused.about(
                "in-place restore",
                value="failover was resumed",
                expected="failover to stay paused during the restore",
                hint="No action is needed: a node with all the data takes over, and this one clones it.",
            )
        context.restores.refuse_replaced(began)
        progress(text)

    if request.step == "ordered":
        request = _leave(context, request)
        context.restores.record_contact()
    elif request.step == "ready" and _is_at_rest(context):
        # It may have been promoted, but no client was admitted.
        request = context.restores.save(request.but(step="files"))
    if request.step == "waits":
        return

    try:
        _recover(context, request, report_progress)
    except AgentError as error:
        _record_failure(context, request, error)
        raise

    crash_point("ready-before-release")
    if context.keeper.held_lease() is not None:
        context.keeper.release("")  # while paused, only this node can claim it, in the next epoch


def _recover(context: AgentContext, request: Restoring, progress: Progress) -> None:
    in_place_restore = context.ports.in_place_restore
    if request.step == "files":
        progress("restore")
        if request.by:
            fetch_roles(context, request)
        crash_point("left-before-stop")
        context.ports.postgres.stop(STOP_S)
        crash_point("stopped-before-restore")

        context.incarnation.end()
        if not request.by:
            context.promotions.forget()
        held_lease = context.keeper.held_lease()
        lease_timeline = held_lease.item.timeline if held_lease else 0
        in_place_restore.restore(request, max(request.left_timeline, lease_timeline), progress)
        crash_point("restored-before-replay")
        request = context.restores.advance(request.but(step="replay"))

    if request.step == "replay":
        in_place_restore.replay(request, progress)
        crash_point("replayed-before-ready")
        held_lease = context.keeper.held_lease()
        epoch = held_lease.epoch if held_lease else request.epoch
        context.restores.advance(request.but(step="ready", epoch=epoch))


def _record_failure(context: AgentContext, began: Restoring, error: AgentError) -> None:
    """Record a failed attempt. A delayed standby gives up at once while the primary still has all data."""
    request = context.restores.request
    why = str(error.args[0])
    if request is None or request.ordered_at != began.ordered_at:
        return

    if request.by and context.keeper.held_lease() is None:
        context.ports.postgres.stop(STOP_S)
        context.restores.advance(request.but(step="refused", why=why, pauses=False))
    elif isinstance(error, RestoreRefused):  # canceled by an operator
        return
    elif isinstance(error, RestoreFailed) or request.failures + 1 >= ATTEMPTS:
        context.restores.advance(request.but(step="failed", why=why))
        crash_point("failed-before-undo")
        context.ports.postgres.stop(STOP_S)
    else:
        context.restores.advance(request.but(failures=request.failures + 1))


def _is_at_rest(context: AgentContext) -> bool:
    server = context.ports.postgres.observe()
    return not isinstance(server, Unknown) and server.state in (ServerState.STOPPED, ServerState.ABSENT)


def _leave(context: AgentContext, request: Restoring) -> Restoring:
    """Lock clients out and archive all WAL, so that the restore can be undone. Raises AgentError.

    No data has changed up to this point: after a refusal, this node resumes service.
    """
    held_lease = context.keeper.held_lease()
    try:
        if held_lease is None or held_lease.epoch != request.epoch or not held_lease.item.paused:
            raise RestoreRefused.about(
                "in-place restore",
                value="the lease has changed since the restore was requested",
                expected=f"epoch {request.epoch}, and failover paused",
                hint="Nothing was changed. Run the command again.",
            )

        pause_poolers(context)
        context.keeper.shut_and_disconnect()
        context.unbind_vips()
        left, left_lsn = context.ports.in_place_restore.archive_all(ARCHIVE_S)
        context.restores.roles.read(left, restores_roles=request.restores_roles)
    except AgentError as error:
        context.restores.save(request.but(step="refused", why=str(error.args[0])))
        raise

    step: Step = "waits" if request.by else "files"
    return context.restores.save(
        request.but(step=step, left=left, left_lsn=left_lsn, left_timeline=held_lease.item.timeline)
    )
