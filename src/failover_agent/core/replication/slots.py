"""Plan which replication slots a server must create, advance or drop. Pure.

Every member keeps a physical slot for each of the others, so that a promoted node already has them.

On the primary, a slot advances as its standby streams. If a standby streams without its slot, the slot is
advanced to its flush position. On a standby, slots are advanced to the positions that the primary reports;
the primary's own slot stays at this node's last restart point, from which a rewound primary may need WAL.

A replica has a slot on the primary only while it answers, and on the standbys only while it has one there. It
keeps no slots itself, and returns through the WAL archive (S11).

A partner cluster counts as one more member, which streams without its slot. A standby leader advances its
standbys' slots as a primary does, and treats the partner as its primary.

Invariant: no slot retains more than `max_slot_wal_keep_size`; an invalidated slot is recreated. An inactive
slot with our prefix that belongs to no other member is dropped. No plan touches users' slots, except for a
former primary's own failover slot that keeps PostgreSQL from synchronizing the new primary's, and for those
that would fill a standby cluster's volume (`within_room`).
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from failover_agent.core.backup.archiving import Archiving

PREFIX = "primacy_"
REPLICA_GONE_S = 15.0  # outlasts a restart of its agent
ALMOST_FULL_FRACTION = 0.05  # free; `disk-space-low` fires, and a volume grows, at twice that
_NAME_LENGTH_MAX = 63  # NAMEDATALEN - 1


@dataclass(frozen=True, slots=True)
class Slot:
    """A replication slot. Attributes that the server's version lacks are False."""

    name: str
    lsn: int = 0  # WAL is kept from here on; 0: none yet
    logical: bool = False
    active: bool = False
    lost: bool = False  # invalidated: it keeps nothing any more
    pins_rows: bool = False  # it holds an xmin
    temporary: bool = False
    failover: bool = False  # logical: to be synchronized to standbys
    synced: bool = False  # logical: synchronized from the primary
    confirmed: int = 0  # logical: its consumer has confirmed the changes up to here


@dataclass(frozen=True, slots=True)
class RetainedWal:
    """The slots and oldest WAL of a running server, as reported to its peers."""

    slots: tuple[Slot, ...] = ()
    oldest_wal: int = 0  # start of the oldest WAL on disk; 0: not reported (older agent, or stopped)

    def of(self, member: str) -> Slot | None:
        """Return a member's slot, if it exists and is usable."""
        wanted = slot_name(member)
        return next((s for s in self.slots if s.name == wanted and not s.logical and not s.lost), None)


NOTHING_RETAINED = RetainedWal()


@dataclass(frozen=True, slots=True)
class SlotsSeen:
    """The slot state of this node's server."""

    primary: bool
    kept: RetainedWal
    flushed: Mapping[str, int] = field(default_factory=dict)  # primary: by streaming standby
    restart_point: int = 0  # where recovery would begin, were it restarted now
    awaited: tuple[str, ...] = ()  # members that commits wait for
    consumers_wait_for: tuple[str, ...] | None = None  # synchronized_standby_slots; None: the server has none
    archiving: Archiving | None = None  # the state of WAL archiving, if this is a primary that archives
    subscribes_impatiently: bool = False  # it has subscriptions, and the standbys' short wal_receiver_timeout
    free_bytes: int = -1  # the free space on the volume of pg_wal; -1: unknown
    volume_bytes: int = 0  # the size of that volume; 0: unknown
    # A standby: the primary decodes logically. None: that cannot change while it runs, as before version 19.
    decodes: bool | None = None
    synchronizes: bool = False  # a standby: sync_replication_slots is on


@dataclass(frozen=True, slots=True)
class CreateSlot:
    name: str


@dataclass(frozen=True, slots=True)
class DropSlot:
    name: str


@dataclass(frozen=True, slots=True)
class AdvanceSlot:
    name: str
    lsn: int


@dataclass(frozen=True, slots=True)
class HoldConsumers:
    """Hold logical consumers back until these physical slots have confirmed the WAL."""

    slots: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class RaiseReceiverTimeout:
    """Give a primary's subscriptions PostgreSQL's default wal_receiver_timeout: a publisher that decodes a
    large transaction may be silent for 30 s. This rewrites the file that also has the held `slots`."""

    slots: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class SynchronizeSlots:
    """Turn a standby's synchronization of failover slots on or off.

    From PostgreSQL 19 on, `wal_level = replica` acts like `logical` while the primary has a logical slot.
    """

    on: bool


Change = CreateSlot | DropSlot | AdvanceSlot | HoldConsumers | RaiseReceiverTimeout | SynchronizeSlots


def slot_name(member: str) -> str:
    """Return a member's slot name. PostgreSQL allows only lowercase letters, digits and underscores."""
    name = PREFIX + member.replace("-", "_")
    if len(name) <= _NAME_LENGTH_MAX:
        return name
    digest = hashlib.sha256(member.encode()).hexdigest()[:8]
    return f"{name[: _NAME_LENGTH_MAX - 9]}_{digest}"


def plan(
    seen: SlotsSeen, others: Iterable[str], holder: str, theirs: RetainedWal | None, *, leads: bool = False
) -> tuple[Change, ...]:
    """Return the changes to make on this node, in order.

    `theirs` is the report of the primary `holder`, if that is another node. Without it a standby changes
    nothing, because it cannot know which WAL is still needed. A standby that `leads` knows that itself.
    """
    names = list(others)
    if leads:
        goals = _on_primary(seen, names) | {holder: seen.restart_point}
    elif seen.primary:
        goals = _on_primary(seen, names)
    elif theirs is not None and theirs.oldest_wal:
        goals = _on_standby(seen, names, holder, theirs)
    else:
        return ()
    changes: list[Change] = [*_drops(seen, names), *_in_the_way(seen, theirs)]
    for name in names:
        changes += _for_member(seen, slot_name(name), goals.get(name, 0))

    if seen.decodes is not None and seen.decodes != seen.synchronizes:
        changes.append(SynchronizeSlots(seen.decodes))

    held = tuple(_consumers(seen))
    if seen.primary and seen.subscribes_impatiently and not held:
        changes.append(RaiseReceiverTimeout(seen.consumers_wait_for or ()))
    return (*changes, *held)


def within_room(
    seen: SlotsSeen, planned: Sequence[Change], end: int, *, follows: bool
) -> tuple[AdvanceSlot | DropSlot, ...]:
    """Return the changes that give up each slot that retains more WAL, up to `end`, than is still free.

    A pair's `max_slot_wal_keep_size` ignores the free space, and applies on all nodes at once. This leaves
    half of that space. In a cluster that `follows`, users' slots count too: their consumers have moved on.
    They go only once the volume is almost full, so that the alerts and storage autoscaling come first.
    """
    is_almost_full = seen.free_bytes < ALMOST_FULL_FRACTION * seen.volume_bytes
    takes_users_slots = follows and is_almost_full
    goals = {c.name: c.lsn for c in planned if isinstance(c, AdvanceSlot)}
    dropped = {c.name for c in planned if isinstance(c, DropSlot)}

    changes: list[AdvanceSlot | DropSlot] = []
    for slot in seen.kept.slots:
        if slot.active or slot.lost or slot.synced or slot.name in dropped:
            continue
        is_ours = slot.name.startswith(PREFIX) and not slot.logical
        if not is_ours and not takes_users_slots:
            continue

        start = goals.get(slot.name, slot.lsn)
        retains_old_wal = 0 < start < seen.restart_point
        exceeds_free_space = 0 <= seen.free_bytes < end - start
        if retains_old_wal and exceeds_free_space:
            changes.append(DropSlot(slot.name) if slot.logical else AdvanceSlot(slot.name, end))
    return tuple(changes)


def replicas_served(seen: SlotsSeen, silent_s: Mapping[str, float], theirs: RetainedWal | None) -> list[str]:
    """Return the replicas that get a slot here. `silent_s`: for how long each has not answered."""
    if seen.primary:
        return [name for name, its_s in silent_s.items() if its_s < REPLICA_GONE_S]
    return [name for name in silent_s if theirs is not None and theirs.of(name) is not None]


def _on_primary(seen: SlotsSeen, others: list[str]) -> dict[str, int]:
    return {name: seen.flushed.get(name, 0) for name in others}


def _on_standby(
    seen: SlotsSeen, others: list[str], holder: str, theirs: RetainedWal | None
) -> dict[str, int]:
    goals = {holder: seen.restart_point}
    for name in others:
        slot = theirs.of(name) if theirs else None
        if slot is not None and name != holder:
            goals[name] = slot.lsn
    return goals


def _for_member(seen: SlotsSeen, name: str, goal: int) -> Iterator[Change]:
    slot = next((s for s in seen.kept.slots if s.name == name), None)
    if slot is None:
        yield CreateSlot(name)
    elif slot.active or slot.logical:
        return
    elif slot.lost or (slot.pins_rows and not seen.primary):
        # Slots on a standby get no feedback: an xmin left from its time as primary would stay forever, and
        # this standby's own feedback would pin it on the primary too.
        yield DropSlot(name)
        yield CreateSlot(name)
    elif slot.lsn and goal > slot.lsn:
        yield AdvanceSlot(name, goal)


def _drops(seen: SlotsSeen, others: list[str]) -> Iterator[Change]:
    """Drop this node's own slot and those of former members."""
    wanted = {slot_name(name) for name in others}
    for slot in seen.kept.slots:
        ours = slot.name.startswith(PREFIX) and not slot.logical
        if ours and slot.name not in wanted and not slot.active:
            yield DropSlot(slot.name)


def _in_the_way(seen: SlotsSeen, theirs: RetainedWal | None) -> Iterator[Change]:
    """Drop a former primary's own failover slots, which block synchronization of slots of the same name.

    A migration's slots go in any case: nothing else would drop them, and they keep vacuum from its work.
    """
    if seen.primary or theirs is None:
        return
    there = {slot.name for slot in theirs.slots if slot.logical and slot.failover}
    for slot in seen.kept.slots:
        stale = slot.logical and not slot.synced and not slot.active
        blocks_synchronization = slot.failover and slot.name in there
        is_of_a_migration = slot.name.startswith(f"{PREFIX}migration_")
        if stale and (blocks_synchronization or is_of_a_migration):
            yield DropSlot(slot.name)


def _consumers(seen: SlotsSeen) -> Iterator[Change]:
    """Make logical consumers wait for the synchronous standbys that are streaming through their slots.

    The slot of an absent member would block every consumer, so only active slots are listed. A standby that
    disconnects is removed within one round.
    """
    if not seen.primary or seen.consumers_wait_for is None:
        return
    slots = (seen.kept.of(member) for member in seen.awaited)
    wanted = tuple(sorted(slot.name for slot in slots if slot is not None and slot.active))
    if wanted != seen.consumers_wait_for:
        yield HoldConsumers(wanted)


def _is_lasting_logical(slot: Slot) -> bool:
    return slot.logical and not slot.temporary and not slot.lost


def lost_by_promotion(primary: RetainedWal, target: RetainedWal) -> tuple[str, ...]:
    """Return the names of the primary's logical slots that consumers would not find on `target`."""
    ready = {slot.name for slot in target.slots if _is_lasting_logical(slot) and slot.synced}
    needed = [slot.name for slot in primary.slots if _is_lasting_logical(slot)]
    return tuple(sorted(name for name in needed if name not in ready))


def confirmed_positions(primary: RetainedWal) -> dict[str, int]:
    """Return the primary's failover slots, each with the position that its consumer has confirmed."""
    return {
        slot.name: slot.confirmed for slot in primary.slots if _is_lasting_logical(slot) and slot.failover
    }


def synchronizing(primary: RetainedWal, target: RetainedWal) -> dict[str, int]:
    """Return the failover slots that are not ready on `target`, each with the bytes that it must advance.

    A standby's copy stays temporary until the primary's slot has passed the point at which the copy began.
    """
    lost = lost_by_promotion(primary, target)
    begun_at = {slot.name: slot.lsn for slot in target.slots if slot.synced and not slot.lost}
    return {
        slot.name: max(0, begun_at.get(slot.name, 0) - slot.lsn)
        for slot in primary.slots
        if slot.failover and slot.name in lost
    }
