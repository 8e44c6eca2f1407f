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
        held_lease, now = lease.valid(), self._clock.now()
        if held_lease is None or not lease.store_is_unavailable():
            return
        t = self._timings
        if now < ask_from(held_lease.valid_until, t.beat_s, t.request_timeout_s):
            return
        names = self._of_whom(lease)
        reports = self._peers.reports()
        if silent := [n for n in names if not isinstance(reports.get(n), PeerReport)]:
            # One unreachable member makes the other promises useless, so do not bind the others.
            self._journal.problem(WHERE, f"no answer from {', '.join(silent)}, so the lease will expire")
            return
        promise = self._question(lease, held_lease.item)
        for name in self._due(names, held_lease.epoch, now):
            self._workers.start(f"promise-{name}", partial(self._ask, lease, name, promise))

    def _question(self, lease: LeaseState, item: LeaseItem) -> Promise:
        ttl_s = min(item.ttl_s, self._timings.ttl_s)
        early = bool(item.early_claimants if item.mode == "async" else item.sync.members)
        return Promise(lease.id.cluster, item.epoch, lease.id.holder, item.sync.version, ttl_s, early)

    def _of_whom(self, lease: LeaseState) -> tuple[str, ...]:
        held_lease, pending = lease.confirmed_and_pending()
        if held_lease is None:
            return ()
        return to_ask(held_lease.item, pending.item if pending else held_lease.item, lease.id.holder.name)

    def _due(self, names: tuple[str, ...], epoch: int, now: float) -> list[str]:
        with self._lock:
            if epoch != self._epoch:
                self._epoch, self._promised = epoch, {}
            due = [
                n
                for n in names
                if n not in self._under_way and now - self._last.get(n, float("-inf")) >= AGAIN_S
            ]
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
        names = self._of_whom(lease)  # recomputed: the set of possible claimants may have grown
        until = extended_until(promised, names)
        if until is not None and lease.extend_by_promises(promise.epoch, until, names):
            self._journal.resolved(WHERE)
