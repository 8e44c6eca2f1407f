"""Give up the primary role when a volume hangs, is full or refuses writes.

The gate is closed first, so no more commits are acknowledged. The flush position that PostgreSQL reports
after that covers every acknowledged commit, and needs no access to the volume.
"""

from __future__ import annotations

from failover_agent.core.model import NodeReport, Server, ServerState
from failover_agent.core.monitoring.liveness import has_room, has_run_out
from failover_agent.errors import AgentError, PostgresFailed
from failover_agent.killpoints import crash_point
from failover_agent.runtime.actions.handover import (
    LAST_BYTES_S,
    best_of,
    hand_over,
    release_with_wal,
    require_replayed,
    wait_for,
)
from failover_agent.runtime.actions.targets import assess
from failover_agent.runtime.context import AgentContext

KILL_HUNG_S = 1.0  # a process blocked in the kernel outlasts SIGKILL


def leave_hung_storage(context: AgentContext) -> None:
    """Release the lease without touching the volume.

    Processes blocked in the kernel do not exit, but are harmless: the pending SIGKILL stops them from running
    again, and the gate blocks whatever the kernel has buffered. The lease is offered to a standby that has
    every acknowledged commit. If there is none, it is released and the mode's rules decide (S1, S9).
    """
    held_lease = context.keeper.held_lease()
    if held_lease is not None and context.keeper.serving_epoch():
        context.journal.phase("detected", held_lease.epoch)

    context.keeper.shut_and_disconnect()
    context.unbind_vips()
    complete = _with_all_wal(context, context.ports.postgres.observe(fresh=True))
    successor = best_of(context, complete)

    crash_point("shut-before-kill")
    try:
        context.ports.postgres.kill(KILL_HUNG_S)
        context.journal.resolved("killing PostgreSQL on a hung volume")
    except AgentError as error:
        context.journal.problem("killing PostgreSQL on a hung volume", error)

    crash_point("killed-before-release")
    context.jobs.give_up()
    if release_with_wal(context, successor, complete):
        context.journal.event("handed-over", to=successor or "anybody", because="the storage is hung")
        to_wake = [successor] if successor else [member.name for member in context.settings.others]
        for name in to_wake:
            context.ports.peers.wake(name)


def _with_all_wal(context: AgentContext, server: object) -> list[NodeReport]:
    """Return the standbys that have all WAL that PostgreSQL had flushed when the gate closed."""
    if not isinstance(server, Server) or server.state is not ServerState.PRIMARY:
        context.journal.problem("querying the end of the WAL", "no result, so no successor is named")
        return []
    names = [h.report.name for h in context.peer_reports()]
    return wait_for(context, names, server.received_lsn, LAST_BYTES_S)


def leave_full_disk(context: AgentContext) -> None:
    """Switch over to a standby with free space. Raises AgentError; this node then remains primary.

    While this node can still commit, the standby must have replayed nearly everything.
    """
    fit = [h.report.name for h in context.peer_reports() if _streams_and_has_room(h.report, context)]
    if not fit:
        context.jobs.begin_backoff()
        raise PostgresFailed("no standby with free space can take over", hint="Free space on this volume.")

    try:
        assessment = assess(context, fit)
        cannot_wait = has_run_out(context.health_monitor.health)
        target = assessment.require_target() if cannot_wait else require_replayed(assessment)
        hand_over(context, target)
    except AgentError:
        context.jobs.begin_backoff()
        raise
    finally:
        context.ports.postgres.await_exit()
    context.journal.event("disk-full-left", to=target, free_bytes=context.health_monitor.health.free_bytes)


def _streams_and_has_room(report: NodeReport, context: AgentContext) -> bool:
    server = report.server
    streams = isinstance(server, Server) and server.state is ServerState.STANDBY and server.streaming
    return streams and has_room(report.health, context.settings.limits)
