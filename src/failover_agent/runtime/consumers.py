"""Remember from one pass over the slots to the next what was done for logical consumers (C2, C3)."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator

from failover_agent.core.replication import consumers
from failover_agent.core.replication.slots import (
    ANCHOR,
    Change,
    CopySlots,
    DropSlot,
    EnableFailover,
    RetainedWal,
    SlotsSeen,
)
from failover_agent.core.snapshot import Snapshot

ANCHORED_S = 20.0  # outlasts the 10 s after which PostgreSQL restarts its slot sync worker
ANCHOR_AGAIN_S = 300.0


class Consumers:
    """Only the slots' worker uses it."""

    def __init__(self) -> None:
        self._holds: dict[str, consumers.Hold] = {}
        self._interruptions: Counter[str] = Counter()
        self._anchored_for: set[str] = set()
        self._anchored_at = -math.inf

    def hold(self, seen: Snapshot, found: SlotsSeen, now: float) -> Iterator[Change]:
        """Choose the standbys that a primary's consumers wait for."""
        before = self._holds
        self._holds = {}
        if not found.primary or found.consumers_wait_for is None or seen.held_lease is None:
            return

        members = consumers.quorum_for_consumers(found)
        if seen.held_lease.item.mode == "async" and not members:
            barred = {r.name for r in seen.fresh() if r.nofailover and not r.in_cooldown}
            candidates = [member.name for member in seen.others if member.name not in barred]
            self._holds = consumers.async_holds(before, found, candidates, now)
            members = list(self._holds)
        yield from consumers.hold_for(members, found)

    def covered(self, kept: RetainedWal) -> tuple[str, ...]:
        return consumers.covered(self._holds, kept)

    def to_mark(self, found: SlotsSeen) -> list[EnableFailover]:
        for slot in found.kept.slots:
            if slot.failover and slot.active:
                del self._interruptions[slot.name]
        return list(consumers.enable_failover(found, self._interruptions))

    def record_marked(self, change: EnableFailover) -> None:
        if change.end_pid:
            self._interruptions[change.name] += 1

    def anchor(self, found: SlotsSeen, theirs: RetainedWal | None, now: float) -> Iterator[Change]:
        """Anchor a standby's copies that are not ready, but only briefly: that holds vacuum back."""
        awaited = consumers.awaited_copies(found, theirs)
        names = {slot.name for slot in awaited}
        is_new = not names <= self._anchored_for
        self._anchored_for = names
        if is_new or (names and now - self._anchored_at >= ANCHOR_AGAIN_S):
            self._anchored_at = now
            yield consumers.anchor_for(awaited)

        if names and now - self._anchored_at < ANCHORED_S:
            yield CopySlots()
        elif any(slot.name == ANCHOR for slot in found.kept.slots):
            yield DropSlot(ANCHOR)
