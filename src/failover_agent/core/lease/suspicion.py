"""Lease expiry, as computed by the holder and by the nodes that watch it.

Invariant (L3, L4): the holder's lease expires before any challenger's can begin. The holder counts from when
it first *sent* the accepted token and subtracts the margin. A challenger counts from when it first *received*
that token and adds the clock-rate error. Sending precedes receipt, so no clocks are compared.
"""

from __future__ import annotations

from failover_agent.core.model import LeaseItem, LeaseSeen, Timings
from failover_agent.core.timings import CLOCK_RATE_ERROR


def valid_until(first_sent: float, ttl_s: float, margin_s: float) -> float:
    """Return until when (exclusive) the holder may act on a renewal first sent at `first_sent`."""
    return first_sent + ttl_s - margin_s


def expires_at(seen: LeaseSeen) -> float:
    """Return when a challenger may consider the observed token expired."""
    return seen.token_seen_at + seen.item.ttl_s * (1 + CLOCK_RATE_ERROR)


def is_expired(seen: LeaseSeen, now: float) -> bool:
    """True if the token's time is up *and* a later successful read still showed it.

    Without the second condition, a DynamoDB outage would look like a dead holder (L4).
    """
    end = expires_at(seen)
    return now >= end and seen.read_at >= end


def suspects_after_s(item: LeaseItem, own: Timings) -> float:
    """Return how long the holder must be silent before a node with the timings `own` suspects it.

    The holder's gate follows the value that it wrote, and tightens before it writes a smaller one (F6). So no
    node may suspect it sooner, even if its own timing is shorter during a profile change or while heartbeats
    go unanswered.

    Example: from `patient` to `balanced`, restarted standbys would take over after 2.5 s, while the old
    primary's gate stays open for 5 s.
    """
    return max(own.shortest_suspect_after_s, item.suspect_after_s or own.suspect_after_s)


def is_suspected(seen: LeaseSeen, own: Timings) -> bool:
    """True if successful reads have shown the same token for longer than a healthy holder would allow."""
    silent_s = seen.read_at - seen.token_seen_at
    return seen.item.holder is not None and silent_s >= suspects_after_s(seen.item, own)


def is_free(seen: LeaseSeen, me: str, now: float) -> bool:
    """True if `me` may claim, as far as expiry and offers are concerned."""
    if seen.item.holder is None and seen.item.offered_to in ("", me):
        return True
    return is_expired(seen, now)


def free_since(seen: LeaseSeen, me: str) -> float:
    """Return when the lease became free for `me`, or will if its token does not change."""
    if seen.item.holder is None and seen.item.offered_to in ("", me):
        return seen.token_seen_at
    return expires_at(seen)
