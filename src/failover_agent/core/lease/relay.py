"""Checks on requests that a node relays for a holder that cannot reach DynamoDB or EC2 (P4, R1).

Invariant: relaying gives neither node any new authority. A lease write is forwarded unchanged, with its token
and condition, only for the holder that the peer's certificate names, and only within its epoch. So it can be
a renewal, a sync set change or a release, but never a claim. Duplicates act as one write: the second copy is
refused, and the holder takes its own token in the item as success (L3).

ReplaceRoute takes no condition, so the relaying node reads the lease first and drops an outdated request. If
one still arrives late, the current holder repairs the route.
"""

from __future__ import annotations

from dataclasses import dataclass

from failover_agent.core.model import LeaseItem, Version


@dataclass(frozen=True, slots=True)
class RouteChange:
    """A requested route change, valid while the requester holds the lease."""

    table_id: str
    vip: str
    interface_id: str
    epoch: int  # the epoch in which the requester holds the lease
    within_s: float  # the time left on its lease when it sent the request


def why_not_relay(asker: str, item: LeaseItem, only_if: Version) -> str:
    """Return why a write is not relayed, or "" if it is. Only the holder's own writes are, never claims."""
    if asker != item.last_holder:
        return f"{asker} asked to write a lease that belongs to {item.last_holder or 'no node'}"
    if only_if.epoch != item.epoch:
        return f"it claims epoch {item.epoch}; claims are never relayed"
    return ""


def why_not_point(asker: str, change: RouteChange, waited_s: float, item: LeaseItem | None) -> str:
    """Return why the route is not changed, or "" if it is. `item`: the lease, read just before (R1)."""
    if waited_s >= change.within_s:
        return f"the request is {waited_s:.1f} s old, and the lease had only {change.within_s:.1f} s left"
    if item is None:
        return ""

    if item.epoch > change.epoch:
        return f"the lease is at epoch {item.epoch}, but the request is for epoch {change.epoch}"
    asker_holds_it = item.holder is not None and item.holder.name == asker
    if item.epoch == change.epoch and not asker_holds_it:
        return f"epoch {item.epoch} is not held by {asker}"
    if not item.clients:
        return "this generation does not have the clients"
    return ""
