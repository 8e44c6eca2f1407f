"""Keep logical slots and their consumers consistent with every node that may take over (C2, C3). Pure.

From PostgreSQL 17 on, standbys copy the slots that are marked `failover`, and the consumers of those receive
only WAL that *all* slots in `synchronized_standby_slots` have confirmed. So every lasting slot is marked, and
that list is one of the quorums that could acknowledge a commit. What a consumer has is then as safe as a
commit, and the order of S3 holds for both, because `ports.Postgres.set_sync` changes both lists.

In `async` no commit waits, and consumers wait for every standby that may take over, until HOLD_S after its
stream has ended. A standby that takes over later, or was never waited for, gives up its copies (C4).
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace

from failover_agent.core.replication.slots import (
    PREFIX,
    AnchorCopies,
    EnableFailover,
    HoldConsumers,
    RetainedWal,
    Slot,
    SlotsSeen,
    slot_name,
)

HOLD_S = 40.0  # outlasts a failover in every profile
COPY_S = 10.0  # a standby that takes longer to copy the slots joins the sync set without them
MOST_INTERRUPTIONS = 3  # of a consumer that answers each with a new slot, and so with a new copy of the data
_COPIES_A_TABLE = re.compile(r"pg_\d+_sync_\d+_\d+")


@dataclass(frozen=True, slots=True)
class Hold:
    """A standby that consumers wait for in `async`."""

    barrier: int | None = None  # the end of the WAL once they did; they have nothing later that it lacks
    idle_since: float | None = None  # when its slot was first seen inactive


def quorum_for_consumers(seen: SlotsSeen) -> list[str]:
    """Return the members to wait for: those that stream through their slots or, if too few do, all."""
    members = list(seen.awaited or ())
    streaming = [member for member in members if _streams(member, seen.kept)]
    return streaming if len(streaming) >= seen.awaited_count else members


def async_holds(
    before: Mapping[str, Hold], seen: SlotsSeen, candidates: Iterable[str], now: float
) -> dict[str, Hold]:
    """Return the standbys to wait for in `async`. `candidates`: those that may take over."""
    holds = {}
    for name in candidates:
        is_held = slot_name(name) in (seen.consumers_wait_for or ())
        hold = before.get(name, Hold()) if is_held else Hold()
        if is_held and hold.barrier is None:
            hold = replace(hold, barrier=seen.end)

        if _streams(name, seen.kept):
            holds[name] = replace(hold, idle_since=None)
        elif is_held:
            idle_since = now if hold.idle_since is None else hold.idle_since
            if now - idle_since < HOLD_S:
                holds[name] = replace(hold, idle_since=idle_since)
    return holds


def covered(holds: Mapping[str, Hold], kept: RetainedWal) -> tuple[str, ...]:
    """Return the standbys that have all that consumers have received, and will have for HOLD_S."""
    return tuple(
        name
        for name, hold in sorted(holds.items())
        if hold.barrier is not None and (slot := kept.of(name)) and slot.active and slot.lsn >= hold.barrier
    )


def _streams(member: str, kept: RetainedWal) -> bool:
    slot = kept.of(member)
    return slot is not None and slot.active


def hold_for(members: Iterable[str], seen: SlotsSeen) -> Iterator[HoldConsumers]:
    wanted = tuple(sorted(map(slot_name, members)))
    if seen.awaited is not None and wanted != seen.consumers_wait_for:
        yield HoldConsumers(wanted, seen.awaited)


def enable_failover(seen: SlotsSeen, interruptions: Mapping[str, int]) -> Iterator[EnableFailover]:
    """Mark a primary's lasting logical slots. A migration marks its own.

    A slot is in use only while it is created or read, not while its exported snapshot is. So ending its WAL
    sender costs a reconnection, but never a copy that is under way. A subscriber's slot for one table is left
    to finish. `interruptions`: how often that was done to each slot's consumer, which has not resumed since.
    """
    if not seen.primary or seen.consumers_wait_for is None:
        return

    senders = {stream.slot: stream.pid for stream in seen.clients}
    for slot in seen.kept.slots:
        is_created = slot.confirmed > 0
        if not slot.is_lasting_logical or slot.failover or not is_created or slot.name.startswith(PREFIX):
            continue

        gives_up = interruptions.get(slot.name, 0) >= MOST_INTERRUPTIONS
        if slot.name not in senders:
            yield EnableFailover(slot.name)
        elif not gives_up and not _COPIES_A_TABLE.fullmatch(slot.name):
            yield EnableFailover(slot.name, senders[slot.name])


def lacks_copies(primary: RetainedWal, standby: RetainedWal) -> bool:
    """True if the standby cannot yet serve the consumers of all failover slots."""
    ready = standby.ready()
    return any(slot.is_lasting_logical and slot.failover and slot.name not in ready for slot in primary.slots)


def awaited_copies(seen: SlotsSeen, theirs: RetainedWal | None) -> list[Slot]:
    """Return the primary's failover slots that this standby lacks, although it has their WAL."""
    if seen.primary or not seen.synchronizes or theirs is None:
        return []

    taken = seen.kept.ready() | {slot.name for slot in seen.kept.slots if not slot.synced}
    lacking = (s for s in theirs.slots if s.is_lasting_logical and s.failover and s.name not in taken)
    return [s for s in lacking if s.catalog_xmin and seen.kept.oldest_wal <= s.lsn <= s.confirmed <= seen.end]


def anchor_for(slots: Collection[Slot]) -> AnchorCopies:
    """Return the point from which all of `slots` can be copied at once.

    PostgreSQL begins a copy at the oldest WAL and transaction that the standby's slots retain, and cannot use
    it until the primary's slot has passed both. A slot whose consumer is idle or down never does. The catalog
    rows that it needs are here nevertheless, because it has kept the primary from removing them.
    """
    return AnchorCopies(min(slot.lsn for slot in slots), min(slot.catalog_xmin for slot in slots))
