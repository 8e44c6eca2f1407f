"""Reconcile this node's replication slots in the background, one pass at a time."""

from __future__ import annotations

import math
import threading
from collections.abc import Mapping, Sequence
from dataclasses import replace

from failover_agent.core.backup.archiving import Archiving
from failover_agent.core.facts.node import i_am_the_standby_leader
from failover_agent.core.facts.peers import serving_holder
from failover_agent.core.failover.logical_loss import logical_slots_at_risk
from failover_agent.core.model import PeerReport, Server, ServerState, Unknown
from failover_agent.core.regions.partner import SLOT_OWNER
from failover_agent.core.replication.slots import (
    NOTHING_RETAINED,
    AdvanceSlot,
    Change,
    CreateSlot,
    DropSlot,
    HoldConsumers,
    RaiseReceiverTimeout,
    RetainedWal,
    SlotsSeen,
    SynchronizeSlots,
    plan,
    replicas_served,
    slot_name,
    within_room,
)
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError, SlotGivenUp
from failover_agent.journal import Journal
from failover_agent.ports import Clock, Postgres
from primacy.common.threads import Workers

EVERY_S = 2.0
WHERE = "keeping replication slots"
DROPPED = "The slot was dropped. Create it again in the writer; its consumer needs a new copy of the data."
DROPPED_REPORTED_S = 3600.0  # nothing shows that an operator has seen it


class SlotKeeper:
    """Creates, advances and drops this node's slots, and knows how much WAL they retain.

    Threads: the loop calls `round`, which starts each pass on a worker. `_passing` is held from then until
    the pass ends, so passes never overlap; it guards `_unanswered` and `_given_up`. Any thread may call
    `read_now`, and read `retained_wal` and `archiving`, which are replaced as a whole.
    """

    def __init__(self, postgres: Postgres, clock: Clock, workers: Workers, journal: Journal) -> None:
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

        if not isinstance(seen.server, Server) or seen.job:
            return
        if seen.server.state not in (ServerState.PRIMARY, ServerState.STANDBY):
            self.retained_wal = NOTHING_RETAINED
            self.archiving = None
            return

        if self._clock.now() - self._passed_at < EVERY_S:
            return
        if not self._passing.acquire(blocking=False):
            return  # the last pass still runs
        self._passed_at = self._clock.now()
        self._workers.start("slots", lambda: self._pass_and_release(seen))

    def read_now(self) -> RetainedWal | Unknown:
        """Return this server's slots without waiting for the next pass."""
        found = self._postgres.slots()
        if isinstance(found, Unknown):
            return found
        self.retained_wal = found.kept
        return found.kept

    def _pass_and_release(self, seen: Snapshot) -> None:
        try:
            self._pass(seen)
        finally:
            self._passing.release()

    def _pass(self, seen: Snapshot) -> None:
        found = self._postgres.slots()
        if isinstance(found, Unknown):
            if self._unanswered:  # a single failure may just be a server stopping or starting
                self._journal.problem(WHERE, found)
            self._unanswered = True
            return
        self._unanswered = False

        planned = self._changes(seen, found)
        given_up = _beyond_room(seen, found, planned)
        names = {change.name for change in given_up}
        others = (c for c in planned if not (isinstance(c, AdvanceSlot) and c.name in names))
        changes = (*given_up, *others)

        if changes:
            try:
                self._postgres.change_slots(changes)
                self._journal.resolved(WHERE)
                self._record_given_up(seen, found, planned, names)
            except AgentError as error:
                self._journal.problem(WHERE, error)
            self._log_changes(changes)
            again = self._postgres.slots()
            if not isinstance(again, Unknown):
                found = again
        else:
            self._journal.resolved(WHERE)

        self.retained_wal = found.kept
        self.archiving = found.archiving
        self._report_given_up(seen, found)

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

    def _log_changes(self, changes: tuple[Change, ...]) -> None:
        descriptions = [_words(change) for change in changes if not isinstance(change, AdvanceSlot)]
        if descriptions:
            self._journal.event("slots", changes="; ".join(descriptions))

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
    if not _is_paired(seen) or not isinstance(seen.server, Server):
        return ()
    end = seen.server.received_lsn if found.primary else seen.server.replayed_lsn
    item = seen.item()
    follows = not found.primary and item is not None and item.follows
    return within_room(found, planned, end, follows=follows)


def _is_of(cluster: str, application_name: str) -> bool:
    return application_name.startswith((f"{cluster}.", f"clone-{cluster}."))


def _words(change: Change) -> str:
    match change:
        case CreateSlot(name):
            return f"create {name}"
        case DropSlot(name):
            return f"drop {name}"
        case AdvanceSlot(name, _):
            return f"advance {name}"
        case HoldConsumers(slots):
            return f"logical consumers wait for {', '.join(slots) or 'no standby'}"
        case RaiseReceiverTimeout():
            return "raise wal_receiver_timeout for subscriptions"
        case SynchronizeSlots(on):
            return f"{'start' if on else 'stop'} synchronizing logical slots"
