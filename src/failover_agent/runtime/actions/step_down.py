"""Step down when Pacemaker demotes this primary. The successor is not known here."""

from __future__ import annotations

from failover_agent.core.model import NodeReport, ServerState, Unknown
from failover_agent.killpoints import crash_point
from failover_agent.runtime.actions.handover import (
    CATCH_UP_S,
    STOP_S,
    pause_poolers,
    release_with_wal,
    wait_for,
)
from failover_agent.runtime.actions.logical_slots import send_confirmed
from failover_agent.runtime.context import AgentContext


def step_down(context: AgentContext) -> None:
    """Close the gate, stop, let standbys catch up, and release to any eligible node. Raises AgentError.

    Unlike a switchover this cannot be aborted: Pacemaker has decided, and may be about to stop everything.
    """
    held_lease = context.keeper.held_lease()
    if held_lease is None:
        return

    context.journal.phase("detected", held_lease.epoch)
    pause_poolers(context)
    context.keeper.shut_and_disconnect()
    context.unbind_vips()
    send_confirmed(context, _standbys(context), held_lease.epoch)
    context.ports.postgres.stop(STOP_S)
    crash_point("stopped-before-release")

    end = context.ports.postgres.wal_end()
    clock = context.ports.clock
    complete: list[NodeReport] = []
    if isinstance(end, Unknown):
        context.journal.problem("reading the end of the WAL", end)
    else:
        until = clock.now() + CATCH_UP_S
        for name in _standbys(context):
            complete += wait_for(context, [name], end, until - clock.now())

    if release_with_wal(context, "", complete):
        for member in context.settings.others:
            context.ports.peers.wake(member.name)
        context.journal.event("stepped-down", epoch=held_lease.epoch)


def _standbys(context: AgentContext) -> list[str]:
    reports = (h.report for h in context.peer_reports())
    return [
        r.name
        for r in reports
        if not isinstance(r.server, Unknown)
        and r.server.state is ServerState.STANDBY
        and r.server.upstream == context.me
    ]
