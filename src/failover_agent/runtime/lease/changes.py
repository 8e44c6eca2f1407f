"""Writes of the lease item other than plain renewals, by the holder or while there is none.

A holder's writes are conditional on epoch and token (F5) and return True if confirmed. False means that the
item has changed, the write was refused and the lease lost, or the outcome is unknown and the keeper retries.
"""

from __future__ import annotations

from failover_agent.core.lease.lease_writes import with_pause, with_stack
from failover_agent.core.model import (
    LeaseItem,
    Pairing,
    Refused,
    Stack,
    Unknown,
    Version,
    WriteAccepted,
    WriteOutcome,
)
from failover_agent.runtime.lease.promises import Promises
from failover_agent.runtime.lease.state import Change, LeaseState, SyncSetChange

REVOKE_ATTEMPTS = 5  # a renewal may come between two of them, the more often the slower DynamoDB is
LEASE_CHANGED = "the lease has changed meanwhile"


def write_sync(lease: LeaseState, epoch: int, promise: SyncSetChange) -> bool:
    """Write the next version of the sync set (S, k)."""
    with lease.writing:
        old = settled(lease, epoch)
        if old is None or promise.sync.version != old.sync.version + 1:
            return False

        lease.prepare_renewal(lease.clock.now(), promise)
        lease.send()
        return lease.held_lease is not None and lease.held_lease.item.sync == promise.sync


def write_pause(lease: LeaseState, epoch: int, since: str) -> bool:
    """Write when failover was paused; "" resumes. False if already applied, to keep the first time."""
    with lease.writing:
        old = settled(lease, epoch)
        if old is None or bool(old.paused) == bool(since):
            return False

        lease.prepare_renewal(lease.clock.now(), change=lambda item: with_pause(item, since))
        lease.send()
        return lease.held_lease is not None and lease.held_lease.item.paused == since


def write_stack(lease: LeaseState, epoch: int, stack: Stack) -> bool:
    """Write whether the agents or Pacemaker control failover."""
    with lease.writing:
        if settled(lease, epoch) is None:
            return False

        lease.prepare_renewal(lease.clock.now(), change=lambda item: with_stack(item, stack))
        lease.send()
        return lease.held_lease is not None and lease.held_lease.item.stack == stack


def reserve_timeline(lease: LeaseState, epoch: int, number: int) -> bool:
    """Reserve the timeline ID that this node is about to start (N2)."""
    with lease.writing:
        if settled(lease, epoch) is None:
            return False

        lease.prepare_renewal(lease.clock.now(), change=lambda item: item.but(reserved_timeline=number))
        lease.send()
        return lease.held_lease is not None and lease.held_lease.item.reserved_timeline == number


def write_change(lease: LeaseState, epoch: int, change: Change) -> bool:
    """Take a step of a major upgrade or a pair. None follows a write whose outcome is unknown (U1)."""
    with lease.writing:
        if settled(lease, epoch) is None:
            return False

        lease.prepare_renewal(lease.clock.now(), change=change)
        lease.send()
        return settled(lease, epoch) is not None


def settled(lease: LeaseState, epoch: int) -> LeaseItem | None:
    """Return the lease item if the lease is valid in `epoch` and no write is pending."""
    held_lease = lease.valid()
    if held_lease is None or held_lease.epoch != epoch:
        return None
    if lease.pending is not None:
        return None
    return held_lease.item


def write_without_holder(
    lease: LeaseState, promises: Promises, old: LeaseItem, new: LeaseItem
) -> WriteOutcome:
    """Update an item without its holder. This does not give this node the lease.

    The write has a new token (L1), so observers restart their timers and a former holder's late write fails.
    """
    with lease.writing:
        if lease.is_held_or_claimed() or promises.bound():
            return Unknown("this node is claiming the lease, or has promised the holder not to")
        return lease.store.write(new.but(token=lease.fresh_token()), only_if=Version(old.epoch, old.token))


def revoke(lease: LeaseState, promises: Promises, judged: LeaseItem) -> str:
    """Give another node's lease a token that its holder does not know (S13). Return "", or why not.

    A refusal shows the latest renewal, which is revoked instead if it differs in nothing that was judged.
    Only an operator revokes a paused lease. That ends the pause, or no standby could take over.
    """
    item = judged
    for _attempt in range(REVOKE_ATTEMPTS):
        revoked = item.but(revoked_by=lease.id.holder.name)
        if item.paused:
            revoked = with_pause(revoked, "")

        outcome = write_without_holder(lease, promises, item, revoked)
        if isinstance(outcome, WriteAccepted):
            lease.journal.event("revoked", holder=item.last_holder, epoch=item.epoch)
            return ""
        if not isinstance(outcome, Refused):
            return outcome.why

        current = outcome.current
        if current is None or _terms_of(current) != _terms_of(judged):
            return LEASE_CHANGED
        if current.revoked_by:
            return ""  # a second revocation would only restart the standbys' timers
        item = current
    return "the primary's renewals kept coming first"


def _terms_of(item: LeaseItem) -> tuple[object, ...]:
    return (item.epoch, item.holder, item.sync.version, item.paused, item.upgrade, item.pairing)


def if_paired_as(own: Pairing | None, change: Change) -> Change:
    """Restrict `change` to a lease that still has the pairing on which it was decided."""
    return lambda item: change(item) if item.pairing == own else item
