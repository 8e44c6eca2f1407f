"""Extend the lease over a planned restart of its holder's agent (L8).

The last renewal carries RESTART_TTL_S as both ttl and `suspect_after`. Agents of every release take both from
the item (L4, F6), so it needs no cooperation from them. The next run's first renewal restores the profile's
values, which like any lower values bind the holder before they are written (L3, F6).
"""

from __future__ import annotations

from failover_agent.core.model import Unknown
from failover_agent.runtime.lease.state import LeaseState

ATTEMPTS = 4  # a write that was already pending takes one


def extend(lease: LeaseState) -> bool:
    """Write the extended lease. False if this node serves no clients, and so is not worth waiting for."""
    with lease.writing:
        held_lease = lease.valid()
        if held_lease is None or lease.gate.serving_epoch != held_lease.epoch:
            return _is_extended(lease)  # by the previous run: a renewal would close its gate

        lease.restarts = True
        renewed = False
        # In a DynamoDB outage, further attempts would only use up the time that promises have bought.
        attempts = 1 if lease.extended_by else ATTEMPTS
        for _attempt in range(attempts):
            if lease.pending is None:
                if renewed:
                    break
                lease.prepare_renewal(lease.clock.now())
                renewed = True
            lease.send()

    open_for_s = round(lease.unchallenged_until() - lease.clock.now(), 3)
    lease.journal.event("leaving", epoch=held_lease.epoch, open_for_s=open_for_s)
    return True


def is_under_way(lease: LeaseState) -> bool:
    """True while the previous run's extension is needed: this run could not yet meet the profile's timings.

    It must drive the gate, which a lower ttl would otherwise close, and have connected to DynamoDB.
    """
    held_lease = lease.held_lease
    if held_lease is None or not _is_extended(lease):
        return False

    drives_gate = lease.gate.serving_epoch == held_lease.epoch
    if not drives_gate:
        return True
    return isinstance(lease.store.read(), Unknown)


def _is_extended(lease: LeaseState) -> bool:
    """True if the previous run's lease has more time left than a renewal would grant."""
    held_lease = lease.held_lease
    if held_lease is None or held_lease.item.holder == lease.id.holder:
        return False
    return held_lease.valid_until - lease.clock.now() > lease.timings.ttl_s
