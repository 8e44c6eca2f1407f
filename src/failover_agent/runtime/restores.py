"""Persist the state of an in-place point-in-time recovery across agent crashes (B1)."""

from __future__ import annotations

import threading

from failover_agent.core.backup.restoring import Restoring, from_plain
from failover_agent.errors import AgentError, RestoreRefused
from failover_agent.journal import Journal
from failover_agent.killpoints import crash_point
from failover_agent.ports import Clock, InPlaceRestore, StateFiles
from failover_agent.runtime.carry_over import CarryOver
from failover_agent.runtime.lease.keeper import LeaseKeeper
from failover_agent.runtime.pacemaker.requests import PacemakerRequests

NOTE = "restoring"
RESUMING = "resuming failover after the restore"


class Restores:
    def __init__(
        self, notes: StateFiles, server: InPlaceRestore, keeper: LeaseKeeper, clock: Clock, journal: Journal
    ) -> None:
        self.roles = CarryOver(notes, server, journal)
        self._notes, self._keeper, self._clock, self._journal = notes, keeper, clock, journal
        found = notes.load(NOTE)
        self.order: Restoring | None = from_plain(found) if found else None  # the latest, finished or not
        self._heard_at: float | None = None
        self._taking = threading.Lock()

    def is_half_made(self) -> bool:
        return self.order is not None and self.order.is_half_made

    def record_contact(self) -> None:
        """Record that the primary and its delayed standby have just communicated about the restore."""
        self._heard_at = self._clock.now()

    def unheard_s(self) -> float:
        """Return the time since that contact, or since this run first asked; 0 without such a restore."""
        if self.order is None or not self.order.by or self.order.is_over:
            return 0.0
        now = self._clock.now()
        if self._heard_at is None:
            self._heard_at = now
        return now - self._heard_at

    def take(self, order: Restoring) -> Restoring:
        """Save the primary's request. If it is a repeat, return the saved one with its progress."""
        with self._taking:
            if self.order is not None and self.order.ordered_at == order.ordered_at:
                return self.order
            return self.note(order)

    def advance(self, order: Restoring) -> Restoring:
        """Save the progress of a restore job. Raises RestoreRefused if a newer request has replaced it."""
        with self._taking:
            self.refuse_replaced(order)
            return self.note(order)

    def refuse_replaced(self, order: Restoring) -> None:
        if self.order is not None and self.order.ordered_at != order.ordered_at:
            raise RestoreRefused(
                f"the restore to {order.until} was replaced", hint="No action is needed: the new one starts."
            )

    def replace(self, new: Restoring) -> bool:
        """Replace a restore that is not verified yet with `new`. True if replaced. Raises AgentError."""
        with self._taking:
            old = self.order
            if old is None or not old.can_be_given_up:
                return False
            left = {"left": old.left, "left_timeline": old.left_timeline, "left_lsn": old.left_lsn}
            self.note(new.but(step="files", pauses=old.pauses, **left))
            return True

    def note(self, order: Restoring) -> Restoring:
        """Save the restore's state durably. Raises AgentError."""
        self._notes.save(NOTE, order.plain())
        self.order = order
        self.roles.is_applied = False
        if order.is_over:
            self.roles.end()
        self._journal.event("restore", step=order.step, until=order.until, why=order.why)
        return order

    def reapply_roles(self) -> None:
        """Give a promoted server the current roles, if its data was restored. Raises AgentError."""
        item = self._keeper.latest()
        self.roles.apply(self.order, item.system_identifier if item else "")

    def mark_done(self) -> None:
        """Mark the restore as done, because the lease names its timeline.

        Raises AgentError; no client may then be admitted, since a repeated restore would discard its writes.
        """
        self.reapply_roles()
        if self.order is not None and self.order.step == "ready":
            self.note(self.order.but(step="done", ended_at=self._clock.wall()))

    def abandon_after_clone(self) -> None:
        """Abandon an unfinished restore, because the data directory was cloned. Raises AgentError."""
        if self.order is not None and self.order.is_half_made:
            self.note(self.order.but(step="given up", pauses=False))

    def leave(self) -> None:
        """Abandon the restore, so that this delayed standby follows the primary again. Raises AgentError."""
        if self.order is not None and not self.order.is_over:
            self.note(self.order.but(step="given up", pauses=False))

    def is_recent(self, within_s: float) -> bool:
        """True during a restore, and for this long after it is done."""
        order = self.order
        return order is not None and (not order.is_over or self._clock.wall() < order.ended_at + within_s)

    def resume_failover(self, epoch: int, pacemaker: PacemakerRequests) -> bool:
        """End the pause, and return whether the lease shows that. Raises AgentError.

        Pacemaker's maintenance mode ends first: after a crash, only the lease shows what is left to do.
        """
        pacemaker.set_maintenance_mode(False)
        crash_point("managed-before-resume")
        return self._keeper.write_pause(epoch, "")

    def _close_if_overtaken(self, me: str) -> None:
        """End this node's request once another has the lease, so that it does not act on a later pause."""
        order, item = self.order, self._keeper.latest()
        if order is None or item is None or item.epoch <= order.epoch or item.last_holder == me:
            return
        if order.step in ("ordered", "waits"):
            self.advance(order.but(step="refused", why="another node has taken over", pauses=False))
        elif order.pauses and order.step in ("done", "refused"):
            self.advance(order.but(pauses=False))

    def round(self, me: str, pacemaker: PacemakerRequests) -> None:
        """Resume failover once clients are admitted again, if the restore paused it."""
        try:
            self._close_if_overtaken(me)
        except AgentError as error:
            self._journal.problem(RESUMING, error)
        order, mine = self.order, self._keeper.mine()
        if order is None or not order.pauses or not order.is_over or mine is None:
            return
        if order.step == "handed" and mine.epoch > order.epoch + 1:
            self.note(order.but(pauses=False))  # the node that received the lease ended that pause
            return
        if self._keeper.serving_epoch() != mine.epoch:
            return
        try:
            if not mine.item.paused or self.resume_failover(mine.epoch, pacemaker):
                self.note(order.but(pauses=False))
                self._journal.resolved(RESUMING)
        except AgentError as error:
            self._journal.problem(RESUMING, error)
