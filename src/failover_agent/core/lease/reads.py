"""Decide how long a standby's gate stays open for readers (G6).

Invariant: a node that holds a primary's lease, is claiming a lease, or is not in recovery never gets a
deadline. If something is unknown, the current deadline is not extended and simply expires.
"""

from __future__ import annotations

from failover_agent.core.facts import node as f
from failover_agent.core.facts.peers import serving_holder
from failover_agent.core.model import LeaseSeen, Server, Timings, Unknown
from failover_agent.core.replication.rejoin import RejoinMethod, choose_rejoin_method
from failover_agent.core.snapshot import Snapshot


def reads_until(s: Snapshot) -> float | Unknown | None:
    """Return the deadline (CLOCK_BOOTTIME). None: close the gate; Unknown: neither extend nor close it.

    A standby starts serving readers once it streams from the holder, and continues for the rest of that
    epoch: reads survive the primary's death, and end with its successor's epoch.
    """
    if (
        f.slept_longer_than_the_lease(s)
        or (s.held_lease is not None and not f.i_am_the_standby_leader(s))
        or s.claiming
        or s.job
    ):
        return None
    if f.a_rewind_was_interrupted(s):
        return None
    if isinstance(s.server, Unknown):
        return s.server
    if not f.i_am_a_standby(s) or s.lease is None:
        return None
    if isinstance(s.lease, Unknown):
        return s.lease
    if s.lease.item.has_given:
        return None  # the other generation gets the writes, and they may never arrive here (T1)
    if (own := s.lease.item.pairing) and s.lease.item.follows and not own.streamed:
        return None  # it may have commits that a takeover lost (X3)
    is_new = s.reading_epoch != s.lease.item.epoch
    if (
        s.lease.item.follows
        and is_new
        and not f.i_am_the_standby_leader(s)
        and _has_left_the_leader(s, s.server)
    ):
        return None  # its receiver may still be failing on its former upstream, and call that streaming
    if f.my_data_is_foreign(s) or not (
        f.i_am_the_standby_leader(s) or _follows(s.server, s.lease, s.reading_epoch)
    ):
        return None
    # read_at is the receipt, at most a request timeout after the sending, which the margin covers (L5).
    # During a change of profile, this node's margin can be as long as the holder's whole TTL.
    return s.lease.read_at + max(s.lease.item.ttl_s, s.timings.ttl_s) - s.timings.margin_s


def open_without_agent_s(timings: Timings) -> float:
    """Return how long readers can continue on a standby whose agent has stopped."""
    return timings.ttl_s - timings.margin_s


def _has_left_the_leader(s: Snapshot, server: Server) -> bool:
    leader = serving_holder(s)
    if leader is None or not isinstance(leader.server, Server):
        return True
    return choose_rejoin_method(server, server.received_lsn, leader.server) is RejoinMethod.REWIND


def _follows(server: Server, lease: LeaseSeen, reading_epoch: int) -> bool:
    if reading_epoch == lease.item.epoch:
        return True
    holder = lease.item.holder
    return holder is not None and server.streaming and server.upstream == holder.name
