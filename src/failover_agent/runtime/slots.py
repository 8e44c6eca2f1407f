"""Reconcile this node's slots, WAL senders and subscriptions in the background, one pass at a time."""

from __future__ import annotations

import math
import threading
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from failover_agent.core.backup.archiving import Archiving
from failover_agent.core.facts import indexes
from failover_agent.core.facts.node import i_am_the_standby_leader
from failover_agent.core.facts.peers import serving_holder
from failover_agent.core.failover.logical_loss import logical_slots_at_risk
from failover_agent.core.model import NodeReport, PeerReport, Server, ServerState, Unknown
from failover_agent.core.regions.partner import SLOT_OWNER
from failover_agent.core.replication import slots as changes_of
from failover_agent.core.replication.slot_room import follow_free_space, within_room
from failover_agent.core.replication.slots import (
    NOTHING_RETAINED,
    AdvanceSlot,
    Change,
    DropSlot,
    RetainedWal,
    SlotsSeen,
    plan,
    replicas_served,
    slot_name,
)
from failover_agent.core.replication.subscriptions import await_standbys
from failover_agent.core.replication.wal_senders import CLONE, protect_members
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError, SlotGivenUp
from failover_agent.journal import Journal
from failover_agent.ports import Clock, Postgres, StateFiles
from failover_agent.runtime.consumers import Consumers
from failover_agent.runtime.failover_losses import FailoverLosses
from primacy_base.common.threads import Workers

EVERY_S = 2.0
WHERE = "keeping replication slots"
DROPPED = "The slot was dropped. Create it again in the writer; its consumer needs a new copy of the data."
DROPPED_REPORTED_S = 3600.0  # nothing shows that an operator has seen it


class SlotKeeper:
    """Creates, advances and drops this node's slots, and knows how much WAL they retain.

    Threads: the loop calls `round`, which starts each pass on a worker. `_passing` is held from then until
    the pass ends, so passes never overlap; it guards the fields that they use. Any thread may call
    `read_now`, and read `retained_wal` and `archiving`, which are replaced as a whole.
    """

    def __init__(
        self, postgres: Postgres, state_files: StateFiles, clock: Clock, workers: Workers, journal: Journal
    ) -> None:
        self._postgres = postgres
        self._clock = clock
        self._workers = workers
        self._journal = journal
        self._passing = threading.Lock()
        self._passed_at = float("-inf")
        self._last_contact_at: dict[str, float] = {}  # when each replica last answered
        self._at_risk = ""  # the last logged list of the slots that a failover would lose
        self._unanswered = False  # PostgreSQL did not answer the last pass
        self._given_up: dict[str, tuple[float, SlotGivenUp]] = {}  # when and why, by slot
        self._logged: dict[str, str] = {}  # each activity's last changes, which may be repeated
        self._changed = False  # by the pass that is running
        self._consumers = Consumers()
        self._was_primary = False  # in the last pass
        self.losses = FailoverLosses(postgres, state_files, clock, journal)

        # Both as last observed, and empty while PostgreSQL is stopped.
        self.retained_wal: RetainedWal = NOTHING_RETAINED
        self.archiving: Archiving | None = None

    def round(self, seen: Snapshot, replicas: Mapping[str, PeerReport | Unknown]) -> None:
        """Start a pass if one is due."""
        self._last_contact_at = {
            name: peer.at if isinstance(peer, PeerReport) else self._last_contact_at.get(name, -math.inf)
            for name, peer in replicas.items()
        }
        self._log_slots_at_risk(seen)
        self.losses.watch(seen)
        self._learn_agents(seen)

        is_busy = seen.job and not indexes.are_being_checked(seen)  # the standbys need a rebuild's WAL
        if not isinstance(seen.server, Server) or is_busy:
            return
        if seen.server.state not in (ServerState.PRIMARY, ServerState.STANDBY):
            self.retained_wal = NOTHING_RETAINED
            self.archiving = None
            return

        is_primary = seen.server.state is ServerState.PRIMARY
        is_just_promoted = is_primary and not self._was_primary
        if self._clock.now() - self._passed_at < EVERY_S and not is_just_promoted:
            return
        if not self._passing.acquire(blocking=False):
            return  # the last pass still runs
        self._passed_at = self._clock.now()
        self._was_primary = is_primary
        running = [*seen.fresh(), *(p.report for p in replicas.values() if isinstance(p, PeerReport))]
        self._workers.start("slots", lambda: self._pass_and_release(seen, running))

    def _learn_agents(self, seen: Snapshot) -> None:
        try:
            self._postgres.learn_agents({r.name: r.ready_slots is not None for r in seen.fresh()})
            self._journal.resolved("naming this node's stream")
        except AgentError as error:
            self._journal.problem("naming this node's stream", error)

    def read_now(self) -> RetainedWal | Unknown:
        """Return this server's slots without waiting for the next pass."""
        found = self._postgres.slots()
        if isinstance(found, Unknown):
            return found
        self.retained_wal = replace(found.kept, covered=self.retained_wal.covered)
        return found.kept

    def _pass_and_release(self, seen: Snapshot, running: Sequence[NodeReport]) -> None:
        try:
            self._pass(seen, running)
        finally:
            self._passing.release()

    def _pass(self, seen: Snapshot, running: Sequence[NodeReport]) -> None:
        found = self._postgres.slots()
        if isinstance(found, Unknown):
            if self._unanswered:  # a single failure may just be a server stopping or starting
                self._journal.problem(WHERE, found)
            self._unanswered = True
            return
        self._unanswered = False
        self._changed = False

        is_settled = self._settle_failover(seen, found)
        self._keep_slots(seen, found)
        self._protect_logical(seen, found, running, is_settled=is_settled)
        self._apply("limiting the slots' WAL to the free space", follow_free_space(found))

        again = self._postgres.slots() if self._changed else found
        if not isinstance(again, Unknown):
            found = again
        self.retained_wal = replace(found.kept, covered=self._consumers.covered(found.kept))
        self.archiving = found.archiving
        self._report_given_up(seen, found)

    def _apply(self, where: str, changes: Iterable[Change]) -> bool:
        """Execute one activity's changes, whatever became of the others'. False if one has failed."""
        changes = tuple(changes)
        text = "; ".join(words for change in changes if (words := _words(change)))
        if text and text != self._logged.get(where):
            self._journal.event("slots", changes=text)
        self._logged[where] = text

        try:
            if changes:
                self._changed = True
                self._postgres.change_slots(changes)
        except AgentError as error:
            self._journal.problem(where, error)
            return False
        self._journal.resolved(where)
        return True

    def _settle_failover(self, seen: Snapshot, found: SlotsSeen) -> bool:
        """True if this is the primary, and it has dealt with what its promotion may have lost."""
        if not found.primary or seen.held_lease is None:
            return False

        where = "stopping the logical replication that a failover has affected"
        self._changed |= self.losses.is_due()
        try:
            self.losses.settle(found, seen.held_lease.epoch)
        except AgentError as error:
            self._journal.problem(where, error)
            return False
        self._journal.resolved(where)
        return True

    def _keep_slots(self, seen: Snapshot, found: SlotsSeen) -> None:
        planned = self._changes(seen, found)
        given_up = _beyond_room(seen, found, planned)
        names = {change.name for change in given_up}
        others = (c for c in planned if not (isinstance(c, AdvanceSlot) and c.name in names))
        if self._apply(WHERE, (*given_up, *others)):
            self._record_given_up(seen, found, planned, names)
            self.losses.record_left_behind(seen, found, [c.name for c in planned if isinstance(c, DropSlot)])

    def _protect_logical(
        self, seen: Snapshot, found: SlotsSeen, running: Sequence[NodeReport], *, is_settled: bool
    ) -> None:
        now = self._clock.now()
        self._apply("holding logical consumers back", self._consumers.hold(seen, found, now))

        # Not before the failover is settled: the old value tells which subscriptions it has affected (C1).
        if is_settled and seen.held_lease is not None and seen.held_lease.item.mode != "async":
            self._apply("making subscriptions wait for the standbys", await_standbys(found))

        unmarked = self._consumers.to_mark(found)
        if seen.held_lease is not None:
            needs = {r.name: 2 if (r.job or "").startswith("clone") else 1 for r in running}
            more = int(bool(unmarked)) + int(_partner_is_missing(seen, found))
            self._apply("keeping WAL senders for the nodes", protect_members(found, needs, more))
        for change in unmarked:
            if self._apply(f"enabling failover for slot {change.name}", [change]):
                self._consumers.record_marked(change)

        holder = serving_holder(seen)
        theirs = holder.kept if holder else None
        self._apply("synchronizing logical slots", self._consumers.anchor(found, theirs, now))

    def _record_given_up(
        self, seen: Snapshot, found: SlotsSeen, planned: Sequence[Change], given_up: set[str]
    ) -> None:
        """Remember each slot that was given up, until its consumer has moved it on."""
        if not _is_paired(seen):
            return

        for slot in found.kept.slots:
            if slot.name in given_up:
                why = f"it retained more WAL than the {found.free_bytes >> 20} MiB that were still free"
            elif slot.lost and slot.name == slot_name(SLOT_OWNER):
                why = "it exceeded max_slot_wal_keep_size"
            else:
                if any(isinstance(c, AdvanceSlot) and c.name == slot.name for c in planned):
                    self._forget_given_up(slot.name)
                continue

            error = SlotGivenUp.about(
                f"replication slot {slot.name} on {seen.me.name}",
                value=f"given up, because {why}",
                expected="a slot that retains its consumer's WAL",
                hint=DROPPED if slot.logical else SlotGivenUp.remedy,
            )
            self._given_up[slot.name] = (seen.now, error)

    def _report_given_up(self, seen: Snapshot, found: SlotsSeen) -> None:
        slots = {slot.name: slot for slot in found.kept.slots}
        for name, (at, error) in list(self._given_up.items()):
            is_over = slots[name].active if name in slots else seen.now - at > DROPPED_REPORTED_S
            if is_over or not _is_paired(seen):
                self._forget_given_up(name)
            else:
                self._journal.problem(f"slot {name}", error)

    def _forget_given_up(self, name: str) -> None:
        self._given_up.pop(name, None)
        self._journal.resolved(f"slot {name}")

    def _changes(self, seen: Snapshot, found: SlotsSeen) -> tuple[Change, ...]:
        holder = serving_holder(seen)
        theirs = holder.kept if holder else None
        silent_s = {name: seen.now - at for name, at in self._last_contact_at.items()}
        leads = i_am_the_standby_leader(seen)
        item = seen.item()

        replicas = replicas_served(replace(found, primary=found.primary or leads), silent_s, theirs)
        names = [*(member.name for member in seen.others), *replicas]
        if seen.partner is not None and _is_paired(seen):
            far = [lsn for name, lsn in found.flushed.items() if _is_of(seen.partner.cluster, name)]
            found = replace(found, flushed={**found.flushed, SLOT_OWNER: min(far, default=0)})
            if item or found.kept.of(SLOT_OWNER):
                names.append(SLOT_OWNER)

        upstream = holder.name if holder else ""
        if leads:
            upstream = SLOT_OWNER
        return plan(found, () if seen.me.replica else names, upstream, theirs, leads=leads)

    def _log_slots_at_risk(self, seen: Snapshot) -> None:
        """Log which logical slots a failover would lose, whenever that changes."""
        lost = logical_slots_at_risk(seen)
        text = "; ".join(f"{name} would lose {', '.join(slots)}" for name, slots in sorted(lost.items()))
        if text != self._at_risk:
            self._at_risk = text
            self._journal.event("logical-slots-at-risk", slots=text or "none")


def _is_paired(seen: Snapshot) -> bool:
    """True also while the lease is unknown."""
    if seen.partner is None:
        return False
    item = seen.item()
    return item is None or item.is_paired


def _beyond_room(
    seen: Snapshot, found: SlotsSeen, planned: Sequence[Change]
) -> tuple[AdvanceSlot | DropSlot, ...]:
    is_limit_high = _is_paired(seen) or found.obeys_limit
    if not is_limit_high or not isinstance(seen.server, Server):
        return ()
    end = seen.server.received_lsn if found.primary else seen.server.replayed_lsn
    item = seen.item()
    follows = not found.primary and item is not None and item.follows
    return within_room(found, planned, end, follows=follows)


def _is_of(cluster: str, application_name: str) -> bool:
    return application_name.startswith((f"{cluster}.", f"{CLONE}{cluster}."))


def _partner_is_missing(seen: Snapshot, found: SlotsSeen) -> bool:
    """True if this is a writer whose partner may be waiting for a WAL sender."""
    if seen.partner is None or not found.primary or not _is_paired(seen):
        return False
    return not any(_is_of(seen.partner.cluster, name) for name in found.flushed)


def _words(change: Change) -> str:
    """Describe a change for the journal; empty if it is routine, or logged elsewhere."""
    words = ""
    match change:
        case changes_of.CreateSlot(name):
            words = f"create {name}"
        case DropSlot(name):
            words = f"drop {name}"
        case changes_of.HoldConsumers(slots):
            words = f"logical consumers wait for {', '.join(slots) or 'no standby'}"
        case changes_of.RaiseReceiverTimeout():
            words = "raise wal_receiver_timeout for subscriptions"
        case changes_of.SynchronizeSlots(on):
            words = f"{'start' if on else 'stop'} synchronizing logical slots"
        case changes_of.EnableFailover(name, pid):
            words = f"enable failover for {name}{', and terminate its WAL sender' if pid else ''}"
        case changes_of.AwaitStandbys(subscriptions):
            words = f"set synchronous_commit = on for {', '.join(one.name for one in subscriptions)}"
        case changes_of.EndStream(stream):
            words = f"terminate WAL sender {stream.pid}, whose client has the name of {stream.counts_as}"
        case changes_of.LimitClientStreams(most):
            words = f"terminate the clients' WAL senders beyond the oldest {most}, to free one for a node"
        case changes_of.Checkpoint():
            words = "checkpoint, because slots retain WAL on a volume that is almost full"
    return words
