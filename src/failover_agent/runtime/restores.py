"""Remembers the order to put the cluster back to an earlier moment, through every death of the agent (B1)."""

from __future__ import annotations

import threading
from typing import NoReturn

from failover_agent.core.backup.restoring import Restoring, from_plain
from failover_agent.core.replication.delayed_standby import Replayed
from failover_agent.errors import BackupsOff, RestoreRefused
from failover_agent.ports import Clock, Progress, StateFiles
from failover_agent.runtime.journal import Journal
from failover_agent.runtime.lease.keeper import Keeper

NOTE = "restoring"


class NoInPlaceRestore:
    """Implements `ports.InPlaceRestore` where there are no backups."""

    def archive_all(self, timeout_s: float) -> tuple[str, int]:  # noqa: ARG002  # as the port has it
        _refuse()

    def restore(self, order: Restoring, named: int, progress: Progress) -> None:  # noqa: ARG002  # likewise
        _refuse()

    def replay(self, order: Restoring, progress: Progress) -> None:  # noqa: ARG002  # likewise
        _refuse()

    def replayed(self) -> Replayed:
        _refuse()

    def discard_abandoned(self, upstream: str, *, half_restored: bool) -> None:
        pass


def _refuse() -> NoReturn:
    raise BackupsOff.about("way back", value="there are no backups", expected="some", hint=BackupsOff.remedy)


class Restores:
    def __init__(self, notes: StateFiles, keeper: Keeper, clock: Clock, journal: Journal) -> None:
        self._notes, self._keeper, self._clock, self._journal = notes, keeper, clock, journal
        found = notes.load(NOTE)
        self.order: Restoring | None = from_plain(found) if found else None  # the last one, over or not
        self._heard_at: float | None = None
        self._taking = threading.Lock()

    def is_half_made(self) -> bool:
        return self.order is not None and self.order.is_half_made

    def heard(self) -> None:
        """The primary and its delayed standby have just spoken about the order."""
        self._heard_at = self._clock.now()

    def unheard_s(self) -> float:
        """Since then, or since this life first looked; 0 where there is no such order."""
        if self.order is None or not self.order.by or self.order.is_over:
            return 0.0
        now = self._clock.now()
        if self._heard_at is None:
            self._heard_at = now
        return now - self._heard_at

    def take(self, order: Restoring) -> Restoring:
        """Note what the primary wants, once; as far as it is, where it was asked for before."""
        with self._taking:
            if self.order is not None and self.order.ordered_at == order.ordered_at:
                return self.order
            return self.note(order)

    def advance(self, order: Restoring) -> Restoring:
        """Note the progress of a restore job. Raises RestoreRefused if its order was replaced meanwhile."""
        with self._taking:
            self.refuse_replaced(order)
            return self.note(order)

    def refuse_replaced(self, order: Restoring) -> None:
        if self.order is not None and self.order.ordered_at != order.ordered_at:
            raise RestoreRefused(
                f"the restore to {order.until} was replaced", hint="Nothing to do: the new one begins."
            )

    def replace(self, new: Restoring) -> bool:
        """Whether `new` took the place of an order that is not verified yet. Raises AgentError."""
        with self._taking:
            old = self.order
            if old is None or not old.can_be_given_up:
                return False
            left = {"left": old.left, "left_timeline": old.left_timeline, "left_lsn": old.left_lsn}
            self.note(new.but(step="files", pauses=old.pauses, **left))
            return True

    def note(self, order: Restoring) -> Restoring:
        """Durable when it returns. Raises AgentError."""
        self._notes.save(NOTE, order.plain())
        self.order = order
        self._journal.event("restore", step=order.step, until=order.until, why=order.why)
        return order

    def promoted(self) -> None:
        """The lease names the timeline of what was restored: from now on it is the cluster's data.

        Raises AgentError, and then nobody is let in: what clients write could be restored away.
        """
        if self.order is not None and self.order.step == "ready":
            self.note(self.order.but(step="done", ended_at=self._clock.wall()))

    def replaced(self) -> None:
        """The data directory is a copy of another node's. Raises AgentError."""
        if self.order is not None and self.order.is_half_made:
            self.note(self.order.but(step="given up", pauses=False))

    def leave(self) -> None:
        """This delayed standby follows the primary again. Raises AgentError."""
        if self.order is not None and not self.order.is_over:
            self.note(self.order.but(step="given up", pauses=False))

    def round(self) -> None:
        """End the pause that the order began, once clients are let in again."""
        order, mine = self.order, self._keeper.mine()
        if order is None or not order.pauses or not order.is_over or mine is None:
            return
        if order.step == "handed" and mine.epoch > order.epoch + 1:
            self.note(order.but(pauses=False))  # who was given the lease ended that pause
            return
        if self._keeper.serving_epoch() != mine.epoch:
            return
        if not mine.item.paused or self._keeper.write_pause(mine.epoch, ""):
            self.note(order.but(pauses=False))
