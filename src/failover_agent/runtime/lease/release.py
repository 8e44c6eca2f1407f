"""Gives the lease away: settle, forget, and only then tell the store that it is free."""

from __future__ import annotations

import threading

from failover_agent.core.lease import lease_writes as writes
from failover_agent.core.model import Unknown, Version
from failover_agent.runtime.lease.state import RETRY_S, LeaseState, has_landed


def release(lease: LeaseState, offered_to: str, *, data_lost: bool = False) -> bool:
    """Shut the gate and give the lease away; False when the store did not confirm it in time.

    Either way it is ours no longer: unconfirmed, it ends by itself.
    """
    lease.gate.shut()
    with lease.writing:
        released = _forget_when_settled(lease) and _give(lease, offered_to, data_lost)
        with lease.gate.lock:
            lease.mine = lease.pending = None
        if not released:
            lease.forget_note()
    lease.changed()
    return released


def bars(lease: LeaseState, successor: str) -> bool:
    """Whether `heir` may not claim, once every write is settled (N4).

    → an unanswered write had taken db2 out of the sync set. The lease was offered to db2, and lay idle.
    """
    with lease.writing:
        _settle(lease)
        mine = lease.valid()
        return mine is not None and bool(mine.item.may_claim) and successor not in mine.item.may_claim


def _forget_when_settled(lease: LeaseState) -> bool:
    """Find out which token stands, then forget the lease before anybody may be told that it is free.

    A next life must not go on with a lease whose release may have landed unanswered: it would
    serve beside the heir until the old deadline.
    """
    _settle(lease)
    return lease.forget_note()


def _settle(lease: LeaseState) -> None:
    while lease.valid() is not None and lease.pending is not None:
        lease.send()
        if lease.pending is not None:
            _pause(lease)


def _give(lease: LeaseState, offered_to: str, data_lost: bool) -> bool:
    mine = lease.valid()
    if mine is None:
        return False
    item = writes.release(mine.item, offered_to, lease.fresh_token(), lease.facts, data_lost=data_lost)
    condition = Version(mine.epoch, mine.item.token)
    while lease.valid() is not None:
        outcome = lease.store.write(item, only_if=condition)
        if not isinstance(outcome, Unknown):
            return has_landed(outcome, item)
        _pause(lease)
    return False


def _pause(lease: LeaseState) -> None:
    lease.clock.wait(threading.Event(), RETRY_S)
