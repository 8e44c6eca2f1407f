"""The drain of this standby for a planned stop (S10). It survives an agent restart, not a reboot."""

from __future__ import annotations

from failover_agent.journal import Journal
from failover_agent.ports import StateFiles

STATE_FILE = "drained"


class DrainState:
    def __init__(self, state_files: StateFiles, boot_id: str, journal: Journal) -> None:
        self._state_files = state_files
        self._boot_id = boot_id
        self._journal = journal
        self.is_on = False

    def adopt(self) -> None:
        """Continue a drain that the previous run began in this boot."""
        self.is_on = (self._state_files.load(STATE_FILE) or {}).get("boot_id") == self._boot_id

    def begin(self, by: str) -> bool:
        """Report this node as drained from now on. True if it was not. Raises AgentError."""
        if self.is_on:
            return False
        self._state_files.save(STATE_FILE, {"boot_id": self._boot_id})
        self.is_on = True
        self._journal.event("draining", by=by)
        return True

    def end(self, because: str) -> bool:
        """Stop reporting this node as drained. True if it was. Raises AgentError."""
        if not self.is_on:
            return False
        self._state_files.forget(STATE_FILE)
        self.is_on = False
        self._journal.event("undrained", because=because)
        return True
