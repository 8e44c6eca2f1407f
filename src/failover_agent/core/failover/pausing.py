"""Pausing failover: during maintenance, no node replaces the primary automatically.

The pause is stored in the lease item, and every claim is conditional on the item that it read, so no other
claim can succeed once the pause is written. Three nodes may still claim: the last holder (a restart in
place), the successor in a requested switchover, and the target of a manual failover.

Safety is never paused: a holder whose lease expires is still shut out and stopped. If something is unknown,
each predicate gives the answer that does not move the primary.
"""

from __future__ import annotations

from failover_agent.core.facts import node as node_facts
from failover_agent.core.facts import peers as peer_facts
from failover_agent.core.model import LeaseItem
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import FailoverPaused


def failover_is_paused(s: Snapshot) -> bool:
    """True also while the write of the pause is unconfirmed: a later release would preserve the pause."""
    item = s.item()
    return s.pause_sent or (item is not None and bool(item.paused))


def failover_is_not_paused(s: Snapshot) -> bool:
    return not failover_is_paused(s)


def a_pause_lets_me_claim(s: Snapshot) -> bool:
    """True if there is no pause, this node held the lease last, or a switchover names this node."""
    item = s.item()
    if item is None:
        return False
    return not item.paused or node_facts.the_lease_was_offered_to_me(s) or i_held_it_last(s, item)


def i_held_it_last(s: Snapshot, item: LeaseItem) -> bool:
    """True if this node held the lease last, by name and instance ID (L2): a replacement does not count."""
    if item.holder is None:
        return item.released_by == s.me.name
    return (item.holder.name, item.holder.instance_id) == (s.me.name, s.me.instance_id)


def a_pause_keeps_me_from_claiming(s: Snapshot) -> bool:
    return not a_pause_lets_me_claim(s)


def since(s: Snapshot) -> str:
    item = s.item()
    return f"paused since {item.paused}" if item is not None and item.paused else ""


def problem(s: Snapshot) -> tuple[FailoverPaused, ...]:
    """Report the pause on every node until it ends, so that it is not forgotten."""
    item = s.item()
    if item is None or not item.paused:
        return ()
    return (
        FailoverPaused.about(
            "failover of this cluster",
            value=f"paused since {item.paused}",
            expected="enabled, except during maintenance",
            hint="Run `primacy resume` when the work is done. Until then a failed primary is not replaced.",
        ),
    )


def why_not_write_here(s: Snapshot) -> str:
    """Return why this non-holder may not end a pause or Pacemaker's control itself; empty if it may.

    Its write changes the token and would take the lease from a live holder, so there must be none.
    """
    item = s.item()
    if item is None:
        return getattr(s.lease, "why", "") or "there is no lease item"
    if not node_facts.the_lease_is_free_for_me(s):
        whose = f"of {item.holder.name}" if item.holder else f"offered to {item.offered_to}"
        return f"the lease {whose} has not expired"
    if bound := peer_facts.who_is_bound_by_a_promise(s):
        return f"its holder is running without DynamoDB, covered by promises of {', '.join(bound)}"
    return ""
