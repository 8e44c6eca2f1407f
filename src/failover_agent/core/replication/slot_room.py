"""Fit the WAL that replication slots retain to the free space. Pure.

A standby whose slot is invalidated is cloned, and nothing is lost. A user's consumer loses its position. So
while a server has a user's slot, `max_slot_wal_keep_size` is all the space that WAL can get, less a reserve.
If the data has left hardly more than that reserve, it is half of that space.

Invariant: under that limit, PostgreSQL invalidates a slot only if hardly more than the reserve is free, and
the slot retains about as much as is free.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from failover_agent.core.replication.slots import (
    AdvanceSlot,
    Change,
    Checkpoint,
    DropSlot,
    LimitRetention,
    SlotsSeen,
)

ALMOST_FULL_FRACTION = 0.05  # free; `disk-space-low` fires, and a volume grows, at twice that
_MOST_RESERVED_FRACTION = 0.25
_STEPS_PER_RESERVE = 8  # each change of the limit costs a reload


def reserve_bytes(seen: SlotsSeen) -> int:
    """Return the space that slots must leave. WAL grows until a checkpoint has ended, by max_wal_size."""
    for_checkpoint = min(seen.max_wal_bytes, _MOST_RESERVED_FRACTION * seen.volume_bytes)
    return int(max(for_checkpoint, ALMOST_FULL_FRACTION * seen.volume_bytes))


def follow_free_space(seen: SlotsSeen) -> Iterator[Change]:
    """Keep the limit at the retained WAL plus the space beyond the reserve."""
    if seen.free_bytes < 0 or not seen.volume_bytes or not seen.kept.oldest_wal:
        return
    if all(slot.is_for_a_node or slot.lost for slot in seen.kept.slots):
        if seen.limit_mib is not None:
            yield LimitRetention(None)
        return

    reserve = reserve_bytes(seen)
    room = max(0, seen.end - seen.kept.oldest_wal) + seen.free_bytes
    wanted = max(room - reserve, room // 2)
    step = max(1 << 20, reserve // _STEPS_PER_RESERVE)
    if seen.limit_mib is None or abs(wanted - (seen.limit_mib << 20)) > step:
        yield LimitRetention(wanted >> 20)
    elif seen.obeys_limit and seen.free_bytes < reserve and any(slot.unreserved for slot in seen.kept.slots):
        yield Checkpoint()


def within_room(
    seen: SlotsSeen, planned: Sequence[Change], end: int, *, follows: bool
) -> tuple[AdvanceSlot | DropSlot, ...]:
    """Return the changes that give up each slot that retains more WAL, up to `end`, than is still free.

    A pair's `max_slot_wal_keep_size` ignores the free space, and one that follows it is meant for users.
    This leaves half of that space. In a cluster that `follows`, users' slots count too: their consumers have
    moved on. They go only once the volume is almost full, so that the alerts and autoscaling come first.
    """
    is_almost_full = seen.free_bytes < ALMOST_FULL_FRACTION * seen.volume_bytes
    takes_users_slots = follows and is_almost_full
    goals = {c.name: c.lsn for c in planned if isinstance(c, AdvanceSlot)}
    dropped = {c.name for c in planned if isinstance(c, DropSlot)}
    held = seen.consumers_wait_for or ()  # advancing these would release WAL that their standbys lack (C2)

    changes: list[AdvanceSlot | DropSlot] = []
    for slot in seen.kept.slots:
        if slot.active or slot.lost or slot.synced or slot.name in (*dropped, *held):
            continue
        if not slot.is_for_a_node and not takes_users_slots:
            continue

        start = goals.get(slot.name, slot.lsn)
        retains_old_wal = 0 < start < seen.restart_point
        exceeds_free_space = 0 <= seen.free_bytes < end - start
        if retains_old_wal and exceeds_free_space:
            changes.append(DropSlot(slot.name) if slot.logical else AdvanceSlot(slot.name, end))
    return tuple(changes)
