"""Poll the partner's agents and the witness, on a thread each, and keep the write permission (X1).

Invariant: every read that counts for the permission showed a term of at most `highest_term`, and counts from
its sending. So the permission holds for any lease whose term is at least that.
"""

from __future__ import annotations

import math
import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial

from failover_agent.core.model import LeaseItem, Member, NodeReport, Unknown
from failover_agent.core.regions import readiness, terms
from failover_agent.core.regions.partner import (
    FRESH_S,
    READ_S,
    REQUEST_S,
    Obstacle,
    PartnerAnswer,
    PartnerView,
    Witness,
)
from failover_agent.core.replication.streaming import shows_wal
from failover_agent.core.requests import OperatorRequest
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError
from failover_agent.journal import Journal
from failover_agent.json_values import NotUnderstood, decode
from failover_agent.ports import Clock, LeaseStore, Peers, StateFiles, witness
from failover_agent.runtime.lease.keeper import LeaseKeeper
from primacy_base.common.threads import Workers

HOLDER_READ_S = 1.0  # also after a failed read
UNSERVED_S = 60.0  # without a witness, silence permits writing only this soon after the cluster last served
MOST_CHARACTERS = 300  # of a reason; one that cannot be decoded quotes the entire answer
STATE_FILE = "permission"


@dataclass(frozen=True, slots=True)
class Partner:
    cluster: str
    region: str
    members: tuple[Member, ...]  # its members under their qualified names, without its replicas
    peers: Peers | None  # its agents; they accept no request but `forward`
    witness: LeaseStore | None
    answer: Callable[[], PartnerAnswer | Unknown] | None = None  # answers for a partner without agents (X10)

    @property
    def is_foreign(self) -> bool:
        return self.answer is not None


class Regions:
    """Owns this node's view of the partner and the witness, which includes the write permission.

    One thread calls `round` and another `witness_round`. The loop calls `add_to`, and alone changes `_waits`,
    `_epoch` and `_seen`. Commands, the loop and workers also poll, so answers can arrive in any order.

    `_lock` guards each replacement of `_view` and the times of the answers, and is never held for a request.
    `_view` is immutable, so `permitted_until` needs no lock. `_learn` takes the gate's lock first.
    """

    def __init__(
        self,
        cluster: str,
        partner: Partner,
        *,
        members: Peers,
        keeper: LeaseKeeper,
        clock: Clock,
        state_files: StateFiles,
        workers: Workers,
        journal: Journal,
        margin_s: float,
        boot_id: str,
        wake: Callable[[], None],
    ) -> None:
        self.cluster = cluster
        self.partner = partner
        self._members = members
        self._keeper = keeper
        self._clock = clock
        self._state_files = state_files
        self._workers = workers
        self._journal = journal
        self._margin_s = margin_s
        self._wake = wake
        self._scope = {"boot_id": boot_id, "partner": partner.cluster, "witness": bool(partner.witness)}
        parity = terms.parity_of(cluster, partner.cluster)
        self._lock = threading.Lock()
        self._view = PartnerView(
            partner.cluster, parity, has_witness=partner.witness is not None, is_foreign=partner.is_foreign
        )
        self._answered_at = -math.inf
        self._lease_read_at = -math.inf
        self._holder_at = -math.inf
        self._witness_at = -math.inf
        self._served_at = -math.inf
        self._started_at = clock.now()
        self._waits: tuple[int, int, float] = (0, 0, 0.0)  # epoch, term, and since when it takes over
        self._epoch = 0  # in which this node last held the lease
        self._source: NodeReport | None = None  # the partner's holder, when its PostgreSQL last answered
        self._answered: dict[str, bool] = {}  # at the last attempt
        self._seen: Snapshot | None = None  # of the last decision
        self.waker = threading.Event()

    @property
    def hears_partner(self) -> bool:
        return self._answered.get("partner", False)

    @property
    def hears_witness(self) -> bool:
        return self._answered.get("witness", False)

    def begin(self) -> None:
        """Resume the previous run's permission, so that a restart of the agent closes no gate (L8)."""
        saved = self._state_files.load(STATE_FILE) or {}
        term = saved.get("term")
        until = saved.get("until")
        is_same_scope = self._scope.items() <= saved.items()
        if is_same_scope and isinstance(term, int) and isinstance(until, float):
            self._view = replace(self._view, highest_term=term, permitted_until=until)

    def permitted_until(self, item: LeaseItem) -> float:
        return self._view.permits_until(item.pairing)

    def view(self) -> PartnerView:
        with self._lock:
            now = self._clock.now()
            view = self._view
            return replace(
                view,
                holder=view.holder if now - self._holder_at <= FRESH_S else None,
                silent_s=now - self._answered_at,
                witness_silent_s=now - self._witness_at,
                running_s=now - self._started_at,
            )

    def add_to(self, seen: Snapshot, request: OperatorRequest | None) -> Snapshot:
        """Add the view to a snapshot, and time what only the loop sees."""
        self._seen = seen
        own = seen.held_lease.item.pairing if seen.held_lease else None
        epoch = seen.held_lease.epoch if seen.held_lease else 0
        if epoch and epoch != self._epoch:
            self._epoch = epoch
            self.waker.set()

        is_taking = own is not None and own.state == "taking over"
        if own is not None and is_taking and self._waits[:2] != (epoch, own.term):
            self._waits = (epoch, own.term, seen.now)
        if is_taking or seen.serving_epoch or any(report.serving for report in seen.fresh()):
            self._served_at = seen.now
        waited_s = seen.now - self._waits[2] if is_taking else 0.0

        term = own.term if own else 0  # a request that names a term holds only in that one (X6)
        step = ""
        if request and request.words.get("term", term) == term:
            step = request.text("step")
        return seen.but(partner=replace(self.view(), waited_s=waited_s, requested_step=step))

    def obstacle(self, most_members: int, *, for_partner: bool = False) -> Obstacle | None:
        """Return why this holder would lack the standbys to serve (X7)."""
        return (
            readiness.of_standbys(self._seen, most_members, for_partner=for_partner) if self._seen else None
        )

    @property
    def source(self) -> NodeReport | None:
        """The report of the partner's holder, from when its PostgreSQL last answered."""
        return self._source

    # The partner

    def round(self) -> None:
        began = self._clock.now()
        self.poll()
        if self.partner.witness is None and began - self._served_at <= UNSERVED_S:
            self._learn(0, began)

    def report_permission(self) -> dict[str, object]:
        view = self.view()
        left_s = max(0.0, view.permitted_until - self._clock.now())
        return {"term": view.highest_term, "taken_term": view.taken_term, "left_s": left_s}

    def _borrow_permission(self, name: str) -> None:
        """Count a member's reads as this holder's own, if only this node is cut off from both (P4)."""
        sent_at = self._clock.now()
        request = OperatorRequest("region", {"step": "permission"})
        response = self._members.forward(name, request, REQUEST_S, again=True)
        match response:
            case {"term": int(term), "taken_term": int(taken), "left_s": float(left_s)} if left_s > 0:
                self._learn(taken, sent_at, is_taken=True, for_s=0.0)
                self._learn(term, sent_at, for_s=left_s)

    def pause_s(self) -> float:
        is_urgent = self._keeper.held_lease() is not None or not (self.hears_partner or self.hears_witness)
        return HOLDER_READ_S if is_urgent else READ_S

    def poll(self, *, wake: bool = False) -> PartnerAnswer | Unknown:
        """Ask the partner's holder, or else all its nodes. With `wake`, they read our lease at once."""
        if self.partner.answer:
            return self._poll_source(self.partner.answer)
        answers: list[PartnerAnswer | Unknown] = []

        def ask(name: str) -> None:
            answers.append(self._ask(name, wake))

        first = self._view.holder.name if self._view.holder else ""
        if first:
            ask(first)
        if not any(map(_is_from_the_holder, answers)):
            others = (m.name for m in self.partner.members if m.name != first)
            self._workers.all([partial(ask, name) for name in others])

        best = max(answers, key=lambda a: (_is_from_the_holder(a), isinstance(a, PartnerAnswer)))
        self._log_answer("partner", best)
        return best

    def _poll_source(self, ask: Callable[[], PartnerAnswer | Unknown]) -> PartnerAnswer | Unknown:
        sent_at = self._clock.now()
        answer = ask()
        if isinstance(answer, PartnerAnswer):
            self._accept(answer, sent_at)
        self._log_answer("partner", answer)
        return answer

    def send(self, name: str, words: Mapping[str, object], within_s: float) -> Mapping[str, object] | Unknown:
        """Send the command `region` to a node of the partner."""
        if self.partner.peers is None:
            return Unknown("it has no agents")
        request = OperatorRequest("region", {**words, "from": self.cluster, "for": self.partner.cluster})
        return self.partner.peers.forward(name, request, within_s, again=words["step"] == "look")

    def _ask(self, name: str, wake: bool) -> PartnerAnswer | Unknown:
        sent_at = self._clock.now()
        response = self.send(name, {"step": "look", "wake": wake}, REQUEST_S)
        if isinstance(response, Unknown):
            return Unknown(f"{name}: {response.why}")

        try:
            answer = decode(PartnerAnswer, response.get("answer"))
        except NotUnderstood as error:
            return Unknown(f"{name}: {response.get('why', error)}"[:MOST_CHARACTERS])
        answer = replace(answer, report=replace(answer.report, name=name))
        theirs = answer.lease.pairing if answer.lease else None
        if theirs is not None and theirs.partner != self.cluster:
            return Unknown(f"{name}: its lease is paired with {theirs.partner}")

        self._accept(answer, sent_at)
        return answer

    def _accept(self, answer: PartnerAnswer, sent_at: float) -> None:
        self._remember(answer, sent_at)
        theirs = answer.lease.pairing if answer.lease else None
        if theirs is not None:  # a missing lease may have been a writer's (L6)
            self._learn(theirs.term, sent_at, is_taken=theirs.handed_at is None)

    def _remember(self, answer: PartnerAnswer, sent_at: float) -> None:
        with self._lock:
            before = self._view
            self._answered_at = self._clock.now()
            if sent_at >= self._lease_read_at:
                self._view = replace(self._view, lease=answer.lease)
                self._lease_read_at = sent_at
            if _is_from_the_holder(answer) and sent_at >= self._holder_at:
                self._view = replace(self._view, holder=answer.report)
                self._holder_at = sent_at
                if shows_wal(answer.report):
                    self._source = answer.report
        if _role(before) != _role(self._view):
            self._wake()

    # The witness

    def witness_round(self) -> None:
        found = self.read_witness()
        item = self._keeper.latest()
        if item and item.pairing and terms.wrote_last(item.pairing, self._view):
            self.record_end(item.pairing.term, found)
        if self._keeper.held_lease() and not self.hears_witness and not self.hears_partner:
            self._workers.all([partial(self._borrow_permission, name) for name in self._members.reports()])

    def record_end(self, term: int, found: Witness | Unknown | None) -> None:
        """Write to a witness that answers with an earlier term that the pair has ended in `term` (X6)."""
        if not self.partner.witness or isinstance(found, Unknown):
            return
        if found is None or found.term < term:
            witness.replace(self.partner.witness, Witness(term, ended=True), found)
            self.read_witness()

    def witness_pause_s(self) -> float:
        return READ_S if self.hears_witness or self.hears_partner else HOLDER_READ_S

    def read_witness(self) -> Witness | Unknown | None:
        assert self.partner.witness is not None, "called only of a pair with a witness"
        sent_at = self._clock.now()
        found = witness.read(self.partner.witness)
        self._log_answer("witness", found or Unknown("its item is missing"))
        if isinstance(found, Witness):
            with self._lock:
                if sent_at >= self._witness_at:
                    self._view = replace(self._view, witness=found)
                    self._witness_at = sent_at
            self._learn(found.term, sent_at, is_taken=True)
        return found

    def _log_answer(self, whom: str, answer: object) -> None:
        """Log when answers stop or resume. Only a longer silence is a problem (`core.regions.problems`)."""
        answers = not isinstance(answer, Unknown)
        if self._answered.get(whom) != answers:
            self._answered[whom] = answers
            details = {"why": answer.why} if isinstance(answer, Unknown) else {}
            self._journal.event(whom, answers=answers, **details)

    # The permission

    def take_without_witness(self, term: int) -> None:
        """Accept an operator's word that this cluster has the term."""
        now = self._clock.now()
        self._served_at = now
        self._learn(term, now, is_taken=True)

    def _learn(self, term: int, sent_at: float, *, is_taken: bool = False, for_s: float = math.inf) -> None:
        """Record a read that was sent at `sent_at` and showed `term`, and let the gate follow."""
        with self._keeper.gate.lock, self._lock:  # the gate must not seem to have failed in between (G5)
            old = self._view
            until = min(terms.permitted_until(sent_at, self._margin_s), sent_at + for_s)
            new = replace(
                old,
                highest_term=max(old.highest_term, term),
                taken_term=max(old.taken_term, term if is_taken else 0),
                permitted_until=max(old.permitted_until, until),
            )
            self._view = new
            self._keeper.update_gate_deadline()
            self._save(new)

        is_news = (new.highest_term, new.taken_term) != (old.highest_term, old.taken_term)
        if is_news or old.permitted_until <= self._clock.now():
            self._wake()

    def _save(self, view: PartnerView) -> None:
        try:
            self._state_files.save(
                STATE_FILE, {**self._scope, "term": view.highest_term, "until": view.permitted_until}
            )
            self._journal.resolved("saving the write permission")
        except AgentError as error:  # the next run only has to read again
            self._journal.problem("saving the write permission", error)


def _is_from_the_holder(answer: PartnerAnswer | Unknown) -> bool:
    if isinstance(answer, Unknown) or answer.lease is None:
        return False
    return answer.report.holds_lease and answer.report.name.rpartition(".")[2] == answer.lease.holder


def _role(view: PartnerView) -> tuple[object, ...]:
    return (view.pairing, view.holder and (view.holder.name, view.holder.serving))
