"""Persist the state of an in-place point-in-time recovery across agent crashes (B1)."""

from __future__ import annotations

import threading

from failover_agent.core.backup.restoring import Restoring, from_plain
from failover_agent.errors import AgentError, RestoreRefused
from failover_agent.journal import Journal
from failover_agent.killpoints import crash_point
from failover_agent.ports import Clock, InPlaceRestore, Progress, StateFiles
from failover_agent.runtime.lease.keeper import LeaseKeeper
from failover_agent.runtime.pacemaker.requests import PacemakerRequests
from failover_agent.runtime.saved_roles import SavedRoles

STATE_FILE = "restoring"
RESUMING = "resuming failover after the restore"
# The roles count as blocked after this many failures, once they have lasted this long.
ROLES_ATTEMPTS = 3
ROLES_PATIENCE_S = 60.0


class Restores:
    """The latest restore request with its progress, and the roles saved for it.

    Threads: the loop, the restore's job and operators' requests all change it, and any thread may read
    `request`, which is replaced as a whole. `_taking` makes the check and the save of `take`, `advance` and
    `replace` one step, so that a job cannot overwrite a newer request. `save` itself takes no lock.
    """

    def __init__(
        self,
        state_files: StateFiles,
        server: InPlaceRestore,
        keeper: LeaseKeeper,
        clock: Clock,
        journal: Journal,
    ) -> None:
        self.roles = SavedRoles(state_files, server, journal)
        self._state_files = state_files
        self._keeper = keeper
        self._clock = clock
        self._journal = journal
        found = state_files.load(STATE_FILE)
        self.request: Restoring | None = from_plain(found) if found else None  # the latest, finished or not
        self._last_contact_at: float | None = None
        self._roles_failed_at: list[float] = []
        self._taking = threading.Lock()

    def is_half_made(self) -> bool:
        return self.request is not None and self.request.is_half_made

    def record_contact(self) -> None:
        """Record that the primary and its delayed standby have just communicated about the restore."""
        self._last_contact_at = self._clock.now()

    def since_contact_s(self) -> float:
        """Return the time since that contact, or since this run first asked; 0 without such a restore."""
        if self.request is None or not self.request.by or self.request.is_over:
            return 0.0

        now = self._clock.now()
        if self._last_contact_at is None:
            self._last_contact_at = now
        return now - self._last_contact_at

    def take(self, request: Restoring) -> Restoring:
        """Save the primary's request. If it is a repeat, return the saved one with its progress."""
        with self._taking:
            if self.request is not None and self.request.ordered_at == request.ordered_at:
                return self.request
            return self.save(request)

    def advance(self, request: Restoring) -> Restoring:
        """Save the progress of a restore job. Raises RestoreRefused if a newer request has replaced it."""
        with self._taking:
            self.refuse_replaced(request)
            return self.save(request)

    def refuse_replaced(self, request: Restoring) -> None:
        if self.request is not None and self.request.ordered_at != request.ordered_at:
            raise RestoreRefused(
                f"the restore to {request.until} was replaced",
                hint="No action is needed: the new one starts.",
            )

    def replace(self, new: Restoring) -> bool:
        """Replace a restore that is not verified yet with `new`. True if replaced. Raises AgentError."""
        with self._taking:
            old = self.request
            if old is None or not old.can_be_given_up:
                return False
            left = {"left": old.left, "left_timeline": old.left_timeline, "left_lsn": old.left_lsn}
            self.save(new.but(step="files", pauses=old.pauses, **left))
            return True

    def save(self, request: Restoring) -> Restoring:
        """Save the restore's state durably. Raises AgentError."""
        self._state_files.save(STATE_FILE, request.plain())
        self.request = request
        self.roles.is_applied = False
        self.roles.blocked = ""
        self.roles.accepts_old = False
        self._roles_failed_at = []
        if request.is_over:
            self.roles.end()
        self._journal.event("restore", step=request.step, until=request.until, why=request.why)
        return request

    def roles_are_due(self) -> bool:
        """True while no client may be admitted, because restored data lacks the current roles."""
        return self.roles.is_due(self.request, self._system_identifier())

    def may_lack_roles_or_mark(self) -> bool:
        """True until restored data has the current roles (B1) and the mark for its indexes (I1)."""
        is_ready = self.request is not None and self.request.step == "ready"
        return is_ready or self.roles_are_due()

    def reapply_roles(self, progress: Progress) -> None:
        """Give a promoted server the current roles. Only the operator can waive them. Raises AgentError."""
        try:
            self.roles.apply(self.request, self._system_identifier(), progress)
        except AgentError as error:
            failed_at = self._roles_failed_at
            failed_at.append(self._clock.now())
            del failed_at[1:-ROLES_ATTEMPTS]
            if len(failed_at) < ROLES_ATTEMPTS or failed_at[-1] - failed_at[0] < ROLES_PATIENCE_S:
                raise
            if not self.roles.may_be_old(self.request):
                self.roles.blocked = str(error.args[0])
                raise
            self.roles.skip(self.request, str(error.args[0]))
        self._roles_failed_at = []

    def _system_identifier(self) -> str:
        item = self._keeper.latest()
        return item.system_identifier if item else ""

    def mark_done(self) -> None:
        """Mark the restore as done, because it has the roles, and the lease names its timeline.

        Raises AgentError; no client may then be admitted, since a repeated restore would discard its writes.
        """
        if self.request is not None and self.request.step == "ready":
            self.save(self.request.but(step="done", ended_at=self._clock.wall()))

    def abandon_after_clone(self) -> None:
        """Abandon an unfinished restore, because the data directory was cloned. Raises AgentError."""
        if self.request is not None and self.request.is_half_made:
            self.save(self.request.but(step="given up", pauses=False))

    def leave(self) -> None:
        """Abandon the restore, so that this delayed standby follows the primary again. Raises AgentError."""
        if self.request is not None and not self.request.is_over:
            self.save(self.request.but(step="given up", pauses=False))

    def is_recent(self, within_s: float) -> bool:
        """True during a restore, and for this long after it is done."""
        request = self.request
        if request is None:
            return False
        return not request.is_over or self._clock.wall() < request.ended_at + within_s

    def resume_failover(self, epoch: int, pacemaker: PacemakerRequests) -> bool:
        """End the pause, and return whether the lease shows that. Raises AgentError.

        Pacemaker's maintenance mode ends first: after a crash, only the lease shows what is left to do.
        """
        pacemaker.set_maintenance_mode(False)
        crash_point("managed-before-resume")
        return self._keeper.write_pause(epoch, "")

    def _close_if_overtaken(self, me: str) -> None:
        """End this node's request once another has the lease, so that it does not act on a later pause."""
        request = self.request
        item = self._keeper.latest()
        if request is None or item is None:
            return
        is_overtaken = item.epoch > request.epoch and item.last_holder != me
        if not is_overtaken:
            return

        if request.step in ("ordered", "waits"):
            self.advance(request.but(step="refused", why="another node has taken over", pauses=False))
        elif request.pauses and request.step in ("done", "refused"):
            self.advance(request.but(pauses=False))

    def round(self, me: str, pacemaker: PacemakerRequests) -> None:
        """Resume failover once clients are admitted again, if the restore paused it."""
        try:
            self._close_if_overtaken(me)
        except AgentError as error:
            self._journal.problem(RESUMING, error)

        request = self.request
        held_lease = self._keeper.held_lease()
        if request is None or held_lease is None:
            return
        has_left_a_pause = request.pauses and request.is_over
        if not has_left_a_pause:
            return

        # The node that received the lease has ended that pause.
        was_resumed_elsewhere = request.step == "handed" and held_lease.epoch > request.epoch + 1
        try:
            if was_resumed_elsewhere:
                self.save(request.but(pauses=False))
                self._journal.resolved(RESUMING)
                return
            if self._keeper.serving_epoch() != held_lease.epoch:
                return

            is_resumed = not held_lease.item.paused
            if not is_resumed:
                is_resumed = self.resume_failover(held_lease.epoch, pacemaker)
            if is_resumed:
                self.save(request.but(pauses=False))
                self._journal.resolved(RESUMING)
        except AgentError as error:
            self._journal.problem(RESUMING, error)
