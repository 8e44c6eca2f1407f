"""Predicates about a node that performs an in-place point-in-time recovery (B1)."""

from __future__ import annotations

from failover_agent.core.facts import node as node_facts
from failover_agent.core.facts import peers as peer_facts
from failover_agent.core.failover.pausing import failover_is_paused, i_held_it_last
from failover_agent.core.model import Server, ServerState
from failover_agent.core.snapshot import Snapshot

UNASKED_S = 30.0  # the primary asks several times a second whether its delayed standby is ready


def i_am_half_restored(s: Snapshot) -> bool:
    return s.restoring is not None and s.restoring.is_half_made


def i_have_to_restore(s: Snapshot) -> bool:
    """True unless the data is ready for promotion in a new epoch. If PostgreSQL exits, it starts over."""
    if s.restoring is None or s.restoring.is_over:
        return False
    is_promoted_next = s.held_lease is not None and s.held_lease.epoch > s.restoring.epoch
    return s.restoring.step != "ready" or not is_promoted_next or node_facts.nothing_runs_here(s)


def the_restore_was_canceled(s: Snapshot) -> bool:
    """True if failover was resumed before the data was ready: by an operator, or after a failure."""
    return s.restoring is not None and s.restoring.can_be_given_up and not failover_is_paused(s)


def the_restore_failed(s: Snapshot) -> bool:
    return s.restoring is not None and s.restoring.step == "failed"


def _with_the_old_data(s: Snapshot) -> set[str]:
    """Return the standbys with every commit from before the restore. No client has connected since."""
    restoring = s.restoring
    if restoring is None or not restoring.can_be_given_up or not restoring.left_lsn:
        return set()

    names = set()
    for report in s.fresh():
        server = report.server
        if not isinstance(server, Server) or server.state is not ServerState.STANDBY:
            continue
        has_all = server.timeline == restoring.left_timeline and server.received_lsn >= restoring.left_lsn
        if has_all and not report.nofailover:
            names.add(report.name)
    return names


def a_standby_has_the_old_data(s: Snapshot) -> bool:
    """True if such a standby can take over. The election then prefers it, or one with as much WAL."""
    return any(report.name in _with_the_old_data(s) for report in peer_facts.successors(s))


def locked_out_standbys(s: Snapshot) -> tuple[str, ...]:
    """Return the standbys with the old data that may not claim: a new epoch emptied the sync set (S2)."""
    if s.held_lease is None or s.held_lease.item.mode == "async" or s.held_lease.item.sync.members:
        return ()
    return tuple(sorted(_with_the_old_data(s) - set(s.held_lease.item.may_claim)))


def a_standby_is_locked_out(s: Snapshot) -> bool:
    return bool(locked_out_standbys(s))


def i_may_continue(s: Snapshot) -> bool:
    """True if the lease is free and was ours last, or was offered to this node because its data is ready."""
    item = s.item()
    if s.claiming or item is None or the_restore_was_canceled(s) or node_facts.i_am_bound_by_a_promise(s):
        return False
    given = (
        s.restoring is not None and s.restoring.step == "ready" and node_facts.the_lease_was_offered_to_me(s)
    )
    return node_facts.the_lease_is_free_for_me(s) and (i_held_it_last(s, item) or given)


def i_get_ready_for_the_primary(s: Snapshot) -> bool:
    """True if the primary asked this delayed standby to restore the cluster."""
    return i_am_half_restored(s) and s.restoring is not None and s.restoring.by == s.me.name


def my_data_is_not_ready(s: Snapshot) -> bool:
    """True if the restored data is not ready, or PostgreSQL has exited since."""
    return s.restoring is None or s.restoring.step != "ready" or node_facts.nothing_runs_here(s)


def the_primary_asks_no_more(s: Snapshot) -> bool:
    """True if the primary stopped asking, unless this node has had the lease: then only it can continue."""
    item = s.item()
    return s.unasked_s > UNASKED_S and item is not None and not i_held_it_last(s, item)


def no_other_node_serves(s: Snapshot) -> bool:
    return not peer_facts.another_node_serves(s)
