"""Remembers how far the primary has archived its WAL, for the moment when this node replaces it (N8)."""

from __future__ import annotations

from failover_agent.core.backup.archive import is_segment
from failover_agent.core.facts.peers import serving_holder
from failover_agent.core.snapshot import Snapshot

SEGMENT_LETTERS = 24


class LastArchived:
    def __init__(self) -> None:
        self.segment = ""  # empty: this life of the agent has not heard of any

    def round(self, seen: Snapshot) -> None:
        """What was once in the archive stays there, whoever is primary now."""
        holder = serving_holder(seen)
        told = holder.archiving if holder else seen.archiving
        name = told.last_wal if told else ""
        if is_segment(name):
            self.segment = name
        elif not self.segment and is_segment(name[:SEGMENT_LETTERS]):
            # The label of a backup, or a segment in which its timeline ended: what came before is there.
            self.segment = name[:SEGMENT_LETTERS]
