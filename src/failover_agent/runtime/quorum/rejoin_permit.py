"""The holder's permit to rewind or overwrite a data directory, granted to one node at a time (N5).

In the synchronous modes a node leaves the sync set before it gets the permit (S5), and re-enters with its new
incarnation once healthy. The permit exists only in memory, but the node that has it reports it. So a new
holder learns of it from that node, and waits one full permit period for an unreachable node, unless that
was the primary before it.
"""

from __future__ import annotations

import math
import threading

from failover_agent.core.model import LeaseItem, PeerReport, Server, ServerState
from failover_agent.ports import Clock, Peers
from failover_agent.runtime.lease.keeper import LeaseKeeper
from failover_agent.runtime.quorum.sync_set import SyncSetManager

TURN_S = 30.0  # a permit expires unless it is renewed within this time
ASKS_AGAIN_S = 5.0  # a refused node retries within this time


class RejoinPermit:
    """Owns the permit: which node has it, until when, and which nodes are kept out of the sync set for it.

    Request threads call `grant`, a standby leader's own job calls `grant_to_leader`, and the loop calls
    `round`. Each holds `_lock` throughout, which guards every mutable field. None waits for the network.
    """

    def __init__(
        self,
        me: str,
        others: tuple[str, ...],
        keeper: LeaseKeeper,
        sync_set: SyncSetManager,
        peers: Peers,
        clock: Clock,
        request_timeout_s: float,
    ) -> None:
        self._me = me
        self._others = others
        self._keeper = keeper
        self._sync_set = sync_set
        self._peers = peers
        self._clock = clock
        self._request_timeout_s = request_timeout_s
        self._lock = threading.Lock()
        self._granted: tuple[str, float] = ("", 0.0)  # the rejoining node, and when its permit expires
        self._granted_epoch = 0
        self._epoch_of_requests = 0
        self._claimed: LeaseItem | None = None  # the lease as last seen before this node held it
        self._maybe_rejoining_at: dict[str, float] = {}  # its last such report, or the epoch's first request
        self._refused_at: dict[str, float] = {}  # when each node was last refused; never: -inf
        self._left_at: dict[str, float] = {}  # since when each node is kept out of the sync set

    def grant(self, name: str) -> bool:
        """True if node `name` may start or continue its rejoin."""
        now = self._clock.now()
        with self._lock:
            if not self._take(name, now, TURN_S):
                return False
            free = self._has_left_the_sync_set(name, now)
            self._refused_at[name] = -math.inf if free else now
            return free

    def grant_to_leader(self) -> bool:
        """True if this standby leader may rejoin the partner. From then on, its job keeps the others out."""
        with self._lock:
            return self._take(self._me, self._clock.now(), self._request_timeout_s)

    def _take(self, name: str, now: float, for_s: float) -> bool:
        held_lease = self._keeper.held_lease()
        if held_lease is None:
            return False
        if self._epoch_of_requests != held_lease.epoch:
            self._epoch_of_requests = held_lease.epoch
            self._maybe_rejoining_at = dict.fromkeys(self._others, now)
            self._maybe_rejoining_at[self._former_primary(held_lease.epoch)] = -math.inf

        had_it = self._granted[0] == name and name != self._me
        if not had_it and self._is_taken(now):
            return False
        had_it_in_this_epoch = had_it and self._granted_epoch == held_lease.epoch
        if not had_it_in_this_epoch and self._left_by_another_holder(name, now):
            return False

        self._granted = (name, now + for_s)
        self._granted_epoch = held_lease.epoch
        return True

    def _former_primary(self, epoch: int) -> str:
        """Return the primary of the epoch before, which can have no permit but this holder's; or ""."""
        claimed = self._claimed
        if claimed is None or claimed.follows or claimed.epoch != epoch - 1:
            return ""
        return claimed.last_holder

    def _is_taken(self, now: float) -> bool:
        owner, until = self._granted
        return bool(owner) and now < until and not self._has_rejoined(owner, until - TURN_S)

    def _has_left_the_sync_set(self, name: str, now: float) -> bool:
        """Start removing the node from the sync set. True once nothing relies on its data."""
        self._left_at[name] = now
        self._sync_set.begin_removal(name)
        held_lease = self._keeper.held_lease()
        if held_lease is None:
            return False
        return held_lease.item.mode == "async" or self._sync_set.is_clear_of(name)

    def round(self) -> None:
        """Readmit nodes to the sync set once they are healthy and streaming.

        A node that was just refused stays out: between retries it looks healthy, and would never finish
        leaving. That holds both for one that cannot stream and for one that streams after an abandoned
        promotion.
        """
        with self._lock:
            if self._keeper.held_lease() is None:
                self._claimed = self._keeper.last_seen

            for name in self._sync_set.leaving():
                left_at = self._left_at.setdefault(name, self._clock.now())
                asks_again = self._clock.now() < self._refused_at.get(name, -math.inf) + ASKS_AGAIN_S
                if not asks_again and self._has_rejoined(name, left_at) and self._streams(name):
                    self._sync_set.end_removal(name)
                    del self._left_at[name]

    def _has_rejoined(self, owner: str, granted_at: float) -> bool:
        """True if `owner` has reported as a standby with no job since it requested the permit.

        It requests the permit from within its job. So a report without a job that arrives more than one
        request timeout later means that the job has succeeded.
        """
        peer = self._peers.reports().get(owner)
        if not isinstance(peer, PeerReport) or peer.at <= granted_at + self._request_timeout_s:
            return False

        report = peer.report
        is_standby = isinstance(report.server, Server) and report.server.state is ServerState.STANDBY
        return is_standby and not report.doing and not report.rejoins

    def _streams(self, name: str) -> bool:
        peer = self._peers.reports().get(name)
        if not isinstance(peer, PeerReport):
            return False
        server = peer.report.server
        return isinstance(server, Server) and server.streaming and server.upstream == self._me

    def _left_by_another_holder(self, name: str, now: float) -> bool:
        peers = self._peers.reports()
        for other in self._others:
            if other == name:
                continue
            answer = peers.get(other)
            if isinstance(answer, PeerReport):
                if answer.report.rejoins:
                    self._maybe_rejoining_at[other] = now
                    return True
            elif now - self._maybe_rejoining_at[other] < TURN_S:
                return True
        return False
