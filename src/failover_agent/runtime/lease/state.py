"""The lease that this agent holds, and the one write in flight.

Invariant (L3, G4, P1): the gate's deadline and `held_lease.valid_until` never exceed ttl - margin after
either the first send of an applied token, or the send of the oldest request in a full set of promises from
all possible claimants. An unknown outcome extends nothing; a refused write ends both at once (P3). If members
may claim earlier, or the partner may take over, it is also at most `unchallenged_until` (F6, X1).

There are two locks. `writing` is held during a DynamoDB request. The gate's lock guards the gate and this
state and is held for milliseconds, so closing the gate never waits for DynamoDB.
"""

from __future__ import annotations

import math
import threading
from collections.abc import Callable
from dataclasses import dataclass, replace

from failover_agent.core.failover.seals import HeartbeatAck, unchallenged_until
from failover_agent.core.lease import lease_writes as writes
from failover_agent.core.lease import near_miss
from failover_agent.core.lease.agreement import can_be_resumed
from failover_agent.core.lease.heartbeats import HeartbeatAnswer, with_suspicion
from failover_agent.core.lease.promises import is_no_answer, is_silence
from failover_agent.core.lease.store_delay import StoreDelay, allowing_for
from failover_agent.core.lease.suspicion import valid_until
from failover_agent.core.model import (
    Absent,
    LeaseItem,
    Mode,
    NodeReport,
    Refused,
    Server,
    ServerState,
    SyncSet,
    Timings,
    Unknown,
    Version,
    WriteAccepted,
    WriteOutcome,
)
from failover_agent.core.monitoring.health import Renewals
from failover_agent.core.snapshot import HeldLease
from failover_agent.core.timings import CLOCK_RATE_ERROR, RESTART_TTL_S
from failover_agent.errors import AgentError, CarriedByPromises
from failover_agent.journal import Journal
from failover_agent.ports import Clock, LeaseStore
from failover_agent.runtime.lease.gate import Gatekeeper
from failover_agent.runtime.lease.saved import Identity, Pending, SavedLease

RETRY_S = 0.05  # between two attempts of an unanswered write
REACHING_STORE = "reaching DynamoDB"
RENEWAL = "the lease's renewal"
ASKING_FOR_PROMISES = "asking for promises"
Change = Callable[[LeaseItem], LeaseItem]


@dataclass(frozen=True, slots=True)
class SyncSetChange:
    """A new sync set and mode for the lease item, with the nodes that may claim under them (S1, P2)."""

    sync: SyncSet
    may_claim: tuple[str, ...]
    mode: Mode


@dataclass(frozen=True, slots=True)
class Lapsed:
    """A primary's lease that ran out while DynamoDB was unavailable. It grants nothing until resumed (P6)."""

    held_lease: HeldLease
    pending: Pending | None


class LeaseState:
    """The held lease and the pending write, private to this package.

    Threads: all that call the `LeaseKeeper`, and those of `Failsafe`.

    Locks:
    - `writing` is held by the caller of `prepare_claim`, `prepare_renewal` and `send`. It also guards
      `claims`, `restarts`, `next_renewal` and `retry_at`.
    - `gate.lock` guards changes of `held_lease`, `pending`, `lapsed` and `answered`, so that the gate
      follows in the same step. `drop` takes only this lock, so the lease may vanish under a writer.
      A claim, which has no gate yet, and `resume.py`, which runs at the start, set them under `writing`.
    - `server_state`, `successors`, `fenced` and `heartbeats_answered` only feed the next renewal, and have
      no lock.
    """

    def __init__(
        self,
        identity: Identity,
        timings: Timings,
        *,
        store: LeaseStore,
        store_delay: StoreDelay,
        gate: Gatekeeper,
        clock: Clock,
        state_file: SavedLease,
        fresh_token: Callable[[], str],
        journal: Journal,
        changed: Callable[[], None],
    ) -> None:
        self.id = identity
        self.timings = timings
        self.store = store
        self._store_delay = store_delay
        self.gate = gate
        self.clock = clock
        self.state_file = state_file
        self.fresh_token = fresh_token
        self.journal = journal
        self.changed = changed  # called when the lease is won or lost

        self.writing = threading.RLock()
        self.held_lease: HeldLease | None = None  # as last confirmed, valid or not
        self.pending: Pending | None = None  # the write whose result is not known yet
        self.lapsed: Lapsed | None = None
        self.claims = False  # the pending write is a claim
        self.restarts = False  # the agent is about to restart, so renewals are extended (L8)
        self.next_renewal = 0.0
        self.retry_at = 0.0  # when the pending write is sent again

        self.server_state = Server(ServerState.ABSENT)  # as last observed
        self.successors: frozenset[str] = frozenset()  # the standbys that could claim early (F7)
        self.renewals = Renewals()
        self.answered: dict[str, HeartbeatAck] = {}  # each member's latest acknowledgement
        self.heartbeats_answered: dict[str, float] = {}  # send time of each member's last answered one
        self.renewed: Callable[[], None] = lambda: None  # called after a successful write
        self.fenced: set[tuple[int, str]] = set()  # (epoch, instance) pairs to drop from the item
        self.renewed_until = 0.0  # `held_lease.valid_until` without the extension by promises
        self.extended_by: tuple[str, ...] = ()  # members whose promises keep the gate open
        # returns until when the writer of a pair may write (X1)
        self.permission: Callable[[LeaseItem], float] = lambda _: -math.inf

        self._sent_at = math.inf  # of the attempt that is waiting for its answer
        self._unavailable = ""  # token of a write for which DynamoDB was unavailable
        self._unanswered = ""  # token of a write that got no response at all
        self._refused = ""  # token of a write refused because of an item that cannot be decoded

    def valid(self) -> HeldLease | None:
        """The lease while it is valid, else None."""
        held_lease = self.held_lease
        if held_lease is None:
            return None
        return held_lease if self.clock.now() < held_lease.valid_until else None

    def is_held_or_claimed(self) -> bool:
        """True if there is a lease, valid or not, or a pending write."""
        return self.held_lease is not None or self.pending is not None

    def confirmed_and_pending(self) -> tuple[HeldLease | None, Pending | None]:
        """Return the lease and the pending write atomically: a successful write changes both."""
        with self.gate.lock:
            return self.held_lease, self.pending

    def possible_items(self) -> list[LeaseItem]:
        """Return the items that DynamoDB may have from this node: the confirmed one, then the pending one."""
        return [state.item for state in self.confirmed_and_pending() if state is not None]

    def deadline(self) -> float:
        """Return the end of the lease, or of the one being claimed; now, if there is neither."""
        held_lease, pending = self.confirmed_and_pending()
        if held_lease is not None:
            return held_lease.valid_until
        if pending is not None:
            return self.ends(pending)
        return self.clock.now()

    def ends(self, pending: Pending) -> float:
        """Return when the lease ends if `pending` succeeds. The margin covers only its own ttl's drift."""
        drift_s = max(0.0, pending.item.ttl_s - self.timings.ttl_s) * CLOCK_RATE_ERROR
        return valid_until(pending.first_sent, pending.item.ttl_s, self.timings.margin_s + drift_s)

    def unchallenged_until(self) -> float:
        """Return the gate's deadline: until when no node can have claimed, under either item (F6, X1)."""
        held_lease, pending = self.confirmed_and_pending()
        if held_lease is None:
            return self.clock.now()

        # A claim names the token that it missed, so each item counts from its own sending (F5).
        items = [(held_lease.item, held_lease.beat_sent)]
        if pending is not None:
            items.append((pending.item, pending.first_sent))
        unchallenged = min(
            unchallenged_until(item, held_lease.valid_until, sent, self.answered, self.timings)
            for item, sent in items
        )

        newest_item, _ = items[-1]
        return min(self.permitted_until(held_lease.item), self.permitted_until(newest_item), unchallenged)

    def permitted_until(self, item: LeaseItem) -> float:
        """Return the end of the write permission (X1). Without one it is 0: deadlines become integers."""
        needs_permission = item.pairing is not None and item.pairing.state == "writer"
        if not needs_permission:
            return math.inf
        return max(0.0, self.permission(item))

    def record_heartbeat_answer(self, name: str, sent_at: float) -> None:
        """Record that member `name` answered the heartbeat sent at `sent_at`, unless it has a later one."""
        before = self.heartbeats_answered.get(name, sent_at)
        self.heartbeats_answered[name] = max(sent_at, before)

    def record_ack(self, report: NodeReport | HeartbeatAnswer, sent_at: float) -> None:
        """Record that a member acknowledged this node's message, sent at `sent_at`, as holder (F6).

        Runs on the thread that receives the reply, so a renewal in progress does not hold up the gate.
        """
        ack = HeartbeatAck(sent_at, report.suspects_after_s or self.timings.suspect_after_s)
        with self.gate.lock:
            before = self.answered.get(report.name)
            if before is None or before.sent_at < sent_at:
                self.answered[report.name] = ack
                self.update_gate_deadline()

    def store_is_unavailable(self) -> bool:
        """True if a pending write found DynamoDB unavailable, and its condition was never refused (P3)."""
        pending = self.pending
        if pending is None or pending.item.token == self._refused:
            return False
        is_overdue = self.clock.now() - self._sent_at >= 2 * self.timings.request_timeout_s  # also relayed
        return is_overdue or pending.item.token == self._unavailable

    def store_delay_s(self) -> float:
        return self._store_delay.seconds(self.clock.now())

    def unanswered(self) -> bool:
        """True if the pending write got no response: DynamoDB may be down, or this node isolated."""
        pending = self.pending
        return pending is not None and pending.item.token == self._unanswered

    def extend_by_promises(self, epoch: int, until: float, by: tuple[str, ...]) -> bool:
        """Extend a lease that is still valid, because all possible claimants have promised (P1, P3)."""
        with self.gate.lock:
            held_lease = self.valid()
            if held_lease is None or held_lease.epoch != epoch:
                return False
            if not self.store_is_unavailable():
                return False

            if until > held_lease.valid_until:
                self.held_lease = replace(held_lease, valid_until=until)
                self.update_gate_deadline()

        self._record_extension(epoch, by)
        return True

    def resume_by_agreement(self, epoch: int, until: float, by: tuple[str, ...]) -> bool:
        """Take up the lapsed lease again, because no member has claimed or will before `until` (P6)."""
        with self.gate.lock:
            lapsed = self.lapsed
            if lapsed is None or lapsed.held_lease.epoch != epoch:
                return False
            self.lapsed = None
            self.held_lease = replace(lapsed.held_lease, valid_until=until)
            self.pending = lapsed.pending
            self._record_extension(epoch, by)  # before the loop sees the lease, so that it hands nothing over

        self.journal.event("lease-resumed", epoch=epoch, by=",".join(by))
        self.changed()
        return True

    def _record_extension(self, epoch: int, by: tuple[str, ...]) -> None:
        if self.extended_by != by:
            self.extended_by = by
            self.journal.event("carried", epoch=epoch, by=",".join(by))
        self.journal.problem(REACHING_STORE, _extension_problem(by))

    def renewal_of(self, old: LeaseItem, server: Server) -> LeaseItem:
        """Return the plain renewal of `old`, with a new token and without the nodes fenced since."""
        item = writes.renewal(
            old,
            self.id.holder,
            self.fresh_token(),
            self.timings.ttl_s,
            server,
            self.id.agent,
            self.id.claimants,
            suspect_after_s=self.timings.suspect_after_s,
        )
        unfenced = tuple(h for h in item.unfenced if (item.epoch, h.instance_id) not in self.fenced)
        return item.but(unfenced=unfenced)

    def prepare_claim(self, item: LeaseItem, only_if: Absent | Version) -> None:
        """Make a claim the pending write. The caller holds `writing` and the promises' lock (P1)."""
        self.claims = True
        self.pending = Pending(item, only_if, first_sent=self.clock.now())

    def prepare_renewal(
        self,
        now: float,
        promise: SyncSetChange | None = None,
        change: Change | None = None,
    ) -> None:
        """Make the next renewal pending. `change` applies further modifications to the item.

        Whatever in it lets others claim sooner binds this node now, before DynamoDB can show it (L3, F6).
        """
        held_lease = self.held_lease
        if held_lease is None:
            return  # dropped since the caller checked: `send` then has nothing to send

        old = held_lease.item
        item = self._next_item(old, now, promise, change)
        pending = Pending(item, Version(old.epoch, old.token), now)

        with self.gate.lock:
            if self.held_lease is None:
                return
            self.shorten(self.ends(pending))
            self.pending = pending

            adds_early_claimants = not {*item.early_claimants} <= {*old.early_claimants}
            more_may_claim = promise is not None or adds_early_claimants
            is_suspected_sooner = item.suspect_after_s < old.suspect_after_s
            if more_may_claim or is_suspected_sooner:
                self._bound_gate(held_lease.epoch)

    def _next_item(
        self, old: LeaseItem, now: float, promise: SyncSetChange | None, change: Change | None
    ) -> LeaseItem:
        """Return the item that the next renewal writes."""
        item = self.renewal_of(old, self.server_state)
        if promise is not None:
            item = item.but(
                sync=promise.sync,
                may_claim=promise.may_claim,
                mode=promise.mode,
                schema_version=writes.schema_version(promise.mode, item.paused, item.stack),
            )
        if change is not None:
            item = change(item)
        if item.is_upgrading:
            item = item.but(schema_version=writes.UPGRADE_SCHEMA_VERSION)

        acks = self.answered.copy()  # other threads add to it
        answering = {name for name, ack in acks.items() if now - ack.sent_at <= self.timings.beat_s}
        item = with_suspicion(item, self.timings, self.heartbeats_answered, now, self.successors & answering)
        item = allowing_for(self.store_delay_s(), item)

        if self.restarts:  # L8
            ttl_s = max(item.ttl_s, RESTART_TTL_S)
            item = item.but(ttl_s=ttl_s, suspect_after_s=ttl_s, early_claimants=())
        return item

    def _bound_gate(self, epoch: int) -> None:
        """Shorten the gate's deadline if the pending write would let others claim sooner (F6)."""
        with self.gate.lock:
            limit = self.unchallenged_until()
            if self.gate.may_be_open_at(limit):
                self.gate.shorten(epoch, limit)

    def shorten(self, limit: float) -> None:
        """Apply a lower ttl locally before DynamoDB can show it (L3)."""
        with self.gate.lock:
            assert self.held_lease is not None
            if limit < self.held_lease.valid_until:
                self.held_lease = replace(self.held_lease, valid_until=limit)
                self.gate.shorten(self.held_lease.epoch, min(limit, self.unchallenged_until()))

    def send(self) -> None:
        """Send the pending write once. Accepted: renew. Unknown: keep it pending. Refused: drop the lease."""
        pending = self.pending
        if pending is None:
            return  # dropped by another thread, which does not wait for a write

        if not self._save(pending):  # first: the next run must know every token that may be applied
            self.retry_at = self.clock.now() + RETRY_S
            return
        if self.clock.now() >= self.deadline():
            return  # saving took too long: the write would grant nothing and only delay others (N7)

        self._sent_at = self.clock.now()
        outcome = self.store.write(pending.item, only_if=pending.only_if)
        self._sent_at = math.inf

        if has_landed(outcome, pending.item):
            self._record_accepted_write(pending)
        elif isinstance(outcome, Unknown):
            self.journal.holders_problem(RENEWAL, outcome)
            self._unanswered = pending.item.token if is_no_answer(outcome) else ""
            if is_silence(outcome):
                self._unavailable = pending.item.token
            else:
                self._refused = pending.item.token
            self.retry_at = self.clock.now() + RETRY_S
        else:
            assert isinstance(outcome, Refused)
            self.drop(f"write refused; DynamoDB shows {_show(outcome.current)}")

    def _record_accepted_write(self, pending: Pending) -> None:
        """Make the accepted item the held lease, and move the gate's deadline in the same step."""
        self.journal.resolved(RENEWAL)

        with self.gate.lock:
            if self.pending is not pending:
                return  # dropped while the reply was in flight: a dropped lease stays dropped (N7)
            old = self.held_lease
            self.pending = None

            renewed_until = self.ends(pending)
            until = renewed_until
            if old is not None:  # keep the time gained by promises: a late write may grant none of its own
                until = max(renewed_until, old.valid_until)
            now = self.clock.now()
            if now >= until:
                self.drop("the response arrived after the lease had expired")
                return

            self.held_lease = _lease_after(pending, until, old)
            if self.restarts and not self._save(None):  # the next run must know the gate's deadline (L8)
                self.held_lease = old
                self.pending = pending
                self.retry_at = now + RETRY_S
                return

            if old is not None:
                self._measure(old)
            self.renewed_until = renewed_until if now < renewed_until else until  # count a miss only once
            self.update_gate_deadline()

        self.renewed()
        self._end_extension()
        self.next_renewal = pending.first_sent + self.timings.beat_s + self.store_delay_s()

        if old is None:
            if self.claims:
                self.journal.phase("claimed", pending.item.epoch)
            self.claims = False
            self.changed()

    def _end_extension(self) -> None:
        if self.extended_by:
            self.journal.event("store-back", carried_by=",".join(self.extended_by))
            self.extended_by = ()
        self.journal.resolved(REACHING_STORE)
        self.journal.resolved(ASKING_FOR_PROMISES)

    def _measure(self, old: HeldLease) -> None:
        """Record how much of the lease this renewal used, not counting any extension by promises.

        An item written with another ttl is skipped: this run's margin could leave zero to divide by.
        """
        if old.item.ttl_s != self.timings.ttl_s:
            return

        granted_s = old.item.ttl_s - self.timings.margin_s
        used = near_miss.share_used(self.clock.now(), self.renewed_until or old.valid_until, granted_s)
        self.renewals = near_miss.add(self.renewals, used)

    def update_gate_deadline(self) -> None:
        """Move a serving node's deadline to `unchallenged_until`, which reopens a gate that has timed out."""
        with self.gate.lock:
            held_lease = self.valid()
            until = self.unchallenged_until()
            if held_lease is not None and self.clock.now() < until:  # else the kernel has already closed it
                self.gate.move_deadline(held_lease.epoch, until)

    def gate_is_behind(self) -> bool:
        """True if the gate has timed out although it should be open: renewing it failed (G5)."""
        with self.gate.lock:
            now = self.clock.now()
            return self.gate.has_ended(now) and now < self.unchallenged_until()

    def drop(self, why: str) -> None:
        """Close the gate, then forget the lease."""
        self._end(why, may_resume=False)

    def lapse(self, why: str) -> None:
        """Drop a lease that nothing says is another's, but remember it until DynamoDB is read (P6)."""
        self._end(why, may_resume=self.id.resumes)

    def _end(self, why: str, may_resume: bool) -> None:
        with self.gate.lock:  # so that nothing reopens it between the two steps
            held = self.held_lease
            lapsed = self._as_lapsed() if may_resume else None
            self.gate.shut()
            self.forget()
            self.lapsed = lapsed
            self.extended_by = ()

        self.journal.resolved(REACHING_STORE)
        if lapsed is None:
            self.delete_state_file()
        if held is not None:
            self.journal.event("lease-lost", epoch=held.epoch, why=why)
        self.changed()

    def _as_lapsed(self) -> Lapsed | None:
        held_lease, pending = self.confirmed_and_pending()
        if held_lease is None:
            return self.lapsed

        was_refused = pending is not None and pending.item.token == self._refused
        if was_refused or not held_lease.was_primary or not all(map(can_be_resumed, self.possible_items())):
            return None
        return Lapsed(held_lease, pending)

    def forget_lapsed(self) -> None:
        """Give up a lapsed lease for good, before this node acts on what it has read instead."""
        with self.gate.lock:
            lapsed = self.lapsed
            self.lapsed = None
        if lapsed is not None:
            self.delete_state_file()

    def forget(self) -> None:
        """Forget the lease and the pending write. The caller has closed the gate."""
        with self.gate.lock:
            self.lapsed = None
            self.held_lease = None
            self.pending = None

    def save_primary_role(self) -> None:
        """Mark the lease as a primary's, and save it. The caller holds both locks. Raises AgentError."""
        assert self.held_lease is not None
        self.held_lease = replace(self.held_lease, was_primary=True)
        self.state_file.save(self.held_lease, self.pending)

    def save(self) -> None:
        """Save the current lease. The copy saved before each write has only the previous deadline.

        Otherwise a run that starts just before that deadline would drop a lease that was renewed since.
        """
        with self.writing:
            if self.valid() is not None:
                self._save(self.pending)

    def _save(self, pending: Pending | None) -> bool:
        try:
            self.state_file.save(self.held_lease, pending)
        except AgentError as error:
            self.journal.problem("updating the lease's state file", error)
            return False
        return True

    def delete_state_file(self) -> bool:
        """Delete the state file. True if the next run will find no lease."""
        try:
            self.state_file.forget()
        except AgentError as error:
            self.journal.problem("updating the lease's state file", error)
            return False
        return True


def has_landed(outcome: WriteOutcome, item: LeaseItem) -> bool:
    """True if the write was accepted, or refused because an earlier attempt with its token was (L3)."""
    if isinstance(outcome, Refused):
        current = outcome.current
        return current is not None and (current.epoch, current.token) == (item.epoch, item.token)
    return isinstance(outcome, WriteAccepted)


def _lease_after(accepted: Pending, until: float, old: HeldLease | None) -> HeldLease:
    """Return the lease after an accepted write. The role lasts only within an epoch."""
    if old is not None and old.epoch == accepted.item.epoch:
        return HeldLease(accepted.item, until, old.was_primary, accepted.first_sent)
    return HeldLease(accepted.item, until, False, accepted.first_sent)


def _extension_problem(by: tuple[str, ...]) -> CarriedByPromises:
    return CarriedByPromises.about(
        "this node's lease",
        value=f"DynamoDB is unavailable; the lease is extended by promises from {', '.join(by)}",
        expected="lease renewals",
        hint="The primary keeps running, but no node can take over. Keep all nodes up during the outage.",
    )


def _show(item: LeaseItem | None) -> str:
    if item is None:
        return "no item"
    return f"epoch {item.epoch} held by {item.holder.name if item.holder else 'no node'}"
