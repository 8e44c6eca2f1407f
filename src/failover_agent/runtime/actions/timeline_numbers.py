"""Choose the timeline ID for this node's next promotion (N2).

Standbys that already follow this node switch to its next timeline before the lease names it. So the lease
reserves that ID first, and later promotions start above it. Otherwise another node could reuse the ID, and a
standby could stream from that node while holding WAL that it never had.
"""

from __future__ import annotations

from typing import NamedTuple

from failover_agent.core.model import LeaseItem
from failover_agent.core.regions.terms import next_own
from failover_agent.runtime.lease.keeper import LeaseKeeper


class _Next(NamedTuple):
    epoch: int
    above: int
    is_followed: bool


class TimelineNumbers:
    def __init__(self, me: str, keeper: LeaseKeeper, parity: int | None = None) -> None:
        """With a partner, this cluster's timelines have the `parity` (X4)."""
        self._me = me
        self._keeper = keeper
        self._parity = parity
        self._next: _Next | None = None

    def record_claim(self, old: LeaseItem) -> None:
        # A partner's standby leader may still point to this node, however long ago it was the primary.
        is_followed = old.last_holder == self._me or old.is_paired
        self._next = _Next(old.epoch + 1, old.highest_timeline, is_followed)

    def take(self, item: LeaseItem, own: int) -> int | None:
        """Return the ID to start above, once; None until DynamoDB has confirmed the reservation."""
        if self._next is None or self._next.epoch != item.epoch:
            self._next = _Next(item.epoch, item.highest_timeline, is_followed=True)

        above = max(self._next.above, item.timeline, own)
        if self._parity is not None:
            above = next_own(above, self._parity) - 1

        lacking = self._next.is_followed and item.reserved_timeline <= above
        if lacking and not self._keeper.reserve_timeline(item.epoch, above + 1):
            return None
        self._next = None
        return above
