"""Stop the logical replication that would silently skip changes after a failover (C1, C4).

A node records what it may lack before it claims the lease. Once it is the primary, it disables the
subscriptions and drops the slots whose positions may be beyond its WAL. That is done in the background: a
worker or consumer that resumes a moment earlier is stopped all the same.
"""

from __future__ import annotations

import math
from collections.abc import Collection
from dataclasses import dataclass, replace

from failover_agent import json_values
from failover_agent.core.facts.peers import serving_holder
from failover_agent.core.failover.logical_loss import Lacks, claimant_lacks
from failover_agent.core.model import LeaseSeen
from failover_agent.core.replication.slots import (
    NOTHING_RETAINED,
    PREFIX,
    DisableSubscriptions,
    DropSlot,
    RetainedWal,
    SlotsSeen,
    Subscription,
    lost_by_promotion,
)
from failover_agent.core.replication.subscriptions import may_have_skipped
from failover_agent.core.snapshot import Snapshot
from failover_agent.errors import AgentError, SubscriptionDisabled
from failover_agent.journal import Journal
from failover_agent.ports import Clock, Postgres, StateFiles

STATE_FILE = "failover-losses"  # in state_dir: it must survive a reboot
WHERE = "recording what a failover may have lost"
PGLOGICAL_REPORTED_S = 24 * 3600.0  # its catalog is in each database, so no pass sees a repair


@dataclass(frozen=True, slots=True)
class _Saved:
    epoch: int = 0  # the first in which this node would be the primary that `lacks` commits
    lacks: Lacks = Lacks.NOTHING
    disabled: tuple[int, ...] = ()  # the subscriptions' OIDs
    pglogical: tuple[str, ...] = ()  # the disabled subscriptions of that extension
    disabled_at: float = 0.0  # in Unix time


class FailoverLosses:
    """The loop calls `watch` and `before_claim`, which save only while this node is not the primary. The
    slots' worker calls `settle` while it is. There is no lock: `_saved` is replaced as a whole."""

    def __init__(self, postgres: Postgres, state_files: StateFiles, clock: Clock, journal: Journal) -> None:
        self._postgres = postgres
        self._state_files = state_files
        self._clock = clock
        self._journal = journal
        self._saved = json_values.decode(_Saved, state_files.load(STATE_FILE) or {})
        self._covered = (0, -math.inf)  # the epoch and time of the last report that consumers wait for us
        self._predecessors = NOTHING_RETAINED  # the slots of the last primary that this node has followed
        self._reported: set[str] = set()

    def watch(self, seen: Snapshot) -> None:
        """Follow the primary's reports, and notice a takeover from the partner, which any node may finish."""
        item = seen.held_lease.item if seen.held_lease else seen.item()
        if item is None:
            return

        holder = serving_holder(seen)
        is_served = holder is not None and not item.follows
        if holder is not None and is_served:
            self._predecessors = holder.kept
            at = next((peer.at for peer in seen.peer_reports if peer.report.name == holder.name), -math.inf)
            if seen.me.name in holder.kept.covered:
                self._covered = (item.epoch, at)

        state = item.pairing.state if item.pairing else ""
        if item.follows:
            self._predecessors = NOTHING_RETAINED
        if state == "taking over":
            self._save(_Saved(item.epoch, Lacks.CONSUMED))
        elif state == "standby" or (is_served and item.epoch >= self._saved.epoch):
            self._save(_Saved())

    def before_claim(self, seen: Snapshot, lease: LeaseSeen) -> None:
        """Record what this node may lack."""
        epoch, covered_at = self._covered
        lacks = claimant_lacks(seen, lease, covered_at if epoch == lease.item.epoch else -math.inf)
        if self._saved.epoch <= lease.item.epoch:  # not a failed claim of this lease
            lacks = max(lacks, self._saved.lacks)
        if lacks or self._saved.lacks:
            self._save(replace(self._saved, epoch=lease.item.epoch + 1, lacks=lacks))

    def is_due(self) -> bool:
        return bool(self._saved.lacks)

    def settle(self, found: SlotsSeen, epoch: int) -> None:
        """Do what is due on this primary. Every step can be repeated. Raises AgentError."""
        lacks = self._saved.lacks
        inherited = (slot.name for slot in found.kept.slots if slot.synced or slot.left_over)
        ahead = [name for name in inherited if lacks is Lacks.CONSUMED and not name.startswith(PREFIX)]
        if lost := {*ahead, *lost_by_promotion(self._predecessors, found.kept)}:
            self._journal.event("slots-lost", epoch=epoch, slots=",".join(sorted(lost)))
        if self._predecessors is not NOTHING_RETAINED and (kept := _logical_names(found.kept)):
            self._journal.event("slots-kept", epoch=epoch, slots=",".join(sorted(kept)))
        self._predecessors = NOTHING_RETAINED
        if not lacks:
            self._report(found)
            return

        self._disable(may_have_skipped(found, lacks_acknowledged=lacks >= Lacks.ACKNOWLEDGED))
        if ahead:
            self._postgres.change_slots([DropSlot(name) for name in ahead])
        if found.has_pglogical:
            self._disable_pglogical()
        self._save(replace(self._saved, lacks=Lacks.NOTHING))

    def record_left_behind(self, seen: Snapshot, found: SlotsSeen, dropped: Collection[str]) -> None:
        """Name a former primary's slots that the primary lacks. That one may never have heard of them."""
        item, holder = seen.item(), serving_holder(seen)
        if item is None or holder is None:
            return

        own = {slot.name for slot in found.kept.slots if slot.left_over and slot.name in dropped}
        if missing := own - _logical_names(holder.kept):
            self._journal.event("slots-left-behind", epoch=item.epoch, slots=",".join(sorted(missing)))

    def _disable(self, subscriptions: tuple[Subscription, ...]) -> None:
        if not subscriptions:
            return

        oids = {*self._saved.disabled, *(one.oid for one in subscriptions)}
        self._save(replace(self._saved, disabled=tuple(sorted(oids))))
        self._postgres.change_slots([DisableSubscriptions(subscriptions)])
        self._log([f"{one.name} in {one.database}" for one in subscriptions])

    def _disable_pglogical(self) -> None:
        if names := self._postgres.disable_pglogical():
            self._save(replace(self._saved, pglogical=names, disabled_at=self._clock.wall()))
            self._log(list(names))

    def _log(self, names: list[str]) -> None:
        self._journal.event("subscriptions-disabled", count=len(names), names=", ".join(names))

    def _report(self, found: SlotsSeen) -> None:
        """Report each subscription that was disabled here, until an operator has dropped or enabled it."""
        saved = self._saved
        left = [one for one in found.subscriptions if one.oid in saved.disabled and not one.enabled]
        is_recent = self._clock.wall() - saved.disabled_at < PGLOGICAL_REPORTED_S
        pglogical = saved.pglogical if is_recent else ()
        self._save(replace(saved, disabled=tuple(sorted(one.oid for one in left)), pglogical=pglogical))

        names = {*(f"{one.name} in {one.database}" for one in left), *pglogical}
        for name in self._reported - names:
            self._journal.resolved(f"subscription {name}")
        self._reported = names
        for name in sorted(names):
            error = SubscriptionDisabled.about(
                f"subscription {name}",
                value="disabled, because the failover may have lost changes that it had confirmed",
                expected="a subscription that has every change of its publisher",
                hint=SubscriptionDisabled.remedy,
            )
            self._journal.problem(f"subscription {name}", error)

    def _save(self, saved: _Saved) -> None:
        """A failure must not delay a failover, and this run of the agent still knows."""
        if saved == self._saved:
            return

        self._saved = saved
        try:
            self._state_files.save(STATE_FILE, json_values.encode(saved))
            self._journal.resolved(WHERE)
        except AgentError as error:
            self._journal.problem(WHERE, error)


def _logical_names(kept: RetainedWal) -> set[str]:
    return {slot.name for slot in kept.slots if slot.is_lasting_logical}
