"""The holder's side of promises: in a DynamoDB outage, ask all possible claimants not to claim (P1 to P3).

Each request has its own thread and its reply moves the deadline, so renewals and members never wait for each
other. A promise is not a renewal: the pending write is still retried. Members that also show that they have
not claimed let a lease that has run out be resumed (P6).
"""

from __future__ import annotations

import threading
from functools import partial

from failover_agent.core.lease.agreement import why_not_agreed, why_not_ask
from failover_agent.core.lease.promises import (
    Promise,
    any_node_may_claim,
    ask_from,
    extended_until,
    promised_until,
    to_ask,
)
from failover_agent.core.model import LeaseItem, PeerReport, Timings, Unknown
from failover_agent.journal import Journal
from failover_agent.ports import Clock, Peers
from failover_agent.runtime.lease.state import ASKING_FOR_PROMISES, Lapsed, LeaseState
from primacy_base.common.threads import Workers

AGAIN_S = 0.2  # between two requests to the same member


class Failsafe:
    """Collects the members' promises, and extends or resumes the lease once all have promised.

    Threads: a thread of its own calls `round`, because a slow renewal blocks the keeper's. Each request runs
    `_ask` on a worker. `_lock` guards the epoch, the promises and the record of requests. No other call is
    made under it.
    """

    def __init__(
        self,
        members: tuple[str, ...],
        peers: Peers,
        workers: Workers,
        clock: Clock,
        timings: Timings,
        journal: Journal,
    ) -> None:
        self._members = members  # the other ones
        self._peers = peers
        self._workers = workers
        self._clock = clock
        self._timings = timings
        self._journal = journal
        self._lock = threading.Lock()
        self._epoch = 0  # the epoch that the promises below belong to
        self._promised: dict[str, float] = {}  # member → until when its promise can be relied on
        self._agreed: dict[str, float] = {}  # the same, if it also had not claimed before
        self._last: dict[str, float] = {}  # when each member was last asked
        self._under_way: set[str] = set()

    def round(self, lease: LeaseState) -> None:
        """Send the requests that are due, without waiting for replies."""
        held_lease = lease.valid()
        lapsed = lease.lapsed
        if held_lease is not None and self._is_needed(lease, held_lease.valid_until):
            self._ask_to_extend(lease, held_lease.item)
        elif lapsed is not None:
            self._ask_to_resume(lease, lapsed)

    def pause_s(self, lease: LeaseState) -> float:
        """Return the time until promises could next be needed."""
        held_lease = lease.valid()
        if held_lease is None or lease.extended_by:
            return self._timings.ask_s

        # A renewal may lower the ttl meanwhile.
        needed_in_s = self._ask_from(held_lease.valid_until) - self._clock.now()
        return min(max(needed_in_s, AGAIN_S), self._timings.beat_s)

    def _is_needed(self, lease: LeaseState, valid_until: float) -> bool:
        """True near the end of an unrenewed lease, and from then on: members' readers depend on requests."""
        is_near_its_end = self._clock.now() >= self._ask_from(valid_until)
        return lease.store_is_unavailable() and (is_near_its_end or bool(lease.extended_by))

    def _ask_from(self, valid_until: float) -> float:
        return ask_from(valid_until, self._timings.beat_s, self._timings.request_timeout_s)

    def _ask_to_extend(self, lease: LeaseState, item: LeaseItem) -> None:
        names = self._possible_claimants(lease)
        reports = self._peers.reports()
        silent = [name for name in names if not isinstance(reports.get(name), PeerReport)]
        if silent:
            # One unreachable member makes the other promises useless, so do not bind the others.
            why = f"no answer from {', '.join(silent)}, so the lease will expire"
            self._journal.holders_problem(ASKING_FOR_PROMISES, why)
            return

        self._send(lease, item, names, passes_item=self._agreed_until(item.epoch, names) is not None)

    def _ask_to_resume(self, lease: LeaseState, lapsed: Lapsed) -> None:
        item = lapsed.held_lease.item
        if any_node_may_claim(item):
            return

        names = self._must_agree(lapsed, lease.id.holder.name)
        reports = self._peers.reports()
        for name in names:
            answer = reports.get(name)
            why = why_not_ask(item, answer.report) if isinstance(answer, PeerReport) else "it does not answer"
            if why:
                problem = f"{name} keeps this node from resuming without DynamoDB: {why}"
                self._journal.holders_problem(ASKING_FOR_PROMISES, problem)
                return

        self._send(lease, item, names, passes_item=False)

    def _must_agree(self, lapsed: Lapsed, me: str) -> tuple[str, ...]:
        """Return the claimants, even removed ones, and all members: an operator may have promoted any."""
        item = lapsed.held_lease.item
        claimants = to_ask(item, lapsed.pending.item if lapsed.pending else item, me)
        return tuple(sorted({*claimants, *self._members}))

    def _send(self, lease: LeaseState, item: LeaseItem, names: tuple[str, ...], passes_item: bool) -> None:
        promise = Promise(
            lease.id.cluster,
            item.epoch,
            lease.id.holder,
            item.sync.version,
            ttl_s=min(item.ttl_s, self._timings.ttl_s),
            early=bool(item.early_claimants if item.mode == "async" else item.sync.members),
            item=item if passes_item else None,
        )
        for name in self._due(names, item.epoch, self._clock.now()):
            self._workers.start(f"promise-{name}", partial(self._ask, lease, name, promise, item))

    def _possible_claimants(self, lease: LeaseState) -> tuple[str, ...]:
        """Return the nodes that may claim under the confirmed item or the pending one (P2)."""
        held_lease, pending = lease.confirmed_and_pending()
        if held_lease is None:
            return ()

        newest_item = pending.item if pending else held_lease.item
        return to_ask(held_lease.item, newest_item, lease.id.holder.name, self._members)

    def _due(self, names: tuple[str, ...], epoch: int, now: float) -> list[str]:
        """Return the members to ask now, and record them as being asked."""
        with self._lock:
            if epoch != self._epoch:
                self._epoch = epoch
                self._promised = {}
                self._agreed = {}

            idle = [name for name in names if name not in self._under_way]
            due = [name for name in idle if now - self._last.get(name, float("-inf")) >= AGAIN_S]
            self._under_way.update(due)
            self._last.update(dict.fromkeys(due, now))
        return due

    def _agreed_until(self, epoch: int, names: tuple[str, ...]) -> float | None:
        """Return until when no node of `names` can have claimed, or None unless that is still ahead."""
        with self._lock:
            until = extended_until(self._agreed, names) if epoch == self._epoch else None
        return until if until is not None and self._clock.now() < until else None

    # In the background

    def _ask(self, lease: LeaseState, name: str, promise: Promise, item: LeaseItem) -> None:
        try:
            until = promised_until(self._clock.now(), promise.ttl_s, self._timings.margin_s)
            answer = self._peers.ask_promise(name, promise)
            if answer != "":
                why = answer.why if isinstance(answer, Unknown) else answer
                self._journal.holders_problem(ASKING_FOR_PROMISES, f"{name}: {why}")
                return

            self._extend(lease, name, promise.epoch, until)
            if self._has_not_claimed(name, item):  # only now: the promise must come first
                self._resume(lease, name, promise.epoch, until)
        finally:
            with self._lock:
                self._under_way.discard(name)

    def _extend(self, lease: LeaseState, name: str, epoch: int, until: float) -> None:
        """Record a promise, and extend a valid lease if it was the last one missing."""
        with self._lock:
            if epoch != self._epoch:
                return
            self._promised[name] = until
            promised = dict(self._promised)

        names = self._possible_claimants(lease)  # again: there may be more by now
        earliest_end = extended_until(promised, names)
        if earliest_end is not None and lease.extend_by_promises(epoch, earliest_end, names):
            self._journal.resolved(ASKING_FOR_PROMISES)

    def _has_not_claimed(self, name: str, item: LeaseItem) -> bool:
        answer = self._peers.ask(name)
        return isinstance(answer, PeerReport) and not why_not_agreed(item, answer.report)

    def _resume(self, lease: LeaseState, name: str, epoch: int, until: float) -> None:
        """Record an agreement, and resume a lease that has run out if it was the last one missing."""
        with self._lock:
            if epoch != self._epoch:
                return
            self._agreed[name] = until

        lapsed = lease.lapsed
        if lapsed is None:
            return

        names = self._must_agree(lapsed, lease.id.holder.name)
        earliest_end = self._agreed_until(epoch, names)
        if earliest_end is not None and lease.resume_by_agreement(epoch, earliest_end, names):
            self._journal.resolved(ASKING_FOR_PROMISES)
