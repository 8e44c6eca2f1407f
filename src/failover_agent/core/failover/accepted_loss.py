"""Manual failover: an operator lets a node take over although others may have more WAL (S9).

This decides which loss is acceptable, never who may write: the lease must still be free and be claimed.
"""

from __future__ import annotations

from dataclasses import dataclass

from failover_agent.core.facts import node as node_facts
from failover_agent.core.facts import peers as peer_facts
from failover_agent.core.failover import claiming, pausing
from failover_agent.core.failover.election import lsn_on_lease_timeline
from failover_agent.core.model import LeaseSeen, Server, ServerState
from failover_agent.core.replication.lsn import show
from failover_agent.core.snapshot import Snapshot


@dataclass(frozen=True, slots=True)
class Loss:
    """The last WAL position recorded in the lease, and this node's position."""

    epoch: int  # the epoch being abandoned
    lease_timeline: int
    lease_lsn: int
    timeline: int
    lsn: int

    @property
    def bytes(self) -> int:
        return max(0, self.lease_lsn - self.lsn)

    def as_record(self) -> dict[str, str]:
        return {
            "epoch": str(self.epoch),
            "bytes": str(self.bytes),
            "lease_timeline": str(self.lease_timeline),
            "lease_lsn": show(self.lease_lsn),
            "timeline": str(self.timeline),
            "lsn": show(self.lsn),
        }


def refusal(s: Snapshot) -> str:
    """Return why not even an operator can make this node primary now; empty if one can."""
    if s.held_lease is not None:
        return f"{s.me.name} holds the lease"
    if not isinstance(s.lease, LeaseSeen):
        return getattr(s.lease, "why", "") or "there is no lease item"

    serves = peer_facts.serving_holder(s)
    if serves is not None:
        return f"{serves.name} serves as primary"
    if not node_facts.the_lease_is_free_for_me(s):
        holder = s.lease.item.holder
        return f"the lease of {holder.name if holder else s.lease.item.offered_to} has not expired"
    if bound := peer_facts.who_is_bound_by_a_promise(s):
        return f"its holder is running without DynamoDB, covered by promises of {', '.join(bound)}"

    if node_facts.my_data_is_foreign(s):
        return "the data directory belongs to another cluster"
    if not isinstance(s.server, Server):
        return "PostgreSQL does not answer here"
    if s.server.state is not ServerState.STANDBY:
        return f"PostgreSQL here is {s.server.state.value}, not a standby"
    return ""


def loss(s: Snapshot) -> Loss:
    """Return the loss. Call only if `refusal` is empty."""
    assert isinstance(s.lease, LeaseSeen)
    assert isinstance(s.server, Server)
    item = s.lease.item
    server = s.server
    return Loss(item.epoch, item.timeline, item.lsn, server.timeline, lsn_on_lease_timeline(server, item))


def waits_for(s: Snapshot) -> str:
    """Return what keeps this node from taking over automatically: a pause, or a promise."""
    if pausing.a_pause_keeps_me_from_claiming(s):
        return f"failover is paused ({pausing.since(s)}), so no node takes over automatically"
    return claiming.why_not(s) if claiming.seals_decide(s) else ""
