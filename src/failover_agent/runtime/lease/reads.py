"""Admit read-only clients on a standby for as long as it follows the current epoch (G6)."""

from __future__ import annotations

from failover_agent.core.lease.reads import reads_until
from failover_agent.core.model import LeaseSeen, Unknown
from failover_agent.core.snapshot import Snapshot
from failover_agent.core.timings import RESTART_TTL_S
from failover_agent.errors import AgentError
from failover_agent.journal import Journal
from failover_agent.ports import StateFiles
from failover_agent.runtime.lease.gate import Gatekeeper, GateRole

STATE_FILE = "reads"
_CANNOT = (
    "read-only clients are refused: this kernel cannot terminate their sessions before a promotion"
    "\nHINT: Use a kernel with CONFIG_INET_DIAG_DESTROY=y (Debian's and Amazon's have it)."
)


class StandbyReadAccess:
    """Opens and closes a standby's gate. Only the loop's thread calls it, and it keeps no state in memory."""

    def __init__(self, gate: Gatekeeper, state_files: StateFiles, boot_id: str, journal: Journal) -> None:
        self._gate = gate
        self._state_files = state_files
        self._boot_id = boot_id
        self._journal = journal

    def adopt(self) -> None:
        """Keep the sessions that the previous run admitted in this boot, if its epoch is still current.

        Does not apply if that run ended as primary: the state file is then stale, and its clients can write.
        """
        if self._gate.epoch_as_primary():
            return

        saved = self._state_files.load(STATE_FILE)
        if saved is None or saved.get("boot_id") != self._boot_id:
            return
        if isinstance(saved.get("epoch"), int):
            self._gate.resume(int(str(saved["epoch"])), GateRole.STANDBY)

    def extend(self, now: float) -> None:
        """Keep an open gate open for readers while the agent restarts (L8). Only an agent can promote."""
        try:
            with self._gate.lock:
                if self._gate.reads_open(now):
                    self._gate.open_for_readers(self._gate.reading_epoch, now + RESTART_TTL_S)
        except AgentError as error:
            self._journal.problem("admitting read-only clients", error)

    def round(self, seen: Snapshot) -> None:
        """Open, extend or close read access as `seen` allows. Runs before the actions of the decision."""
        until = reads_until(seen)
        if isinstance(until, Unknown):
            return
        if until is None or not isinstance(seen.lease, LeaseSeen):
            is_given = isinstance(seen.lease, LeaseSeen) and seen.lease.item.has_given
            self._gate.end_reads(disconnect=is_given)  # no later epoch would end these sessions
            return
        if not self._gate.can_end_sessions():
            self._journal.problem("admitting read-only clients", _CANNOT)
            return

        epoch = seen.lease.item.epoch
        try:
            if self._gate.reading_epoch != epoch:
                self._gate.clear(epoch, GateRole.STANDBY)
                self._state_files.save(STATE_FILE, {"boot_id": self._boot_id, "epoch": epoch})
                self._journal.event("reads-open", epoch=epoch)
            self._gate.open_for_readers(epoch, until)
            self._journal.resolved("admitting read-only clients")
        except AgentError as error:
            self._journal.problem("admitting read-only clients", error)
