"""Claim and renew the lease, and keep the gate's deadline in step with it.

The keeper has its own thread, so the decision loop cannot delay a renewal. The invariant is in `state.py`.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from dataclasses import replace

from failover_agent.core.failover.seals import counts_as_ack
from failover_agent.core.lease import lease_writes as writes
from failover_agent.core.lease.heartbeats import Heartbeat, HeartbeatAnswer, heartbeats_flow
from failover_agent.core.lease.promises import MemberSyncState, Promise
from failover_agent.core.model import (
    Absent,
    LeaseItem,
    LeaseSeen,
    Mode,
    NodeReport,
    Server,
    ServerState,
    Stack,
    SyncSet,
    Timings,
    Version,
    WriteOutcome,
)
from failover_agent.core.monitoring.health import Renewals
from failover_agent.core.snapshot import HeldLease
from failover_agent.errors import AgentError
from failover_agent.journal import Journal
from failover_agent.ports import Clock, Gate, LeaseStore, StateFiles
from failover_agent.runtime.lease import changes, release, restart, resume
from failover_agent.runtime.lease.clients import ClientTurns
from failover_agent.runtime.lease.failsafe import Failsafe
from failover_agent.runtime.lease.gate import Gatekeeper
from failover_agent.runtime.lease.promises import Promises
from failover_agent.runtime.lease.saved import Identity, Pending, SavedLease
from failover_agent.runtime.lease.state import RETRY_S, Change, LeaseState, SyncSetChange


class LeaseKeeper:
    def __init__(
        self,
        identity: Identity,
        timings: Timings,
        *,
        store: LeaseStore,
        gate: Gate,
        clock: Clock,
        state_files: StateFiles,
        fresh_token: Callable[[], str],
        journal: Journal,
        changed: Callable[[], None],
        kill: Callable[[], None],
        first_mode: Mode = "async",
        failsafe: Failsafe | None = None,
    ) -> None:
        self._kill = kill  # kills every PostgreSQL process
        self._first_mode: Mode = first_mode  # used if this node bootstraps the cluster
        self._failsafe = failsafe
        self.promises = Promises(identity.holder.name, clock, journal)  # given by this node
        self._gate = Gatekeeper(gate, journal, self._kill_if_writable)
        self._lease = LeaseState(
            identity,
            timings,
            store=store,
            gate=self._gate,
            clock=clock,
            state_file=SavedLease(state_files, identity),
            fresh_token=fresh_token,
            journal=journal,
            changed=changed,
        )
        self.clients = ClientTurns(self._lease)
        self._gate.admits = self.clients.are_admitted
        self.update_gate_deadline = self._lease.update_gate_deadline
        self.permitted_until = self._lease.permitted_until
        self._timings = timings
        self._clock = clock
        self._last_round = clock.now()
        self.waker = threading.Event()  # set to run the next round early
        self.last_seen: LeaseItem | None = None  # by the loop, whoever holds it

    # Queries from the loop

    def held_lease(self) -> HeldLease | None:
        """The lease while it is valid, else None."""
        return self._lease.valid()

    def latest(self) -> LeaseItem | None:
        """The lease as this node holds it, or else as last seen. Never a basis for the gate."""
        held_lease = self.held_lease()
        return held_lease.item if held_lease else self.last_seen

    def holds(self, epoch: int) -> bool:
        held_lease = self.held_lease()
        return held_lease is not None and held_lease.epoch == epoch

    def extended_by(self) -> tuple[str, ...]:
        """Return the members whose promises keep the gate open while DynamoDB is unavailable."""
        return self._lease.extended_by if self.held_lease() is not None else ()

    def claiming(self) -> bool:
        return self._lease.held_lease is None and self._lease.pending is not None

    def serving_epoch(self) -> int:
        return self._gate.serving_epoch

    @property
    def gate(self) -> Gatekeeper:
        return self._gate

    def set_server_state(self, server: Server) -> None:
        """Set the PostgreSQL state that the next renewal publishes."""
        self._lease.server_state = server

    def set_successors(self, names: frozenset[str]) -> None:
        """Set the standbys that the next renewal may list as early claimants (F7)."""
        self._lease.successors = names

    def unanswered(self) -> bool:
        return self._lease.unanswered()

    def renewals(self) -> Renewals:
        """Return statistics on how close renewals came to the lease's expiry."""
        return self._lease.renewals

    # The round

    def round(self) -> None:
        """Renew if due, retry a pending write, and drop the lease once its deadline has passed."""
        lease = self._lease
        with lease.writing:
            now = self._clock.now()
            slept = now - self._last_round
            if lease.held_lease is not None or lease.pending is not None:
                self._ask_for_promises()  # also first: the renewal can take as long as two requests
                self._renew_if_due(now, slept)
                self._ask_for_promises()
            self._last_round = self._clock.now()

    def pause_s(self) -> float:
        """Return the time until the next round is due."""
        lease, now = self._lease, self._clock.now()
        if lease.held_lease is None and lease.pending is None:
            return self._timings.beat_s
        due = lease.retry_at if lease.pending is not None else lease.next_renewal
        return max(0.0, min(due, lease.deadline()) - now)

    def _renew_if_due(self, now: float, slept: float) -> None:
        lease, held_lease = self._lease, self._lease.held_lease
        if slept > max(self._timings.ttl_s, held_lease.item.ttl_s if held_lease else 0.0):
            lease.drop(f"slept {slept:.1f} s, longer than the lease")  # N7
        elif now >= lease.deadline():
            lease.drop("could not be renewed in time")
        elif lease.gate_is_behind():
            lease.drop("the gate could not be renewed in time")  # G5
        elif lease.pending is not None:
            if now >= lease.retry_at:
                lease.send()
        elif now < lease.next_renewal:
            lease.update_gate_deadline()
        elif restart.is_under_way(lease):
            lease.next_renewal = self._clock.now() + RETRY_S
        else:
            lease.prepare_renewal(self._clock.now())
            lease.send()

    def _ask_for_promises(self) -> None:
        if self._failsafe is not None:
            self._failsafe.round(self._lease)

    def renew_now(self) -> None:
        """Renew immediately, to publish a new identity or just before the agent exits."""
        lease = self._lease
        with lease.writing:
            now = self._clock.now()
            if lease.held_lease is None or now >= lease.deadline():
                return
            if lease.pending is None:
                lease.prepare_renewal(now)
            lease.send()

    def leave(self, for_good: bool) -> None:
        """Renew and save the lease before a planned exit; unless it is `for_good`, extend it (L8)."""
        if for_good or not restart.extend(self._lease):
            self.renew_now()
        self._lease.save()

    def record_ack(self, report: NodeReport, sent_at: float) -> None:
        """Record that a member received this node's message, sent at `sent_at`, as lease holder (F6)."""
        self._lease.record_ack(report, sent_at)

    def set_permission_source(self, permission: Callable[[LeaseItem], float]) -> None:
        self._lease.permission = permission

    def on_renewal(self, callback: Callable[[], None]) -> None:
        self._lease.renewed = callback

    def heartbeat(self) -> Heartbeat | None:
        """Return the heartbeat to send to the members, or None if this node does not hold the lease."""
        held_lease = self.held_lease()
        return Heartbeat(held_lease.epoch, held_lease.item.token) if held_lease is not None else None

    def heartbeats_are_answered(self, by: Iterable[str]) -> bool:
        return heartbeats_flow(self._timings, by, self._lease.heartbeats_answered, self._clock.now())

    def heartbeat_sent_at(self, name: str) -> float:
        return self._lease.heartbeats_answered.get(name, float("-inf"))

    def record_heartbeat_answer(self, answer: HeartbeatAnswer, epoch: int, sent_at: float) -> None:
        lease = self._lease
        lease.heartbeats_answered[answer.name] = max(
            sent_at, lease.heartbeats_answered.get(answer.name, sent_at)
        )
        if counts_as_ack(answer, epoch):
            lease.record_ack(answer, sent_at)

    def uncontested_lease(self) -> HeldLease | None:
        """Return the lease if no other node can have claimed it, even by the fast path (F6); else None.

        Check this before any external write that cannot be made conditional on the lease.
        """
        with self._gate.lock:  # first: waiting for it may take longer than the lease
            held_lease = self.held_lease()
            return held_lease if self._clock.now() < self._lease.unchallenged_until() else None

    def has_pending_write(self) -> bool:
        """True if the outcome of a write is unknown. The sync set must not change meanwhile (S4)."""
        return self._lease.pending is not None

    def lease_and_pending(self) -> tuple[HeldLease | None, bool]:
        """Return the valid lease and whether a write is pending, atomically (S4).

        If the write completed between two separate reads, PostgreSQL could be set to a stale sync set.
        """
        with self._gate.lock:
            return self.held_lease(), self.has_pending_write()

    def sync_sets_in_force(self) -> tuple[SyncSet, ...]:
        """Return the lease's sync set, and that of a pending write, which may already be applied."""
        held_lease, pending = self._lease.confirmed_and_pending()
        items = [held_lease.item] if held_lease is not None else []
        items += [pending.item] if pending is not None else []
        return tuple(item.sync for item in items)

    def write_sync(self, epoch: int, promise: SyncSetChange) -> bool:
        return changes.write_sync(self._lease, epoch, promise)

    def may_be_paused(self) -> bool:
        """True if the lease or a pending write, read atomically, says paused: either forbids a handover."""
        return any(state is not None and state.item.paused for state in self._lease.confirmed_and_pending())

    def write_pause(self, epoch: int, since: str) -> bool:
        return changes.write_pause(self._lease, epoch, since)

    def write_stack(self, epoch: int, stack: Stack) -> bool:
        return changes.write_stack(self._lease, epoch, stack)

    def reserve_timeline(self, epoch: int, number: int) -> bool:
        return changes.reserve_timeline(self._lease, epoch, number)

    def write_change(self, epoch: int, change: Change) -> bool:
        return changes.write_change(self._lease, epoch, change)

    def write_without_holder(self, old: LeaseItem, new: LeaseItem) -> WriteOutcome:
        return changes.write_without_holder(self._lease, self.promises, old, new)

    # Claiming, releasing, and state that passes to the next run

    def claim(self, seen: LeaseSeen | None, change: Change | None = None) -> None:
        """Claim the lease if it is unchanged since `seen`. An unanswered claim is retried by `round`."""
        lease = self._lease
        with lease.writing:
            if lease.held_lease is not None or lease.pending is not None:
                return
            old = seen.item if seen else None
            item = writes.claim(
                lease.id.cluster,
                old,
                lease.id.holder,
                lease.fresh_token(),
                self._timings.ttl_s,
                lease.server_state,
                lease.id.agent,
                self._first_mode,
                suspect_after_s=self._timings.suspect_after_s,
                fences=lease.id.fences,
                clients=lease.id.begins_with_clients,
            )
            item = change(item) if change else item
            condition = Absent() if old is None else Version(old.epoch, old.token)
            with self.promises.lock:
                if self.promises.bound():
                    return  # P1: even if the decision to claim came just before the promise
                lease.claims = True
                lease.pending = Pending(item, condition, first_sent=self._clock.now())
            lease.send()
        self.waker.set()

    def mark_fenced(self, epoch: int, instance_id: str) -> None:
        """Drop this instance from the list of unfenced nodes in the next renewals of `epoch`."""
        self._lease.fenced.add((epoch, instance_id))

    def release(self, offered_to: str, *, data_lost: bool = False, change: Change | None = None) -> bool:
        """Close the gate and release the lease. False if DynamoDB did not confirm it in time."""
        return release.release(self._lease, offered_to, data_lost=data_lost, change=change)

    def resolve_write_and_check_barred(self, successor: str) -> bool:
        return release.resolve_write_and_check_barred(self._lease, successor)

    def drop(self, why: str) -> None:
        """Close the gate, then forget the lease."""
        self._lease.drop(why)

    def adopt(self) -> bool:
        """Resume the lease of the agent's previous run, if there is one."""
        return resume.adopt(self._lease)

    def promise(
        self, request: Promise, seen: Callable[[], tuple[tuple[int, int], int, LeaseItem | None]]
    ) -> str:
        """Promise the holder not to claim. Return "", or the reason for refusing (P1).

        `seen` returns this node's sealed version, the highest epoch it has seen, and the lease as last read.
        """
        lease = self._lease

        def own_state() -> MemberSyncState:
            holds, claiming = (
                lease.held_lease is not None,
                lease.held_lease is None and lease.pending is not None,
            )
            return MemberSyncState(lease.id.cluster, holds, claiming, *seen())

        return self.promises.give_if_possible(request, own_state)

    def record_primary_role(self) -> None:
        """Record that this node was primary in this epoch, which allows a restart in place.

        The sessions of any earlier role are ended first, so the next run does not have to end them (G7).
        """
        lease = self._lease
        if lease.held_lease is None or lease.held_lease.was_primary:
            return
        with lease.writing, self._gate.lock:
            if lease.held_lease is not None:
                self._gate.clear(lease.held_lease.epoch)
                lease.held_lease = replace(lease.held_lease, was_primary=True)
                lease.state_file.save(lease.held_lease, lease.pending)

    # The gate

    def _kill_if_writable(self) -> None:
        """Kill PostgreSQL if it can write. A standby is spared: it cannot be promoted without a gate."""
        if self._lease.server_state.state not in (ServerState.PRIMARY, ServerState.STARTING):
            return
        try:
            self._kill()
        except AgentError as error:
            self._lease.journal.problem("killing PostgreSQL after the gate failed", error)

    def serve(self, epoch: int) -> None:
        """Open the gate for `epoch` and keep it open with every renewal. Raises GateFailed."""
        with self._gate.lock:
            held_lease = self.uncontested_lease()
            if held_lease is not None and held_lease.epoch == epoch:
                self._gate.serve(epoch, self._lease.unchallenged_until())

    def routing_epoch(self) -> int:
        """Return the epoch in which this node routes the endpoints, as a primary with the clients; or 0."""
        return self._gate.epoch_as_primary() if self.clients.are_ours() else 0

    def leading_epoch(self) -> int:
        """Return the epoch in which this node is the standby leader, or 0."""
        return (
            held_lease.epoch
            if (held_lease := self._lease.held_lease) and held_lease.item.follows and self.held_lease()
            else 0
        )

    def prepare_role_change(self, epoch: int) -> None:
        """Close the gate and end all sessions before a role change (G6, G7). Raises GateFailed."""
        self._gate.clear(epoch)

    def shut_and_disconnect(self) -> None:
        """Close the gate and reset the client connections."""
        self._gate.shut_and_disconnect()

    def shut(self) -> None:
        """Close the gate immediately, regardless of any write in progress."""
        self._gate.shut()

    def check_gate(self) -> None:
        """Restore the gate if it was changed externally, and reopen it if this node is serving."""
        if not self._gate.intact():
            self.repair_gate()

    def repair_gate(self) -> None:
        """Handle an external change to the gate's nftables table (G5)."""
        self.clients.stopped = None  # clients may have got in, so they can no longer be given up (T1)
        self._gate.restore()
        self._lease.update_gate_deadline()
