"""How well a primary archives its WAL, as it tells the others. Values only."""

from __future__ import annotations

from dataclasses import dataclass

LATE_S = 180.0  # a complete segment that waits for so long waits for something that is broken
TRIED_S = 10.0  # and for so long where the last attempt failed: PostgreSQL tries three times in a row


@dataclass(frozen=True, slots=True)
class Archiving:
    """What PostgreSQL says of its archive command. Of a server that archives; else there is none."""

    last_wal: str = ""  # file that was archived last; empty: none since its statistics began
    last_wal_age_s: float | None = None
    refused: bool = False  # the last attempt failed
    waits_s: float = 0.0  # for how long the oldest complete segment has waited; 0: none does

    @property
    def failing(self) -> bool:
        """An attempt that neither fails nor ends counts, too: a store may keep one busy for minutes."""
        return self.waits_s > (TRIED_S if self.refused else LATE_S)
