"""A member's side of sealing: vote, stop replicating from the old primary, end the seal (F1 to F4, S5).

Invariant: from the reply until a consistent read shows a later version or epoch, nothing from the old primary
reaches this node's PostgreSQL, even across restarts. So the state file is durable before the connection is
blocked, and the block is reapplied before PostgreSQL can start.
"""

from __future__ import annotations

import math
import threading
from collections.abc import Callable
from dataclasses import asdict, replace

from failover_agent.core.failover.seals import Seal, Sealed, ends, may_claim_early, why_not_seal
from failover_agent.core.lease.suspicion import suspects_after_s
from failover_agent.core.model import LeaseItem, LeaseSeen, Timings
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError, PeerRefused
from failover_agent.journal import Journal
from failover_agent.killpoints import crash_point
from failover_agent.ports import Clock, Postgres, StateFiles
from failover_agent.runtime.lease.promises import Promises

STATE_FILE = "seal"  # both in state_dir: they must survive a reboot
INCARNATION = "incarnation"


class Incarnation:
    """The ID of this node's copy of the data. It changes whenever the data is replaced (S5)."""

    def __init__(self, state_files: StateFiles, fresh: Callable[[], str]) -> None:
        self._state_files = state_files
        self._fresh = fresh
        self._lock = threading.Lock()
        self._id = ""

    def now(self) -> str:
        """Return the ID. Raises AgentError if it cannot be saved: a volatile ID would prove nothing."""
        with self._lock:
            if not self._id:
                saved = self._state_files.load(INCARNATION) or {}
                self._id = str(saved.get("id", "")) or self._make()
            return self._id

    def _make(self) -> str:
        made = self._fresh()
        self._state_files.save(INCARNATION, {"id": made})
        return made

    def reported(self) -> str:
        """Return the ID for a report, or "" if it cannot be saved."""
        try:
            return self.now()
        except AgentError:
            return ""

    def end(self) -> None:
        """Discard the ID. Call before modifying the data directory, whatever the outcome may be."""
        with self._lock:
            self._state_files.forget(INCARNATION)
            self._id = ""


class Sealer:
    """Owns this node's seal, and the time of its last contact with each holder.

    The loop calls `update`, `renounce` and `end_or_keep_seal`. Request threads and `SealCollector`'s workers
    call `vote` and `seal`; request and heartbeat threads call `record_contact`.

    `_lock` serializes sealing and ending a seal. It is held while PostgreSQL and the disk are used, so the
    loop never waits for it. `_hearing` guards changes of `_last_contact_at`, and makes a vote and its seal
    one step. The order of locks is `_lock`, `Promises.lock`, `_hearing`. The seal is read without any.
    """

    def __init__(
        self,
        me: str,
        postgres: Postgres,
        state_files: StateFiles,
        incarnation: Incarnation,
        clock: Clock,
        timings: Timings,
        journal: Journal,
        promises: Promises,
    ) -> None:
        self._me = me
        self._promises = promises
        self._postgres = postgres
        self._state_files = state_files
        self._incarnation = incarnation
        self._clock = clock
        self._timings = timings
        self._journal = journal
        self._lock = threading.Lock()
        self._hearing = threading.Lock()  # no contact is recorded between a vote and its seal
        self._seal: Seal | None = None
        self._answer: Sealed | None = None  # this run's reply for `_seal`
        self._seen: LeaseSeen | None = None
        self._holding = False
        self._renounced = ""  # the token that this node has tried to claim early
        self._last_contact_at: dict[str, float] = {}  # with each node that stated it holds the lease

    def begin(self) -> None:
        """Reapply the previous run's seal before PostgreSQL can be started (F3)."""
        saved = self._state_files.load(STATE_FILE)
        self._seal = _from_state_file(saved) if saved is not None else None
        self._hold()

    def against(self) -> str:
        """Return the node that this one is sealed against, or ""."""
        seal = self._seal
        return seal.against if seal else ""

    def sealed_version(self) -> tuple[int, int]:
        """Return the epoch and version of the seal, or (0, 0) if there is none."""
        seal = self._seal
        return (seal.epoch, seal.version) if seal else (0, 0)

    # Called by the loop

    def update(self, seen: Snapshot) -> None:
        """Store the parts of the snapshot that votes depend on."""
        self._holding = seen.held_lease is not None
        self._seen = seen.lease if isinstance(seen.lease, LeaseSeen) else None
        for peer in seen.peer_reports:
            if peer.report.holds_lease:
                self._set_last_contact(peer.report.name, peer.at)

    def may_claim_early(self, seen: LeaseSeen) -> bool:
        """True if this node could claim a lease in async mode before it expires (F7). Changes nothing."""
        if not seen.item.early_claimants:
            return False
        last_contact_at = self._last_contact_at.get(seen.item.last_holder)
        now = self._clock.now()
        is_free_to_act = not self._promises.why_not_act(self._timings.ttl_s, seen.item)  # P1
        return is_free_to_act and may_claim_early(seen, self._me, now, last_contact_at, self._timings)

    def renounce(self, seen: LeaseSeen) -> bool:
        """Stop supporting the holder, before an early claim. False if it made contact meanwhile (F7)."""
        with self._promises.lock, self._hearing:
            if not self.may_claim_early(seen):
                return False
            self._renounced = seen.item.token
        return True

    def has_renounced(self, item: LeaseItem | None) -> bool:
        """True until a read shows another token: only then can the claim no longer be accepted (F7)."""
        return item is not None and item.token == self._renounced

    def end_or_keep_seal(self) -> None:
        """End the seal if the lease shows that it is obsolete; otherwise keep enforcing it."""
        if self._seal is None or not self._lock.acquire(blocking=False):
            return  # a seal request is in progress, and the round does not wait for it
        try:
            if self._seen is not None and ends(self._seal, self._seen.item):
                self._end(self._seal)
            else:
                self._hold()
        finally:
            self._lock.release()

    def _end(self, seal: Seal) -> None:
        try:
            self._postgres.unblock_peer()
            crash_point("uncut-before-note")
            self._state_files.forget(STATE_FILE)
        except AgentError as error:
            self._journal.problem("ending the seal", error)
            return
        self._seal = None
        self._answer = None
        self._journal.event("unsealed", against=seal.against, epoch=seal.epoch, version=seal.version)

    def _hold(self) -> None:
        """Reapply or remove the block: the kernel's rules may be flushed, or left over from a crash."""
        try:
            if self._seal is not None:
                self._postgres.keep_blocked(self._seal.against)
            else:
                self._postgres.unblock_peer()
            self._journal.resolved("enforcing the seal")
        except AgentError as error:
            self._journal.problem("enforcing the seal", error)

    # Requests from peers

    def record_contact(self, holder: str) -> None:
        """Record a request from `holder` in which it stated that it holds the lease.

        If the reply says that this node is not sealed, it gives no seal for suspect_after from the request:
        any seal either came before the reply, or its vote sees this contact (F6).
        """
        self._set_last_contact(holder, self._clock.now())

    def suspects_after_s(self) -> float:
        """Return how long a holder must be unreachable before this node votes to seal against it (F6)."""
        seen = self._seen
        own = self._timings
        return suspects_after_s(seen.item, own) if seen is not None else own.shortest_suspect_after_s

    def last_contact_at(self, holder: str) -> float:
        """Return the time of the last contact with `holder`, or -inf if there was none."""
        return self._last_contact_at.get(holder, -math.inf)

    def _set_last_contact(self, holder: str, at: float) -> None:
        with self._hearing:
            self._last_contact_at[holder] = max(at, self._last_contact_at.get(holder, at))

    def vote(self, request: Seal) -> str:
        """Return why this node would refuse to seal, or "" if it would seal. Changes nothing (F1)."""
        seen = self._seen
        now = self._clock.now()
        if self._holding:
            return f"{self._me} holds the lease itself"
        item = seen.item if seen else None
        if why := self._promises.why_not_act(self._timings.ttl_s, item):
            return why  # P1
        if seen is None:
            return f"{self._me} cannot read the lease"
        if self._me not in seen.item.sync.members:
            return f"{self._me} is not in the sync set"
        return why_not_seal(seen, now, self._last_contact_at.get(request.against), self._timings, request)

    def seal(self, request: Seal) -> Sealed:
        """Seal durably and return the end of this node's WAL. Raises PeerRefused or PostgresFailed.

        Several members often ask within 0.1 s, and all get the first reply: whatever this node acknowledged
        was flushed before its WAL receiver exited. `_hold` keeps the block; the next run seals again (F3).
        """
        with self._lock:
            own_seal = replace(request, incarnation=self._incarnation.now())
            answer = self._answer
            if answer is not None and answer.seal == own_seal == self._seal:
                return answer

            if self._seal != own_seal:
                self._take_up(own_seal, request)
                crash_point("noted-before-cut")
            position = self._postgres.block_peer(own_seal.against)
            crash_point("cut-before-answer")
            answer = Sealed(self._me, own_seal, position.timeline, position.lsn)
            self._answer = answer

        self._journal.event(
            "sealed",
            against=own_seal.against,
            epoch=own_seal.epoch,
            version=own_seal.version,
            lsn=position.lsn,
        )
        return answer  # the loop may have ended the seal by now, and cleared `_answer`

    def _take_up(self, own_seal: Seal, request: Seal) -> None:
        """Show the seal before saving it: after the vote, no reply may count as support for the holder."""
        before = self._seal
        with self._promises.lock, self._hearing:  # also excludes a promise between the vote and the seal
            if why := self.vote(request):
                raise PeerRefused(f"{self._me} refuses to seal: {why}", hint="Retry if the outage lasts.")
            self._seal = own_seal

        try:
            self._state_files.save(STATE_FILE, asdict(own_seal))
        except AgentError:
            self._seal = before
            raise


def _from_state_file(saved: object) -> Seal:
    """Decode a seal. Raises KeyError or ValueError if corrupt: crashing is safer than losing a seal."""
    plain = saved if isinstance(saved, dict) else {}
    return Seal(
        str(plain["cluster"]),
        int(str(plain["epoch"])),
        int(str(plain["version"])),
        str(plain["incarnation"]),
        str(plain["against"]),
    )
