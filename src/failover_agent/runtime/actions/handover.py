"""Hand over the primary role, in a switchover or after PostgreSQL has crashed (N3).

The gate is closed and PostgreSQL is down before the end of WAL is read, and the lease goes only to a node
with all of it (after a crash in quorum or strict: every acknowledged commit). No node waits for expiry.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from functools import partial

from failover_agent.core.facts.peers import candidate_of
from failover_agent.core.failover.election import elect_successor
from failover_agent.core.failover.foresight import LONG_REPLAY_S
from failover_agent.core.failover.seals import have_every_commit
from failover_agent.core.lease.lease_writes import wal_delivered
from failover_agent.core.model import NodeReport, PeerReport, Server, ServerState, Unknown
from failover_agent.core.monitoring.liveness import why_cannot_write
from failover_agent.core.replication.lsn import show
from failover_agent.core.replication.slots import lost_by_promotion
from failover_agent.core.snapshot import SwitchoverRequest
from failover_agent.errors import AgentError, PeerRefused, PostgresFailed
from failover_agent.killpoints import crash_point
from failover_agent.runtime.actions.logical_slots import require_consent, send_confirmed
from failover_agent.runtime.actions.targets import Assessment, assess, considered
from failover_agent.runtime.actions.unlogged import require_still_empty
from failover_agent.runtime.context import AgentContext

POOLERS_S = 0.5  # switchover: for open transactions to finish while poolers hold new ones
STOP_S = 10.0  # a fast shutdown may take this long before it is escalated
CATCH_UP_S = 3.0  # switchover: for the target to receive all WAL after the stop
LAST_BYTES_S = 0.3  # crash: for WAL in flight to reach the standbys
LAST_ACKNOWLEDGED_S = 0.05  # the same, if only acknowledged commits are required
ASK_S = 0.01  # between two polls of a standby


@dataclass(frozen=True, slots=True)
class HandedOver:
    """Result of a handover to `target`. Clients have been locked out since `since` (Clock.now)."""

    target: str
    epoch: int  # the epoch that ended
    since: float
    lost_slots: tuple[str, ...] = ()  # the logical slots that the target lacks


def switch_over(context: AgentContext, request: SwitchoverRequest) -> None:
    """Perform a requested switchover. If it is refused, this node remains the primary."""
    try:
        assessment = assess(context, considered(context, request.to))
        target = require_replayed(assessment)
        if epoch := context.keeper.leading_epoch():
            result = _hand_over_leading(context, target, epoch)
        else:
            if (may_lose := context.pending.may_lose(request.number)) is not None:
                require_consent(context, target, assessment.slots[target], may_lose)
            lost = lost_by_promotion(context.slots.retained_wal, assessment.slots[target])
            done = hand_over_as_planned(context, target)
            result = replace(done, lost_slots=lost)
    except AgentError as error:
        context.journal.event("switchover-failed", to=request.to, why=str(error.args[0]))
        context.pending.answer_switchover(request.number, error=error)
    else:
        context.pending.answer_switchover(request.number, result)
    context.ports.postgres.await_exit()


def hand_over_as_planned(context: AgentContext, target: str) -> HandedOver:
    """Search for unlogged rows as late as a refusal is possible: under Pacemaker, before it is asked."""
    stops_cleanly = context.pending.keeps_unlogged
    if not context.pacemaker.decides():
        pause_poolers(context)
        return hand_over(context, target, stops_cleanly=stops_cleanly, searches_unlogged=True)

    if context.pending.has_empty_unlogged:
        pause_poolers(context)
        context.keeper.shut_and_disconnect()
    require_still_empty(context)
    context.pacemaker.ask_to_move(target)
    if not context.pending.has_empty_unlogged:
        pause_poolers(context)
    return hand_over(context, target, stops_cleanly=stops_cleanly)


def _hand_over_leading(context: AgentContext, target: str, epoch: int) -> HandedOver:
    """Make `target` the standby leader once it has all that this node received. Raises AgentError."""
    since = context.ports.clock.now()
    postgres = context.ports.postgres
    postgres.follow("")

    server = postgres.observe(fresh=True)
    has_all = isinstance(server, Server) and wait_for(context, [target], server.received_lsn, CATCH_UP_S)
    if not has_all or not context.keeper.release(target):
        raise PeerRefused(
            f"{target} has not caught up within {CATCH_UP_S:g} s, or DynamoDB did not confirm the release",
            hint="Check `primacy status`, and run the command again.",
        )

    context.ports.peers.wake(target)
    context.journal.event("handed-over", to=target, epoch=epoch)
    return HandedOver(target, epoch, since)


def pause_poolers(context: AgentContext, hold_s: float = 0.0) -> None:
    """Ask the poolers to hold their clients. Best effort: the gate cuts off any that remain."""
    began = context.ports.clock.now()
    try:
        left = context.ports.postgres.pause_poolers(POOLERS_S, hold_s=hold_s)
    except AgentError as error:
        context.journal.problem("pausing the poolers", error)
        return

    context.journal.resolved("pausing the poolers")
    if left is not None:
        took_ms = round((context.ports.clock.now() - began) * 1000)
        context.journal.event("poolers-paused", took_ms=took_ms, cut_off=left)


def hand_over(
    context: AgentContext, target: str, *, stops_cleanly: bool = False, searches_unlogged: bool = False
) -> HandedOver:
    """Close the gate, stop PostgreSQL, release to `target` once it has all WAL. Raises AgentError.

    Call `postgres.await_exit` afterwards.
    """
    held_lease = context.keeper.held_lease()
    if held_lease is None:
        raise PeerRefused("cannot switch over: this node has lost the lease", hint="Run the command again.")
    if context.keeper.extended_by():
        raise PeerRefused(
            "cannot switch over: DynamoDB is unavailable, so no node could claim the lease",
            hint="Nothing was changed. Run the command again once `primacy status` no longer says so.",
        )

    since = context.ports.clock.now()
    context.journal.phase("detected", held_lease.epoch)
    context.keeper.shut_and_disconnect()
    if searches_unlogged:
        require_still_empty(context)
    context.unbind_vips()  # first, so that no more replies leave from the virtual IP (G8)
    context.forwarder.expect(target, held_lease.epoch + 1)
    send_confirmed(context, [target], held_lease.epoch)
    leaves_archive = context.settings.archive_accepts_repeats  # to the next primary
    successor = "" if stops_cleanly or held_lease.item.needs_every_member else target
    context.ports.postgres.stop(STOP_S, archives=not leaves_archive, successor=successor)

    end = context.ports.postgres.wal_end()
    complete = [] if isinstance(end, Unknown) else wait_for(context, [target], end, CATCH_UP_S)
    if not complete:
        raise PostgresFailed(  # the next round finds a stopped primary and starts it in place
            f"{target} has not received all WAL up to "
            f"{end.why if isinstance(end, Unknown) else show(end)} within {CATCH_UP_S:g} s",
            hint="This node resumes, or a standby with every commit takes over. Check `primacy status`,"
            " and retry when it shows little lag.",
        )

    if why := why_cannot_write(complete[0].health):
        raise PeerRefused(
            f"cannot hand over to {target}: {why}",
            hint=f"This node resumes, or another standby takes over. Run `primacy explain --node {target}`.",
        )
    if context.keeper.resolve_write_and_check_barred(target):
        raise PeerRefused(
            f"cannot hand over to {target}: it has just left the sync set",
            hint="This node remains the primary. Run the command again in a few seconds.",
        )
    if not release_with_wal(context, target, complete):
        raise PeerRefused(
            f"DynamoDB did not confirm the release of epoch {held_lease.epoch} to {target}",
            hint="In a few seconds the lease expires and the best standby takes over. Then check why"
            " DynamoDB did not answer.",
        )

    context.ports.peers.wake(target)
    context.journal.event("handed-over", to=target, epoch=held_lease.epoch)
    return HandedOver(target, held_lease.epoch, since)


def release_with_wal(context: AgentContext, offered_to: str, complete: Iterable[NodeReport]) -> bool:
    """Release the lease, and record that `complete` have all WAL: their promotion skips nothing (C1, C4).

    That is not so while this node has yet to deal with what its own promotion has lost.
    """
    names = () if context.slots.losses.is_due() else tuple(report.name for report in complete)
    return context.keeper.release(offered_to, change=partial(wal_delivered, to=names))


def require_replayed(assessment: Assessment) -> str:
    """Return the target, unless clients would wait long for its replay. Raises PeerRefused."""
    target = assessment.require_target()
    if assessment.backlog.replay_s > LONG_REPLAY_S:
        raise PeerRefused(
            f"cannot hand over to {target}: it has {assessment.backlog.describe()}",
            hint="Nothing was changed. `primacy switchover` waits until it has replayed that.",
        )
    return target


def recover_primary(
    context: AgentContext, expect_primary: Callable[[], None], in_place_because: str = ""
) -> None:
    """After a crash, hand over to a standby with every commit; if none, or given a reason, restart."""
    held_lease = context.keeper.held_lease()
    was_serving = context.keeper.serving_epoch() != 0  # so no start is under way
    if held_lease is not None and was_serving:
        context.journal.phase("detected", held_lease.epoch)

    context.keeper.shut_and_disconnect()
    context.unbind_vips()
    context.ports.postgres.kill(may_linger=was_serving)  # backends and walsenders outlive a postmaster

    if context.keeper.extended_by():
        in_place_because = "DynamoDB is unavailable"
    may_move = context.jobs.failed_starts == 0 and not in_place_because
    if may_move:
        _offer_lease(context)
    if was_serving:
        context.ports.postgres.kill()  # only now wait for its memory to be freed
        if may_move and context.keeper.held_lease() is not None:
            _offer_lease(context)  # a slow standby may have flushed the rest meanwhile

    if context.keeper.held_lease() is not None:
        why = in_place_because or "no standby is known to have every commit"
        context.journal.event("restart-in-place", because=why)
        expect_primary()
        context.jobs.start("start", lambda _: start_primary(context))


def _offer_lease(context: AgentContext) -> None:
    successor, complete = _successor(context)
    if not successor or context.keeper.resolve_write_and_check_barred(successor):
        return

    if held_lease := context.keeper.held_lease():
        context.forwarder.expect(successor, held_lease.epoch + 1)
    if release_with_wal(context, successor, complete):
        context.ports.peers.wake(successor)
        because = "PostgreSQL died; successor has all commits"
        context.journal.event("handed-over", to=successor, because=because)


def _successor(context: AgentContext) -> tuple[str, list[NodeReport]]:
    """Return the best standby that may take over, or "", and those that have all WAL on this node's disk.

    A restart in place is better than a standby whose data differs (S12).
    """
    end = context.ports.postgres.wal_end()
    if isinstance(end, Unknown):
        context.journal.problem("reading the end of the WAL", end)
        return "", []

    reports = (peers.report for peers in context.peer_reports())
    names = [r.name for r in reports if _may_inherit(r, context.me) and not r.differs]
    held_lease = context.keeper.held_lease()
    if held_lease is None or not held_lease.item.sync.k:
        complete = wait_for(context, names, end, LAST_BYTES_S, while_streaming=True)
        return best_of(context, complete), complete

    # In strict, commits would wait for the rewind of a standby that gets more WAL than the successor.
    limit_s = LAST_BYTES_S if held_lease.item.mode == "strict" else LAST_ACKNOWLEDGED_S
    complete = wait_for(context, names, end, limit_s, while_streaming=True)
    return best_of(context, complete) or _has_the_commits(context), complete


def _has_the_commits(context: AgentContext) -> str:
    """Return the best standby known to have every acknowledged commit, or "" (synchronous modes only).

    A primary that crashes under load has WAL that no standby received. That WAL was never acknowledged, so
    clients need not wait for crash recovery; this node is rewound when it returns.
    """
    held_lease = context.keeper.held_lease()
    syncs = context.keeper.sync_sets_in_force()
    if held_lease is None:
        return ""

    reports = _ask_once_drained(context, held_lease.item.sync.members)
    streaming = [r for r in reports if _may_inherit(r, context.me)]
    if held_lease.item.mode == "strict" and len(streaming) <= held_lease.item.sync.k:
        return ""  # its commits would wait for this node's rewind; restarting here is faster

    fit = have_every_commit(held_lease.item, syncs, streaming)
    intact = [r for r in streaming if r.name in fit and not r.differs]
    return best_of(context, [r for r in intact if not _may_be_overtaken(r, reports)])


def _ask_once_drained(context: AgentContext, names: Iterable[str]) -> list[NodeReport]:
    """Return the nodes' reports once no more WAL can reach their readers, or after LAST_BYTES_S."""
    clock = context.ports.clock
    until = clock.now() + LAST_BYTES_S
    while True:
        reports = _ask_each(context, names)
        if len(reports) < 2 or not any(map(_may_show_more, reports)) or clock.now() >= until:
            return reports
        clock.wait(threading.Event(), ASK_S)


def _may_be_overtaken(successor: NodeReport, members: list[NodeReport]) -> bool:
    """True if another member may yet show its readers commits that `successor` lacks (S14)."""
    return any(_may_show_more(member) for member in members if member.name != successor.name)


def _may_show_more(report: NodeReport) -> bool:
    """True until its WAL receiver has read to the end of what the dead server had sent."""
    return report.reads_open and isinstance(report.server, Server) and report.server.streaming


def best_of(context: AgentContext, reports: list[NodeReport]) -> str:
    """Return the best successor among `reports`, or "" if there is none or the lease is lost."""
    held_lease = context.keeper.held_lease()
    if not reports or held_lease is None:
        return ""
    return elect_successor(
        [candidate_of(r) for r in reports], held_lease.item, context.settings.lag_limit_bytes
    )


def _may_inherit(report: NodeReport, me: str) -> bool:
    server = report.server
    if why_cannot_write(report.health):
        return False
    return isinstance(server, Server) and server.state is ServerState.STANDBY and server.upstream == me


def wait_for(
    context: AgentContext, names: list[str], end: int, limit_s: float, while_streaming: bool = False
) -> list[NodeReport]:
    """Wait until any of `names` has received WAL up to `end` and return those; [] after `limit_s`.

    With `while_streaming`, give up once all their WAL receivers have stopped, because no more can arrive.
    """
    clock = context.ports.clock
    until = clock.now() + limit_s
    while names:
        reports = _ask_each(context, names)
        complete = [r for r in reports if _has(r, end)]
        stopped = [r for r in reports if isinstance(r.server, Server) and not r.server.streaming]
        no_more_can_arrive = while_streaming and len(stopped) == len(names)
        if complete or clock.now() >= until or no_more_can_arrive:
            return complete
        clock.wait(threading.Event(), ASK_S)
    return []


def _ask_each(context: AgentContext, names: Iterable[str]) -> list[NodeReport]:
    """Ask the nodes in parallel, and return the reports of those that answer, in the order of `names`."""
    answers: dict[str, PeerReport | None] = dict.fromkeys(names)

    def ask(name: str) -> None:
        answers[name] = context.ask(name)

    context.workers.all([partial(ask, name) for name in answers])
    return [peer.report for peer in answers.values() if peer is not None]


def _has(report: NodeReport, end: int) -> bool:
    server = report.server
    return isinstance(server, Server) and server.state is ServerState.STANDBY and server.received_lsn >= end


def start_primary(context: AgentContext) -> None:
    """Restart PostgreSQL read-write in the epoch in which this node was primary. Raises AgentError."""
    held_lease = context.keeper.held_lease()
    if held_lease is None or not held_lease.was_primary:
        return  # the lease was lost; the next round decides again
    try:
        context.ports.postgres.start_primary(context.keeper.sync_sets_in_force())
        crash_point("recovered-before-publish")
        context.jobs.failed_starts = 0
    except AgentError:
        context.jobs.failed_starts += 1
        raise
