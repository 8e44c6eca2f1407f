"""A member's side of promises: track the promise it gave and what that forbids (P1).

Invariant: a node does not promise while it has a claim or seal, and does not claim or seal while a promise
binds it. Both sides check and record under one lock, so they cannot race.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from dataclasses import replace

from failover_agent.core.lease.promises import (
    ActivePromise,
    MemberSyncState,
    Promise,
    binds,
    give,
    is_fresh_start,
    is_over,
    why_not_promise,
)
from failover_agent.core.model import LeaseItem
from failover_agent.journal import Journal
from failover_agent.ports import Clock


class Promises:
    """The promise that this node has given to the holder, if any.

    Threads: the peer listener gives promises, the loop ends them, and any thread may ask for them.
    `lock` guards changes of the promise. Claims and seals check and begin under it too.
    """

    def __init__(self, me: str, clock: Clock, journal: Journal) -> None:
        self.lock = threading.RLock()  # held for milliseconds, over a check and its update
        self._me = me
        self._clock = clock
        self._journal = journal
        self._began = clock.now()
        self._given: ActivePromise | None = None

    def give_if_possible(self, request: Promise, own_state: Callable[[], MemberSyncState]) -> str:
        """Give the promise if possible. Return "", or the reason for refusing (P1)."""
        with self.lock:
            fresh = is_fresh_start(self._began, self._clock.now(), request.ttl_s, None)
            why = why_not_promise(request, replace(own_state(), fresh=fresh), self._given)
            if why:
                return f"{self._me} refuses to promise: {why}"

            first = self._given is None or self._given.promise.epoch != request.epoch
            self._given = give(request, self._clock.now(), self._given)

        if first:
            self._journal.event(
                "promised", to=request.holder.name, epoch=request.epoch, version=request.version
            )
        return ""

    def end_if_obsolete(self, item: LeaseItem) -> None:
        """End the promise if a consistent read shows that it is obsolete. Otherwise only time ends it."""
        with self.lock:
            if self._given is not None and is_over(self._given, item):
                self._given = None
                self._journal.event("promise-over", epoch=item.epoch)

    def bound(self) -> ActivePromise | None:
        """Return the promise that currently binds this node, if any."""
        given = self._given
        return given if binds(given, self._clock.now()) else None

    def epoch(self) -> int:
        """Return the epoch of the promise that currently binds this node, or 0."""
        given = self.bound()
        return given.promise.epoch if given is not None else 0

    def why_not_act(self, ttl_s: float, item: LeaseItem | None) -> str:
        """Return why this node may neither vote nor seal, or "" if it may."""
        given = self.bound()
        if given is not None:
            left = given.until - self._clock.now()
            return f"{self._me} promised {given.promise.holder.name} not to claim for another {left:.1f} s"
        if is_fresh_start(self._began, self._clock.now(), ttl_s, item):
            return f"the agent on {self._me} started less than one ttl ago"  # it may have promised
        return ""
