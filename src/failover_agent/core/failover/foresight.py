"""Foresees how long a planned change of primary would make clients wait. Pure."""

from __future__ import annotations

import math
from dataclasses import dataclass

from failover_agent.core.facts.node import REPLAY_FIRST_BYTES
from failover_agent.core.model import Server
from failover_agent.core.monitoring.liveness import IDLE_BYTES
from primacy_base.common.units import duration, size

SHORT_REPLAY_S = 3.0  # a switchover waits until its target has no more than this left
LONG_REPLAY_S = 10.0  # with more, the primary does not stop
SLOW_S = 3.0  # a dry run names what takes longer
UNLOGGED_RELATION_S = 0.001  # a promotion creates and syncs a file for each, one after the other
LARGE_UNLOGGED_BYTES = 1 << 30
WRITTEN_BYTES_PER_S = 125 << 20  # gp3's baseline


@dataclass(frozen=True, slots=True)
class Backlog:
    """The primary's WAL that a standby has yet to replay, with the rate that was measured."""

    bytes: int = 0
    replayed_per_s: float = 0.0

    @property
    def replay_s(self) -> float:
        """The time that replay would need once the primary has stopped."""
        if not self.bytes:
            return 0.0
        return self.bytes / self.replayed_per_s if self.replayed_per_s else math.inf

    @property
    def is_short(self) -> bool:
        return self.replay_s <= SHORT_REPLAY_S

    def describe(self) -> str:
        left = f"{size(self.bytes)} of WAL to replay"
        if not self.replayed_per_s:
            return f"{left}, and its replay stands still"
        return f"{left}, about {duration(self.replay_s)} at {size(self.replayed_per_s)}/s"


def has_replayed(standby: Server, lsn: int) -> bool:
    """True if the standby has replayed up to `lsn`, or nearly so but for a pause, which a promotion ends."""
    is_paused = standby.replay_waits or standby.replay_blocked or bool(standby.held)
    return lsn - standby.replayed_lsn <= (REPLAY_FIRST_BYTES if is_paused else IDLE_BYTES)


@dataclass(frozen=True, slots=True)
class SwitchoverLoad:
    """The work on a primary that grows with its data, and that a switchover has to do."""

    unlogged_relations: int = 0  # tables, indexes and sequences
    unlogged_bytes: int = 0
    has_counted_all: bool = True  # False: there are too many files to list them in time
    dirty_bytes: int = 0  # an estimate of what the next checkpoint writes

    def warnings(self) -> list[str]:
        """Return a sentence for each part that is expected to be slow."""
        found = []
        promotion_s = self.unlogged_relations * UNLOGGED_RELATION_S
        if promotion_s >= SLOW_S:
            found.append(
                f"expect a slow promotion: clients wait {duration(promotion_s)} or longer, while it resets"
                f" at least {self.unlogged_relations} unlogged relations"
            )
        elif not self.has_counted_all:
            found.append("expect a slow promotion: it lists all relation files, and that takes seconds here")

        if self.unlogged_bytes >= LARGE_UNLOGGED_BYTES:
            found.append(
                f"expect a slow return to normal: at least {size(self.unlogged_bytes)} in unlogged relations"
                " are emptied, and the old primary deletes their files before it follows"
            )

        checkpoint_s = self.dirty_bytes / WRITTEN_BYTES_PER_S
        if checkpoint_s >= SLOW_S:
            found.append(
                f"expect a slow checkpoint first, while clients are served: about {size(self.dirty_bytes)},"
                f" or {duration(checkpoint_s)} at {size(WRITTEN_BYTES_PER_S)}/s"
            )
        return found
