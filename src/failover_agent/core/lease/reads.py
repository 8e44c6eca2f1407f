"""Decide how long a standby's gate stays open for readers (G6).

Invariant: a node that holds a primary's lease, is claiming a lease, or is not in recovery never gets a
deadline, and nor does one that has diverged (N9) or whose indexes are unchecked (I1). If something is
unknown, the current deadline is not extended and simply expires.
"""

from __future__ import annotations

from failover_agent.core.facts import indexes
from failover_agent.core.facts import node as node_facts
from failover_agent.core.facts.peers import my_wal_has_diverged, serving_holder
from failover_agent.core.model import LeaseItem, Server, ServerState, Timings, Unknown
from failover_agent.core.replication.rejoin import has_replayed_past_the_fork
from failover_agent.core.replication.sync_choice import MOST_MEMBERS, Standby, has_room_for
from failover_agent.core.snapshot import Snapshot


def reads_until(s: Snapshot) -> float | Unknown | None:
    """Return the deadline (CLOCK_BOOTTIME). None: close the gate; Unknown: neither extend nor close it.

    A standby starts serving readers once it streams the holder's timeline, and continues for the rest of
    that epoch: reads survive the primary's death, and end with its successor's epoch.
    """
    is_leader = node_facts.i_am_the_standby_leader(s)
    may_be_promoted = s.claiming or (s.held_lease is not None and not is_leader)
    if node_facts.my_promotion_is_under_way(s):
        return None
    if node_facts.slept_longer_than_the_lease(s) or may_be_promoted:
        return None
    if s.job or node_facts.a_rewind_was_interrupted(s):
        return None

    if isinstance(s.server, Unknown):
        return s.server
    if not node_facts.i_am_a_standby(s) or s.lease is None:
        return None
    if isinstance(s.lease, Unknown):
        return s.lease
    if not _may_serve_readers(s, s.server, s.lease.item) or indexes.are_unchecked(s.server, s.lease.item):
        return None

    is_admitting = is_leader or s.reading_epoch == s.lease.item.epoch
    if not is_admitting and _has_yet_to_hear_the_holder(s, s.server, s.lease.item):
        return Unknown("the lease holder has not reported yet")
    if not is_admitting and not _streams_the_holders_timeline(s, s.server):
        return None

    # read_at is the receipt. The margin covers a request timeout since the sending (L5), but not a slow
    # store. During a change of profile, this node's margin can be as long as the holder's whole TTL.
    counted_from = s.lease.read_at - s.store_delay_s
    return counted_from + max(s.lease.item.ttl_s, s.timings.ttl_s) - s.timings.margin_s


def open_without_agent_s(timings: Timings) -> float:
    """Return how long readers can continue on a standby whose agent has stopped."""
    return timings.ttl_s - timings.margin_s


def _may_serve_readers(s: Snapshot, server: Server, item: LeaseItem) -> bool:
    """False if this standby may show commits that the cluster has discarded, or that a failover would."""
    if item.has_given:
        return False  # the other generation gets the writes, and they may never arrive here (T1)
    own = item.pairing
    if own and item.follows and not own.streamed:
        return False  # it may have commits that a takeover lost (X3)

    if node_facts.my_data_is_foreign(s):
        return False
    if node_facts.my_promotion_was_abandoned(s) or node_facts.my_promotion_is_unjudged(s):
        return False  # its timeline may only have the number of the primary's (N2)
    if my_wal_has_diverged(s) or _has_left_the_writer(s, server, item):
        return False
    return not the_sync_set_lacks_me(s)


def _has_left_the_writer(s: Snapshot, server: Server, item: LeaseItem) -> bool:
    """True if a standby cluster's node has diverged from the partner, perhaps together with its leader."""
    is_standby_cluster = item.pairing is not None and item.pairing.state == "standby"
    writer = s.partner.holder.server if s.partner and s.partner.holder else None
    if not is_standby_cluster or not isinstance(writer, Server) or writer.state is not ServerState.PRIMARY:
        return False
    return has_replayed_past_the_fork(server, writer)


def the_sync_set_lacks_me(s: Snapshot) -> bool:
    """True if the sync set of three nodes has only the other standby, although this one belongs there (S14).

    That member alone could succeed the primary, without the commits that only this node has received.
    """
    item = s.item()
    if item is None or not item.sync.k or s.me.name in item.sync.members or len(s.others) != MOST_MEMBERS:
        return False
    if s.nofailover or s.me.replica or s.drained or s.differs:
        return False

    primarys_az = next((m.az for m in s.others if m.name == item.last_holder), "")
    members = [Standby(m.name, m.az, fit=True) for m in s.others if m.name in item.sync.members]
    return has_room_for(Standby(s.me.name, s.me.az, fit=True), primarys_az, members)


def _has_yet_to_hear_the_holder(s: Snapshot, server: Server, item: LeaseItem) -> bool:
    """True if only the holder's report is missing, as when this agent has just inherited an open gate."""
    is_on_its_line = server.upstream == item.last_holder and server.timeline >= item.timeline
    return not s.reading_epoch and is_on_its_line and s.report_of(item.last_holder) is None


def _streams_the_holders_timeline(s: Snapshot, server: Server) -> bool:
    """True once it is past the fork. Until then its receiver may still be that of the former primary."""
    holder = serving_holder(s)
    if holder is None or not isinstance(holder.server, Server):
        return False
    return server.streaming and server.upstream == holder.name and server.timeline >= holder.server.timeline
