"""Track the primary's last archived WAL segment, for when this node replaces it (N8)."""

from __future__ import annotations

from failover_agent.core.backup.archive import is_segment
from failover_agent.core.facts.peers import serving_holder
from failover_agent.core.snapshot import Snapshot

SEGMENT_LETTERS = 24


class LastArchived:
    def __init__(self) -> None:
        self.segment = ""  # empty: none reported during this run of the agent

    def round(self, seen: Snapshot) -> None:
        """Update the last archived segment. It stays valid when the primary changes."""
        holder = serving_holder(seen)
        archiving = holder.archiving if holder else seen.archiving
        name = archiving.last_wal if archiving else ""
        if is_segment(name):
            self.segment = name
        elif not self.segment and is_segment(name[:SEGMENT_LETTERS]):
            # A backup history file or a partial segment: everything before it is archived.
            self.segment = name[:SEGMENT_LETTERS]
