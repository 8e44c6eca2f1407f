"""The drain of this standby for a planned stop (S10). It survives an agent restart, not a reboot."""

from __future__ import annotations

from failover_agent.journal import Journal
from failover_agent.ports import StateFiles

NOTE = "drained"


class DrainState:
    def __init__(self, notes: StateFiles, boot_id: str, journal: Journal) -> None:
        self._notes = notes
        self._boot_id = boot_id
        self._journal = journal
        self.is_on = False

    def adopt(self) -> None:
        """Continue a drain that the previous run began in this boot."""
        self.is_on = (self._notes.load(NOTE) or {}).get("boot_id") == self._boot_id

    def begin(self, by: str) -> bool:
        """Report this node as drained from now on. True if it was not. Raises AgentError."""
        if self.is_on:
            return False
        self._notes.save(NOTE, {"boot_id": self._boot_id})
        self.is_on = True
        self._journal.event("draining", by=by)
        return True

    def end(self, because: str) -> bool:
        """Stop reporting this node as drained. True if it was. Raises AgentError."""
        if not self.is_on:
            return False
        self._notes.forget(NOTE)
        self.is_on = False
        self._journal.event("undrained", because=because)
        return True
