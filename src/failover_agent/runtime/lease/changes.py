"""What is changed in the lease item besides renewing it: by its holder, or where nobody holds it any more.

Every `write_…` of a holder is under epoch and token (F5). True: it is seen to have landed. False: it was made
for an item that is no longer there, or refused and the lease lost, or unsettled, which the rounds go on to
settle.
"""

from __future__ import annotations

from failover_agent.core.lease.lease_writes import with_pause, with_stack
from failover_agent.core.model import LeaseItem, Stack, Unknown, Version, WriteOutcome
from failover_agent.runtime.lease.promises import Promises
from failover_agent.runtime.lease.state import LeaseState, SyncSetChange


def write_sync(lease: LeaseState, epoch: int, promise: SyncSetChange) -> bool:
    """The next version of (S, k)."""
    with lease.writing:
        old = _settled(lease, epoch)
        if old is None or promise.sync.version != old.sync.version + 1:
            return False
        lease.prepare_renewal(lease.clock.now(), promise)
        lease.send()
        return lease.mine is not None and lease.mine.item.sync == promise.sync


def write_pause(lease: LeaseState, epoch: int, since: str) -> bool:
    """Since when failover is paused; empty: no more.

    False also where an earlier sending has landed since the caller looked: a second would move the time.
    """
    with lease.writing:
        old = _settled(lease, epoch)
        if old is None or bool(old.paused) == bool(since):
            return False
        lease.prepare_renewal(lease.clock.now(), change=lambda item: with_pause(item, since))
        lease.send()
        return lease.mine is not None and lease.mine.item.paused == since


def write_stack(lease: LeaseState, epoch: int, stack: Stack) -> bool:
    """Who decides from now on."""
    with lease.writing:
        if _settled(lease, epoch) is None:
            return False
        lease.prepare_renewal(lease.clock.now(), change=lambda item: with_stack(item, stack))
        lease.send()
        return lease.mine is not None and lease.mine.item.stack == stack


def reserve_timeline(lease: LeaseState, epoch: int, number: int) -> bool:
    """The one that this node is about to begin (N2)."""
    with lease.writing:
        if _settled(lease, epoch) is None:
            return False
        lease.prepare_renewal(lease.clock.now(), change=lambda item: item.but(reserved_timeline=number))
        lease.send()
        return lease.mine is not None and lease.mine.item.reserved_timeline == number


def _settled(lease: LeaseState, epoch: int) -> LeaseItem | None:
    """The item of a lease that is valid, in that epoch, while no write of it is unsettled."""
    mine = lease.valid()
    return mine.item if mine is not None and mine.epoch == epoch and lease.pending is None else None


def for_nobody(lease: LeaseState, promises: Promises, old: LeaseItem, new: LeaseItem) -> WriteOutcome:
    """Change an item that no holder renews any more; it gives this node no right.

    A token of its own (L1): whoever watched the old one watches this one for as long again, and what an
    earlier holder sent by the old one is refused.
    """
    with lease.writing:
        if lease.mine is not None or lease.pending is not None or promises.bound():
            return Unknown("this node claims the lease, or promised its holder to leave it alone")
        return lease.store.write(new.but(token=lease.fresh_token()), only_if=Version(old.epoch, old.token))
