"""The state of WAL archiving on a primary, as reported to its peers."""

from __future__ import annotations

from dataclasses import dataclass

LATE_S = 180.0  # a complete segment that has waited this long indicates a failure
TRIED_S = 10.0  # the same after a failed attempt: PostgreSQL tries three times in a row


@dataclass(frozen=True, slots=True)
class Archiving:
    """The archiver's statistics. Absent on a server that does not archive."""

    last_wal: str = ""  # file that was archived last; empty: none since its statistics began
    last_wal_age_s: float | None = None
    refused: bool = False  # the last attempt failed
    waits_s: float = 0.0  # for how long the oldest complete segment has waited; 0: none does

    @property
    def failing(self) -> bool:
        """True if archiving fails or hangs: an attempt can block on the repository for minutes."""
        return self.waits_s > (TRIED_S if self.refused else LATE_S)
