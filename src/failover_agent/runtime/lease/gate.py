"""Drive the gate: either closed, or open for one epoch and role until a deadline (G4 to G7).

Invariant (G6, G7): the gate opens for an epoch and role only if every socket on PostgreSQL's port has been
destroyed since it last closed. So no read-only session survives a promotion, and no leftover process from an
earlier role can send a stale acknowledgement.

A primary without the clients goes through the same states, but the kernel's gate stays closed (T1).
"""

from __future__ import annotations

import math
import threading
from collections.abc import Callable
from enum import Enum

from failover_agent.errors import GateFailed
from failover_agent.journal import Journal
from failover_agent.ports import Gate


class GateRole(Enum):
    """PostgreSQL's role while the gate is open."""

    PRIMARY = "primary"
    STANDBY = "standby"


class Gatekeeper:
    """Tracks the epoch and role that the gate is open for, and the last deadline set in the kernel.

    `lock` also guards the lease state, so the gate cannot open after the lease is lost. It is held for kernel
    calls, which take milliseconds, and never for DynamoDB calls.

    Threads: all that call the `LeaseKeeper`, and the loop for a standby's readers. Every method that changes
    the gate takes `lock`. `resume` runs at the start, and the queries that take no lock may be outdated.
    """

    def __init__(self, gate: Gate, journal: Journal, last_resort: Callable[[], None]) -> None:
        self.lock = threading.RLock()
        self.serving_epoch = 0  # the epoch in which this node serves as primary; 0: none
        self.reading_epoch = 0  # the epoch in which it admits readers as a standby; 0: none
        self.admits: Callable[[], bool] = lambda: True  # whether a primary may have clients now (T1)
        self._withheld = False  # the kernel's gate was closed, and left so, for that reason
        self._gate = gate
        self._journal = journal
        self._last_resort = last_resort  # for a gate that can be neither closed nor restored
        self._ends = 0.0  # the deadline last set; 0: closed; inf: the previous run's, which is unknown
        self._behind = False  # the kernel's table differs from what was last set
        self._cleared: tuple[GateRole, int] | None = None  # role and epoch for which old sockets are gone

    def clear(self, epoch: int, role: GateRole = GateRole.PRIMARY) -> None:
        """Close the gate and end all sessions, once per epoch and role. Raises GateFailed."""
        with self.lock:
            if self._cleared == (role, epoch):
                return

            self.serving_epoch = 0
            self.reading_epoch = 0
            self._gate.shut()  # first, so that destroyed sessions cannot reconnect
            self._ends = 0.0

            ended = self._gate.end_sessions()
            self._cleared = (role, epoch)
            if ended:
                self._journal.event("sessions-ended", count=ended, before=role.value, epoch=epoch)

    def epoch_as_primary(self) -> int:
        """Return the epoch in which this node serves as primary or is cleared to do so, or 0."""
        cleared = self._cleared
        if serving_epoch := self.serving_epoch:
            return serving_epoch
        if cleared is None:
            return 0

        role, epoch = cleared
        return epoch if role is GateRole.PRIMARY else 0

    def resume(self, epoch: int, role: GateRole) -> None:
        """Keep the sessions of the previous run, which cleared the gate for the same epoch and role."""
        self._cleared = (role, epoch)
        self._ends = math.inf  # the previous run's deadline is unknown

    def may_be_open_at(self, moment: float) -> bool:
        with self.lock:
            return self._ends > moment

    def serve(self, epoch: int, until: float) -> None:
        """Open the gate as primary of `epoch`. Raises GateFailed, in which case the node does not serve."""
        with self.lock:
            if self.serving_epoch == epoch:
                return

            self.clear(epoch)
            self._open_as_primary(until)
            self.serving_epoch = epoch

    def open_for_readers(self, epoch: int, until: float) -> None:
        """Open for readers of a standby that follows `epoch`, or move the deadline. Raises GateFailed."""
        with self.lock:
            if self.serving_epoch:
                return  # open as primary: the keeper's round drives it
            if self.reading_epoch == epoch and self._has_deadline(until):
                return

            self.clear(epoch, GateRole.STANDBY)
            self._open(until)
            self.reading_epoch = epoch

    def can_end_sessions(self) -> bool:
        return self._gate.can_end_sessions()

    def end_reads(self, *, disconnect: bool = False) -> None:
        """Close the gate if this run or the previous one opened it for readers."""
        with self.lock:
            resumed = self._ends == math.inf and not self.epoch_as_primary()
            if self.reading_epoch or resumed:
                self.shut()
                if disconnect:
                    self.disconnect()

    def reads_open(self, now: float) -> bool:
        return self.reading_epoch != 0 and not self._behind and now < self._ends

    def move_deadline(self, epoch: int, until: float) -> None:
        """Move the deadline to `until` if serving `epoch`. A failure is retried on the next call."""
        with self.lock:
            # `_withheld` must be the opposite of `admits()`, or the kernel's gate has yet to follow it (T1).
            is_current = self._has_deadline(until) and self._withheld != self.admits()
            if self.serving_epoch != epoch or is_current:
                return

            try:
                self._open_as_primary(until)
                self._journal.resolved("renewing the gate")
            except GateFailed as error:
                self._journal.problem("renewing the gate", error)

    def shorten(self, epoch: int, until: float) -> None:
        """Ensure the gate closes by `until`, because the lease ends earlier than expected (L3).

        A gate left open by the previous run has an unknown deadline, so it is closed until the next `serve`.
        """
        with self.lock:
            if self.serving_epoch != epoch:
                self.shut()
                return

            self.move_deadline(epoch, until)
            if self._ends > until:
                self.shut()

    def _has_deadline(self, until: float) -> bool:
        return self._ends == until and not self._behind

    def _open_as_primary(self, until: float) -> None:
        if self.admits():
            self._open(until)
            return

        if not self._withheld:
            self.withhold()
        self._ends = until
        self._behind = False

    def withhold(self) -> None:
        """Close the kernel's gate, while this node remains the serving primary. Raises GateFailed."""
        with self.lock:
            self._gate.shut()
            self._withheld = True

    def admits_writers(self) -> bool:
        return self.serving_epoch != 0 and not self._withheld

    def _open(self, until: float) -> None:
        self._withheld = False
        self._gate.open_until(until)
        self._ends = until
        self._behind = False

    def has_ended(self, now: float) -> bool:
        """True if this node is serving but the kernel's deadline has passed without renewal (G5)."""
        return self.serving_epoch != 0 and now >= self._ends

    def shut(self) -> None:
        """Close the gate. It reopens only through `serve` or `open_for_readers`, which end all sessions."""
        with self.lock:
            self.serving_epoch = 0
            self.reading_epoch = 0
            self._cleared = None
            self._ends = 0.0

            try:
                self._gate.shut()
                self._journal.resolved("closing the gate")
            except GateFailed as error:
                self._journal.problem("closing the gate", error)
                self._fall_back_or_kill(self._gate.restore)

    def shut_and_disconnect(self) -> None:
        """Close the gate and reset client connections, so that clients do not wait for a reply."""
        with self.lock:
            self.shut()
            self.disconnect()

    def disconnect(self) -> None:
        """Reset the client connections behind a closed gate."""
        with self.lock:
            try:
                ended = self._gate.disconnect_clients()
                self._journal.resolved("disconnecting clients")
            except GateFailed as error:  # the clients will time out instead
                self._journal.problem("disconnecting clients", error)
                return
            if ended:
                self._journal.event("clients-dismissed", count=ended)

    def restore(self) -> None:
        """Restore the nftables table, closed, after an outside change. `move_deadline` reopens it."""
        with self.lock:
            self._journal.event("gate-disturbed", action="restored and closed")
            self._behind = True
            if not self.serving_epoch:
                self._cleared = None  # sessions that got in meanwhile must not survive into the next role

            try:
                self._gate.restore()
                self._journal.resolved("restoring the gate")
            except GateFailed as error:
                self._journal.problem("restoring the gate", error)
                self._fall_back_or_kill(self._gate.shut)

    def _fall_back_or_kill(self, other_way: Callable[[], None]) -> None:
        """Try the fallback, else kill PostgreSQL: a deleted table has no deadline to close the port."""
        try:
            other_way()
        except GateFailed as error:
            why = str(error.args[0])
            self._journal.event("gate-lost", action="killing PostgreSQL if it can accept writes", why=why)
            self._last_resort()

    def intact(self) -> bool:
        return self._gate.intact()
