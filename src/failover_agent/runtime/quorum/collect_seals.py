"""Collect the votes and then the seals that a claim needs in the synchronous modes (S1, F1, F2).

Members are asked in parallel and in the background, so a failing one causes no delay. Seals are requested
only after enough votes: a needless seal costs a synchronous standby until the primary writes a new version.

Invariant: replies belong to one item (epoch, version, token) and are discarded when the item changes. Which
node may claim is decided in `core.failover.seals`, not here.
"""

from __future__ import annotations

import math
import threading
from collections.abc import Callable
from functools import partial

from failover_agent.core.failover.seals import CollectedSeals, Seal, Sealed, counted
from failover_agent.core.model import LeaseItem, LeaseSeen, Unknown
from failover_agent.core.replication.quorum import seals_needed
from failover_agent.errors import AgentError
from failover_agent.journal import Journal
from failover_agent.ports import Clock, Peers
from failover_agent.runtime.quorum.seals import Sealer
from primacy_base.common.threads import Workers

MISTAKE = "the request failed with an internal error; see the journal"


class SealCollector:
    """Owns the votes and seals that the members have given for one lease item.

    The loop calls `gather` and `gathered`, and each request to a member runs on a worker of its own. `_lock`
    guards all the fields that `_forget` sets, and is never held while a peer is asked, or this node seals.
    """

    def __init__(
        self,
        me: str,
        peers: Peers,
        sealer: Sealer,
        clock: Clock,
        workers: Workers,
        journal: Journal,
        came: Callable[[], None],
    ) -> None:
        self._me = me
        self._peers = peers
        self._sealer = sealer
        self._clock = clock
        self._workers = workers
        self._journal = journal
        self._came = came  # called when a reply may allow the next step
        self._lock = threading.Lock()
        self._forget(None)

    def _forget(self, item: LeaseItem | None) -> None:
        self._item = item  # the item that the replies below belong to
        self._asking: set[str] = set()  # no answer yet
        self._voted_yes: set[str] = set()  # in this attempt
        self._seals: dict[str, Sealed] = {}
        self._why_not: dict[str, str] = {}
        self._enough_since = math.inf

    # Called by the loop

    def gathered(self, lease: object) -> CollectedSeals:
        """Return the replies for the current item. A failed read of the lease discards nothing."""
        with self._lock:
            has_changed = isinstance(lease, LeaseSeen) and not self._is_for(lease.item)
            if lease is None or has_changed:
                self._forget(None)
            return CollectedSeals(
                tuple(self._seals.values()), self._enough_since, tuple(sorted(self._why_not.items()))
            )

    def _is_for(self, item: LeaseItem) -> bool:
        own_item = self._item
        return own_item is not None and _which(own_item) == _which(item)

    def gather(self, seen: LeaseSeen, members: tuple[str, ...]) -> None:
        """Ask the members that have not sealed yet, without waiting for their replies."""
        item = seen.item
        request = Seal(item.cluster, item.epoch, item.sync.version, "", against=item.last_holder)
        with self._lock:
            if not self._is_for(item):
                self._forget(item)
                self._journal.event(
                    "campaign", epoch=request.epoch, version=request.version, against=request.against
                )

            self._voted_yes.clear()
            if why := self._sealer.vote(request):
                self._why_not[self._me] = why
                return  # a node that would not seal does not ask others to

            names = [n for n in members if n not in self._asking and n not in self._seals]
            self._asking.update(names)

        for name in names:
            self._workers.start(f"vote-{name}", partial(self._vote, name, item, request))

    # In the background

    def _vote(self, name: str, item: LeaseItem, request: Seal) -> None:
        why: str | Unknown = Unknown(MISTAKE)
        try:
            why = self._sealer.vote(request) if name == self._me else self._peers.ask_vote(name, request)
        finally:
            self._count_vote(name, item, request, why)

    def _count_vote(self, name: str, item: LeaseItem, request: Seal, why: str | Unknown) -> None:
        with self._lock:
            if not self._is_for(item):
                return

            self._asking.discard(name)
            if why != "":
                self._why_not[name] = why.why if isinstance(why, Unknown) else why
                return

            self._why_not.pop(name, None)
            self._voted_yes.add(name)
            if len({*self._voted_yes, *self._seals}) < seals_needed(item.sync):
                return

            sealing = self._voted_yes - self._asking - set(self._seals)
            self._asking |= sealing

        for other in sorted(sealing):
            self._workers.start(f"seal-{other}", partial(self._seal, other, item, request))

    def _seal(self, name: str, item: LeaseItem, request: Seal) -> None:
        answer: Sealed | Unknown = Unknown(MISTAKE)
        try:
            answer = self._own_seal(request) if name == self._me else self._peers.ask_seal(name, request)
        finally:
            self._keep_seal(name, item, answer)

    def _keep_seal(self, name: str, item: LeaseItem, answer: Sealed | Unknown) -> None:
        with self._lock:
            if not self._is_for(item):
                return

            self._asking.discard(name)
            if isinstance(answer, Unknown):
                self._why_not[name] = answer.why
                return

            self._why_not.pop(name, None)
            self._seals[name] = answer
            self._record_when_enough(item)
        self._came()

    def _own_seal(self, request: Seal) -> Sealed | Unknown:
        try:
            return self._sealer.seal(request)
        except AgentError as error:
            return Unknown(str(error.args[0]), error)

    def _record_when_enough(self, item: LeaseItem) -> None:
        seals = counted(item, self._seals.values())
        if len(seals) < seals_needed(item.sync) or self._enough_since < math.inf:
            return
        self._enough_since = self._clock.now()
        self._journal.event(
            "seals-gathered", epoch=item.epoch, version=item.sync.version, members=",".join(sorted(seals))
        )


def _which(item: LeaseItem) -> tuple[int, int, str]:
    return (item.epoch, item.sync.version, item.token)
