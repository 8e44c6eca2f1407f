"""Which number the next promotion here gives its timeline (N2).

Standbys that followed this node before follow its next timeline by themselves, before the lease names it.
So the lease reserves that number first, and every later promotion begins above it.

→ db1 was promoted a second time and lost the lease. db7 had followed it to timeline 3. db5 began another
timeline 3, and db7 streamed from it with WAL that db5 never had.
"""

from __future__ import annotations

from typing import NamedTuple

from failover_agent.core.model import LeaseItem
from failover_agent.runtime.lease.keeper import Keeper


class _Next(NamedTuple):
    epoch: int
    above: int
    is_followed: bool


class TimelineNumbers:
    def __init__(self, me: str, keeper: Keeper) -> None:
        self._me, self._keeper = me, keeper
        self._next: _Next | None = None

    def claims(self, old: LeaseItem) -> None:
        self._next = _Next(old.epoch + 1, old.highest_timeline, old.last_holder == self._me)

    def take(self, item: LeaseItem, own: int) -> int | None:
        """Above which number to begin, once. None: DynamoDB has not confirmed the reservation yet."""
        if self._next is None or self._next.epoch != item.epoch:
            self._next = _Next(item.epoch, item.highest_timeline, is_followed=True)
        above = max(self._next.above, item.timeline, own)
        lacking = self._next.is_followed and item.reserved_timeline <= above
        if lacking and not self._keeper.reserve_timeline(item.epoch, above + 1):
            return None
        self._next = None
        return above
