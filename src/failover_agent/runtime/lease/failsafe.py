"""The holder's side of promises: in a DynamoDB outage, ask all possible claimants not to claim (P1 to P3).

Each request has its own thread and its reply moves the deadline, so renewals and members never wait for each
other. A promise is not a renewal: the pending write is still retried.
"""

from __future__ import annotations

import threading
from functools import partial

from failover_agent.core.lease.promises import Promise, ask_from, extended_until, promised_until, to_ask
from failover_agent.core.model import LeaseItem, PeerReport, Timings, Unknown
from failover_agent.journal import Journal
from failover_agent.ports import Clock, Peers
from failover_agent.runtime.lease.state import LeaseState
from primacy.common.threads import Workers

AGAIN_S = 0.2  # between two requests to the same member
WHERE = "asking for promises"


class Failsafe:
    """Collects the members' promises, and extends the lease once all have promised.

    Threads: the keeper's thread calls `round`, and each request runs `_ask` on a worker of its own.
    `_lock` guards the epoch, the promises and the record of requests. No other call is made under it.
    """

    def __init__(
        self, peers: Peers, workers: Workers, clock: Clock, timings: Timings, journal: Journal
    ) -> None:
        self._peers = peers
        self._workers = workers
        self._clock = clock
        self._timings = timings
        self._journal = journal
        self._lock = threading.Lock()
        self._epoch = 0  # the epoch that the promises below belong to
        self._promised: dict[str, float] = {}  # member → until when its promise can be relied on
        self._last: dict[str, float] = {}  # when each member was last asked
        self._under_way: set[str] = set()

    def round(self, lease: LeaseState) -> None:
        """Send the requests that are due, without waiting for replies. Runs on the keeper's thread."""
        held_lease = lease.valid()
        now = self._clock.now()
        if held_lease is None or not lease.store_is_unavailable():
            return
        timings = self._timings
        if now < ask_from(held_lease.valid_until, timings.beat_s, timings.request_timeout_s):
            return

        names = self._possible_claimants(lease)
        reports = self._peers.reports()
        silent = [name for name in names if not isinstance(reports.get(name), PeerReport)]
        if silent:
            # One unreachable member makes the other promises useless, so do not bind the others.
            self._journal.problem(WHERE, f"no answer from {', '.join(silent)}, so the lease will expire")
            return

        promise = self._request(lease, held_lease.item)
        for name in self._due(names, held_lease.epoch, now):
            self._workers.start(f"promise-{name}", partial(self._ask, lease, name, promise))

    def _request(self, lease: LeaseState, item: LeaseItem) -> Promise:
        ttl_s = min(item.ttl_s, self._timings.ttl_s)
        early = bool(item.early_claimants if item.mode == "async" else item.sync.members)
        return Promise(lease.id.cluster, item.epoch, lease.id.holder, item.sync.version, ttl_s, early)

    def _possible_claimants(self, lease: LeaseState) -> tuple[str, ...]:
        """Return the nodes that may claim under the confirmed item or the pending one (P2)."""
        held_lease, pending = lease.confirmed_and_pending()
        if held_lease is None:
            return ()

        newest_item = pending.item if pending else held_lease.item
        return to_ask(held_lease.item, newest_item, lease.id.holder.name)

    def _due(self, names: tuple[str, ...], epoch: int, now: float) -> list[str]:
        """Return the members to ask now, and record them as being asked."""
        with self._lock:
            if epoch != self._epoch:
                self._epoch = epoch
                self._promised = {}

            idle = [name for name in names if name not in self._under_way]
            due = [name for name in idle if now - self._last.get(name, float("-inf")) >= AGAIN_S]
            self._under_way.update(due)
            self._last.update(dict.fromkeys(due, now))
        return due

    def _ask(self, lease: LeaseState, name: str, promise: Promise) -> None:
        sent = self._clock.now()
        answer: str | Unknown = Unknown("not asked")
        try:
            answer = self._peers.ask_promise(name, promise)
        finally:
            with self._lock:
                self._under_way.discard(name)

        if answer != "":
            why = answer.why if isinstance(answer, Unknown) else answer
            self._journal.problem(WHERE, f"{name}: {why}")
            return

        with self._lock:
            if promise.epoch != self._epoch:
                return
            self._promised[name] = promised_until(sent, promise.ttl_s, self._timings.margin_s)
            promised = dict(self._promised)

        names = self._possible_claimants(lease)  # again: there may be more by now
        until = extended_until(promised, names)
        if until is None:
            return
        is_extended = lease.extend_by_promises(promise.epoch, until, names)
        if is_extended:
            self._journal.resolved(WHERE)
