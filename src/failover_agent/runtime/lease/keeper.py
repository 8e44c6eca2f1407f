"""Keeps the lease: claims it, renews it in rounds of its own, and lets the gate follow.

The keeper's round runs on a thread of its own, so that nothing the decision loop does can
delay a renewal. What it holds, and the invariant, are the lease's (`lease_desk`).
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from dataclasses import replace

from failover_agent.core.failover.seals import counts_as_heard
from failover_agent.core.lease import lease_writes as writes
from failover_agent.core.lease.heartbeats import Heartbeat, HeartbeatAnswer, heartbeats_flow
from failover_agent.core.lease.promises import MemberStanding, Promise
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
from failover_agent.ports import Clock, Gate, LeaseStore, StateFiles
from failover_agent.runtime.journal import Journal
from failover_agent.runtime.lease import changes, release, resume
from failover_agent.runtime.lease.failsafe import Failsafe
from failover_agent.runtime.lease.gate import Gatekeeper
from failover_agent.runtime.lease.promises import Promises
from failover_agent.runtime.lease.saved import Identity, LeaseMemory, Pending
from failover_agent.runtime.lease.state import LeaseState, SyncSetChange


class Keeper:
    def __init__(
        self,
        identity: Identity,
        timings: Timings,
        *,
        store: LeaseStore,
        gate: Gate,
        clock: Clock,
        notes: StateFiles,
        fresh_token: Callable[[], str],
        journal: Journal,
        changed: Callable[[], None],
        kill: Callable[[], None],
        first_mode: Mode = "async",
        failsafe: Failsafe | None = None,
    ) -> None:
        self._kill = kill  # every process of PostgreSQL
        self._first_mode: Mode = first_mode  # of a cluster that this node begins
        self._failsafe = failsafe
        self.promises = Promises(identity.holder.name, clock, journal)  # that this node gave
        self._gate = Gatekeeper(gate, journal, self._end_who_may_write)
        self._lease = LeaseState(
            identity,
            timings,
            store=store,
            gate=self._gate,
            clock=clock,
            memory=LeaseMemory(notes, identity),
            fresh_token=fresh_token,
            journal=journal,
            changed=changed,
        )
        self._timings = timings
        self._clock = clock
        self._last_round = clock.now()
        self.waker = threading.Event()  # set when the next round is due earlier than it was

    # What the loop asks

    def mine(self) -> HeldLease | None:
        """The lease while it is valid, else None."""
        return self._lease.valid()

    def holds(self, epoch: int) -> bool:
        mine = self.mine()
        return mine is not None and mine.epoch == epoch

    def carried_by(self) -> tuple[str, ...]:
        """Whose promises carry this node's lease while the store is away."""
        return self._lease.carried_by if self.mine() is not None else ()

    def claiming(self) -> bool:
        return self._lease.mine is None and self._lease.pending is not None

    def serving_epoch(self) -> int:
        return self._gate.serving_epoch

    @property
    def gate(self) -> Gatekeeper:
        return self._gate

    def know(self, server: Server) -> None:
        """What the next renewal says about this node's PostgreSQL."""
        self._lease.facts = server

    def unanswered(self) -> bool:
        return self._lease.unanswered()

    def renewals(self) -> Renewals:
        """How close the renewals came to the end of the lease."""
        return self._lease.renewals

    # The round

    def round(self) -> None:
        """Renew when it is due, settle what is pending, and give up when time is over."""
        lease = self._lease
        with lease.writing:
            now = self._clock.now()
            slept = now - self._last_round
            if lease.mine is not None or lease.pending is not None:
                self._ask_for_promises()  # before as well: what follows may take as long as two requests
                self._renew_if_due(now, slept)
                self._ask_for_promises()
            self._last_round = self._clock.now()

    def pause_s(self) -> float:
        """How long until the next round is due."""
        lease, now = self._lease, self._clock.now()
        if lease.mine is None and lease.pending is None:
            return self._timings.beat_s
        due = lease.retry_at if lease.pending is not None else lease.next_renewal
        return max(0.0, min(due, lease.deadline()) - now)

    def _renew_if_due(self, now: float, slept: float) -> None:
        lease = self._lease
        if slept > self._timings.ttl_s:
            lease.drop(f"slept {slept:.1f} s, longer than the lease")  # N7
        elif now >= lease.deadline():
            lease.drop("could not be renewed in time")
        elif lease.gate_is_behind():
            lease.drop("the gate could not be renewed in time")  # G5
        elif lease.pending is not None:
            if now >= lease.retry_at:
                lease.send()
        elif now >= lease.next_renewal:
            lease.prepare_renewal(now)
            lease.send()
        else:
            lease.follow_with_gate()

    def _ask_for_promises(self) -> None:
        if self._failsafe is not None:
            self._failsafe.round(self._lease)

    def renew_now(self) -> None:
        """Renew without waiting for the beat (a new identity to publish, or a last word before leaving)."""
        lease = self._lease
        with lease.writing:
            now = self._clock.now()
            if lease.mine is None or now >= lease.deadline():
                return
            if lease.pending is None:
                lease.prepare_renewal(now)
            lease.send()

    def leave(self, for_good: bool) -> None:
        """The last word of this life before it ends on purpose: the next one finds as much as there can be.

        The lease is renewed, and where members may claim before it ends they promise not to, unless this life
        ends `for_good`: then nobody would come back to what they wait for. Takes three request timeouts at
        most: own way, peers, promises.
        """
        self.renew_now()
        self._lease.remember()
        if self._failsafe is not None and not for_good:
            self._failsafe.bridge(self._lease)

    def heard_by(self, report: NodeReport, sent_at: float) -> None:
        """Who reports heard from us, in something sent at `sent_at`, that we hold the lease (F6)."""
        self._lease.heard_by(report, sent_at)

    def on_renewal(self, tell: Callable[[], None]) -> None:
        self._lease.renewed = tell

    def heartbeat(self) -> Heartbeat | None:
        """What members are told several times a second; None: there is nothing to say."""
        mine = self.mine()
        return Heartbeat(mine.epoch, mine.item.token) if mine is not None else None

    def heartbeats_are_answered(self, by: Iterable[str]) -> bool:
        return heartbeats_flow(self._timings, by, self._lease.heartbeats_answered, self._clock.now())

    def heartbeat_sent_at(self, name: str) -> float:
        return self._lease.heartbeats_answered.get(name, float("-inf"))

    def heartbeat_answered(self, answer: HeartbeatAnswer, epoch: int, sent_at: float) -> None:
        lease = self._lease
        lease.heartbeats_answered[answer.name] = max(
            sent_at, lease.heartbeats_answered.get(answer.name, sent_at)
        )
        if counts_as_heard(answer, epoch):
            lease.heard_by(answer, sent_at)

    def alone(self) -> HeldLease | None:
        """The lease while nobody can have claimed it, by the fast path either (F6); else None.

        What is written elsewhere in its name, and cannot be refused there, asks for this one.
        """
        with self._gate.lock:  # first: waiting for it may take longer than the lease
            mine = self.mine()
            return mine if self._clock.now() < self._lease.unchallenged_until() else None

    def unsettled(self) -> bool:
        """Whether a write was sent whose fate is not known; nothing about (S, k) moves meanwhile (S4)."""
        return self._lease.pending is not None

    def known(self) -> tuple[HeldLease | None, bool]:
        """The lease while it is valid, and whether a write of it is unsettled: of one moment (S4).

        → looked at one after the other: between the two the write landed. None was unsettled then, the item
        was the old one, and PostgreSQL was told to wait for what the new one does not count on.
        """
        with self._gate.lock:
            return self.mine(), self.unsettled()

    def sync_sets_in_force(self) -> tuple[SyncSet, ...]:
        """What the lease says of acknowledged commits, and what it may say if an unsettled write landed."""
        mine, pending = self._lease.held()
        items = [mine.item] if mine is not None else []
        items += [pending.item] if pending is not None else []
        return tuple(item.sync for item in items)

    def write_sync(self, epoch: int, promise: SyncSetChange) -> bool:
        return changes.write_sync(self._lease, epoch, promise)

    def may_be_paused(self) -> bool:
        """Whether the lease says so, or a write of it whose fate is not known: from its sending on nothing is
        handed over. Both of one moment: the write may land while the loop looks.
        """
        return any(known is not None and known.item.paused for known in self._lease.held())

    def write_pause(self, epoch: int, since: str) -> bool:
        return changes.write_pause(self._lease, epoch, since)

    def write_stack(self, epoch: int, stack: Stack) -> bool:
        return changes.write_stack(self._lease, epoch, stack)

    def reserve_timeline(self, epoch: int, number: int) -> bool:
        return changes.reserve_timeline(self._lease, epoch, number)

    def write_for_nobody(self, old: LeaseItem, new: LeaseItem) -> WriteOutcome:
        return changes.for_nobody(self._lease, self.promises, old, new)

    # Claim, release, and what one life leaves to the next

    def claim(self, seen: LeaseSeen | None) -> None:
        """Take the lease if it still stands as `seen`. An ambiguous claim stays pending for the rounds."""
        lease = self._lease
        with lease.writing:
            if lease.mine is not None or lease.pending is not None:
                return
            old = seen.item if seen else None
            item = writes.claim(
                lease.id.cluster,
                old,
                lease.id.holder,
                lease.fresh_token(),
                self._timings.ttl_s,
                lease.facts,
                lease.id.agent,
                self._first_mode,
                suspect_after_s=self._timings.suspect_after_s,
                fences=lease.id.fences,
            )
            condition = Absent() if old is None else Version(old.epoch, old.token)
            with self.promises.lock:
                if self.promises.bound():
                    return  # P1: also where the decision was taken a moment before the promise
                lease.claims = True
                lease.pending = Pending(item, condition, first_sent=self._clock.now())
            lease.send()
        self.waker.set()

    def fenced(self, epoch: int, instance_id: str) -> None:
        """Renewals of `epoch` name this instance no more among those to be fenced."""
        self._lease.fenced.add((epoch, instance_id))

    def release(self, offered_to: str, *, data_lost: bool = False) -> bool:
        """Shut the gate and give the lease away; False when the store did not confirm it in time."""
        return release.release(self._lease, offered_to, data_lost=data_lost)

    def bars(self, successor: str) -> bool:
        return release.bars(self._lease, successor)

    def drop(self, why: str) -> None:
        """Shut the gate, then forget the lease."""
        self._lease.drop(why)

    def adopt(self) -> bool:
        """Go on with the lease of this agent's earlier life, if there is one."""
        return resume.adopt(self._lease)

    def promise(
        self, asked: Promise, seen: Callable[[], tuple[tuple[int, int], int, LeaseItem | None]]
    ) -> str:
        """Why this node does not promise the holder that asks; empty when it has promised (P1).

        `seen` tells what this node is sealed for, the highest epoch it has seen, and the lease as last read.
        """
        lease = self._lease

        def standing() -> MemberStanding:
            holds, claiming = lease.mine is not None, lease.mine is None and lease.pending is not None
            return MemberStanding(lease.id.cluster, holds, claiming, *seen())

        return self.promises.ask(asked, standing)

    def was_primary(self) -> None:
        """Note that this node was seen as primary in this epoch: it may restart in place.

        Noted only after the sessions of any earlier role were ended: a next life need not (G7).
        """
        lease = self._lease
        if lease.mine is None or lease.mine.was_primary:
            return
        with lease.writing, self._gate.lock:
            if lease.mine is not None:
                self._gate.clear(lease.mine.epoch)
                lease.mine = replace(lease.mine, was_primary=True)
                lease.memory.save(lease.mine, lease.pending)

    # The gate

    def _end_who_may_write(self) -> None:
        """A standby behind a lost gate only serves readers; it is needed, and is not promoted like this."""
        if self._lease.facts.state not in (ServerState.PRIMARY, ServerState.STARTING):
            return
        try:
            self._kill()
        except AgentError as error:
            self._lease.journal.problem("killing PostgreSQL behind a lost gate", error)

    def serve(self, epoch: int) -> None:
        """Open the gate for `epoch` and keep it open with every renewal. Raises GateFailed."""
        with self._gate.lock:
            mine = self.alone()
            if mine is not None and mine.epoch == epoch:
                self._gate.serve(epoch, self._lease.unchallenged_until())

    def prepare(self, epoch: int) -> None:
        """Before PostgreSQL changes its role: gate shut, no session left (G6, G7). Raises GateFailed."""
        self._gate.clear(epoch)

    def dismiss(self) -> None:
        """Shut the gate, and tell its clients by a reset."""
        self._gate.dismiss()

    def shut(self) -> None:
        """Shut the gate now, whatever else goes on."""
        self._gate.shut()

    def check_gate(self) -> None:
        """Put the gate back if somebody changed it; then open it again if we serve."""
        if not self._gate.intact():
            self.disturbed()

    def disturbed(self) -> None:
        """Somebody changed our table (G5)."""
        self._gate.restore()
        self._lease.follow_with_gate()
