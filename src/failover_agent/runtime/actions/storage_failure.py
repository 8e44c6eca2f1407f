"""How a primary leaves a volume that fails it: one that hangs, or one that is full.

Both ways the gate is shut before anything else. What was acknowledged is known without the volume: what
PostgreSQL shows as flushed, asked after the gate was shut, for nothing was acknowledged since.
"""

from __future__ import annotations

from failover_agent.core.model import NodeReport, Server, ServerState
from failover_agent.core.monitoring.liveness import has_room
from failover_agent.errors import AgentError, PostgresFailed
from failover_agent.killpoints import crash_point
from failover_agent.runtime.actions.handover import LAST_BYTES_S, best_of, hand_over, wait_for
from failover_agent.runtime.context import AgentContext

KILL_HUNG_S = 1.0  # who hangs in the kernel survives SIGKILL for now


def leave_hung_storage(context: AgentContext) -> None:
    """Give the lease away without touching the volume.

    Processes that hang in the kernel cannot be seen to end. They are harmless: SIGKILL waits for each of
    them, so none runs another instruction of its own when the volume answers again, and the gate is
    shut for whatever the kernel had buffered. The lease goes to a standby that has received all
    that was acknowledged; where none says so, to nobody by name, and the rules of the mode decide (S1, S9).
    """
    mine = context.keeper.mine()
    if mine is not None and context.keeper.serving_epoch():
        context.journal.phase("detected", mine.epoch)
    context.keeper.dismiss()
    context.unbind_vips()
    successor = _successor_of(context, context.ports.postgres.observe(fresh=True))
    crash_point("shut-before-kill")
    try:
        context.ports.postgres.kill(KILL_HUNG_S)
        context.journal.resolved("killing PostgreSQL on a hung volume")
    except AgentError as error:
        context.journal.problem("killing PostgreSQL on a hung volume", error)
    crash_point("killed-before-release")
    context.jobs.give_up()
    if context.keeper.release(successor):
        context.journal.event("handed-over", to=successor or "anybody", because="the storage hangs")
        for name in [successor] if successor else [m.name for m in context.settings.others]:
            context.ports.peers.wake(name)


def _successor_of(context: AgentContext, server: object) -> str:
    """The best standby that has all that PostgreSQL showed as flushed after the gate was shut."""
    if not isinstance(server, Server) or server.state is not ServerState.PRIMARY:
        context.journal.problem(
            "asking for the end of the WAL", "PostgreSQL does not tell it; nobody is named"
        )
        return ""
    names = [h.report.name for h in context.fresh_heard()]
    return best_of(context, wait_for(context, names, server.received_lsn, LAST_BYTES_S))


def leave_full_disk(context: AgentContext) -> None:
    """Hand over as in a switchover to a standby that has room. Raises AgentError; this node then goes on."""
    fit = [h.report for h in context.fresh_heard() if _streams_and_has_room(h.report, context)]
    target = best_of(context, fit)
    if not target:
        context.jobs.rest()
        raise PostgresFailed("no standby that has room can take over", hint="Make room on this volume.")
    try:
        hand_over(context, target)
    except AgentError:
        context.jobs.rest()
        raise
    context.journal.event("disk-full-left", to=target, free_bytes=context.monitor.health.free_bytes)


def _streams_and_has_room(report: NodeReport, context: AgentContext) -> bool:
    server = report.server
    streams = isinstance(server, Server) and server.state is ServerState.STANDBY and server.streaming
    return streams and has_room(report.health, context.settings.limits)
