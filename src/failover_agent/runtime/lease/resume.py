"""Resume the lease of the agent's previous run, within the same boot of the same instance (L2)."""

from __future__ import annotations

from dataclasses import replace

from failover_agent.core.model import LeaseItem, Server, ServerState, Version
from failover_agent.core.snapshot import HeldLease
from failover_agent.runtime.lease.gate import GateRole
from failover_agent.runtime.lease.saved import Pending
from failover_agent.runtime.lease.state import LeaseState


def adopt(lease: LeaseState) -> bool:
    """Resume the previous run's lease. True if there was one that could be resumed.

    The caller holds the lock that proves that run has ended. Its pending write is retried unchanged; the next
    renewal carries this run's nonce. A state file from another boot or instance is ignored.
    """
    left = lease.state_file.load()
    if left is None:
        return False
    mine, pending = left
    with lease.writing:
        if lease.clock.now() < mine.valid_until:
            _resume(lease, mine, pending)
        else:
            _resume_by_renewal(lease, mine, pending)
    if lease.mine is not None:
        lease.journal.event("lease-adopted", epoch=lease.mine.epoch)
        if lease.mine.was_primary:
            lease.gate.resume(lease.mine.epoch, GateRole.PRIMARY)
    return lease.mine is not None


def _resume(lease: LeaseState, mine: HeldLease, pending: Pending | None) -> None:
    with lease.gate.lock:
        lease.mine, lease.pending = mine, pending
        # Only a lower ttl shortens the lease (L3): promises may have extended it past an old write (P1).
        if pending is not None and pending.item.ttl_s < mine.item.ttl_s:
            lease.shorten(lease.ends(pending))


def _resume_by_renewal(lease: LeaseState, mine: HeldLease, pending: Pending | None) -> None:
    """Try one conditional renewal of an expired lease. If its token is unchanged, no node has claimed."""
    current = lease.store.read()
    known = {mine.item.token, pending.item.token if pending else mine.item.token}
    if not isinstance(current, LeaseItem) or current.epoch != mine.epoch or current.token not in known:
        return
    lease.gate.shut()  # it may have followed the pending write, whose ttl this renewal can lower (L3, L8)
    item = lease.renewal_of(current, Server(ServerState.ABSENT))
    lease.pending = Pending(item, Version(current.epoch, current.token), lease.clock.now())
    lease.send()
    if lease.mine is None:
        lease.pending = None  # one attempt: if it is applied after all, it simply expires
    else:
        lease.mine = replace(lease.mine, was_primary=mine.was_primary)
        lease.state_file.save(lease.mine, None)
