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
slot with our prefix that belongs to no other member is dropped. This plan touches no user's slot, except for
the logical slots that a former primary has left behind (C4). `consumers`, `slot_room`, `subscriptions` and
`wal_senders` plan the other changes.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from failover_agent.core.backup.archiving import Archiving

PREFIX = "primacy_"
REPLICA_GONE_S = 15.0  # outlasts a restart of its agent
ANCHOR = f"{PREFIX}_anchor"  # see `AnchorCopies`; no member's name begins with a hyphen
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
    catalog_xmin: int = 0  # logical: with its epoch; 0: none, or not reported (older agent)
    unreserved: bool = False  # the next checkpoint will invalidate it
    left_over: bool = False  # logical: it dates from an earlier time of this node as the primary

    @property
    def is_lasting_logical(self) -> bool:
        return self.logical and not self.temporary and not self.lost

    @property
    def is_for_a_node(self) -> bool:
        return self.name.startswith(PREFIX) and not self.logical


@dataclass(frozen=True, slots=True)
class RetainedWal:
    """The slots and oldest WAL of a running server, as reported to its peers."""

    slots: tuple[Slot, ...] = ()
    oldest_wal: int = 0  # start of the oldest WAL on disk; 0: not reported (older agent, or stopped)
    covered: tuple[str, ...] = ()  # an async primary: the standbys that have all that its consumers have

    def of(self, member: str) -> Slot | None:
        """Return a member's slot, if it exists and is usable."""
        wanted = slot_name(member)
        return next((s for s in self.slots if s.name == wanted and not s.logical and not s.lost), None)

    def ready(self) -> set[str]:
        """Return the names of the synchronized slots that consumers could use after a promotion."""
        return {slot.name for slot in self.slots if slot.is_lasting_logical and slot.synced}


NOTHING_RETAINED = RetainedWal()


@dataclass(frozen=True, slots=True)
class Subscription:
    oid: int
    name: str
    database: str
    enabled: bool
    synchronous_commit: str  # in lower case


@dataclass(frozen=True, slots=True)
class ClientStream:
    """A WAL sender that serves no node of this cluster or of its partner."""

    pid: int
    slot: str = ""  # through which it streams
    counts_as: str = ""  # the member in whose name it can acknowledge commits


@dataclass(frozen=True, slots=True)
class SlotsSeen:
    """The slots, WAL senders and subscriptions of this node's server."""

    primary: bool
    kept: RetainedWal
    flushed: Mapping[str, int] = field(default_factory=dict)  # primary: by streaming standby
    restart_point: int = 0  # where recovery would begin, were it restarted now
    awaited: tuple[str, ...] | None = ()  # the members that commits wait for; None: unknown
    awaited_count: int = 0  # how many of them
    consumers_wait_for: tuple[str, ...] | None = None  # synchronized_standby_slots; None: the server has none
    archiving: Archiving | None = None  # the state of WAL archiving, if this is a primary that archives
    subscribes_impatiently: bool = False  # it has subscriptions, and the standbys' short wal_receiver_timeout
    subscriptions: tuple[Subscription, ...] = ()
    has_pglogical: bool = False  # that library is loaded
    clients: tuple[ClientStream, ...] = ()
    max_wal_senders: int = 0  # 0: unknown
    end: int = 0  # of the WAL that it has flushed or, on a standby, replayed
    max_wal_bytes: int = 0  # max_wal_size
    limit_mib: int | None = None  # the max_slot_wal_keep_size that the agent has written, if any
    obeys_limit: bool = False  # that value is in force, because the inventory has none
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
    """Hold logical consumers back until these physical slots have confirmed the WAL.

    It is skipped unless commits still wait for `awaited`: a new list has brought its own slots.
    """

    slots: tuple[str, ...]
    awaited: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class RaiseReceiverTimeout:
    """Give a primary's subscriptions PostgreSQL's default wal_receiver_timeout: a publisher that decodes a
    large transaction may be silent for 30 s."""


@dataclass(frozen=True, slots=True)
class SynchronizeSlots:
    """Turn a standby's synchronization of failover slots on or off.

    From PostgreSQL 19 on, `wal_level = replica` acts like `logical` while the primary has a logical slot.
    """

    on: bool


@dataclass(frozen=True, slots=True)
class EnableFailover:
    """Make a logical slot a failover slot. It must be idle for a moment, so `end_pid` is terminated."""

    name: str
    end_pid: int = 0


@dataclass(frozen=True, slots=True)
class AnchorCopies:
    """Have a standby copy the primary's failover slots from this point on, and not from its own position."""

    lsn: int
    catalog_xmin: int


@dataclass(frozen=True, slots=True)
class CopySlots:
    """Have a standby copy the primary's failover slots now."""


@dataclass(frozen=True, slots=True)
class AwaitStandbys:
    """Set synchronous_commit = on for these subscriptions."""

    subscriptions: tuple[Subscription, ...]


@dataclass(frozen=True, slots=True)
class DisableSubscriptions:
    subscriptions: tuple[Subscription, ...]


@dataclass(frozen=True, slots=True)
class EndStream:
    stream: ClientStream


@dataclass(frozen=True, slots=True)
class LimitClientStreams:
    """Terminate all but the oldest `most`, for as long as a standby takes to try again."""

    most: int


@dataclass(frozen=True, slots=True)
class LimitRetention:
    mib: int | None  # for max_slot_wal_keep_size; None: the configured value


@dataclass(frozen=True, slots=True)
class Checkpoint:
    """Invalidate the slots that are beyond the limit, and remove their WAL."""


Change = (
    CreateSlot
    | DropSlot
    | AdvanceSlot
    | HoldConsumers
    | RaiseReceiverTimeout
    | SynchronizeSlots
    | EnableFailover
    | AnchorCopies
    | CopySlots
    | AwaitStandbys
    | DisableSubscriptions
    | EndStream
    | LimitClientStreams
    | LimitRetention
    | Checkpoint
)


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
    changes: list[Change] = [*_drops(seen, names), *_left_over(seen, theirs)]
    for name in names:
        changes += _for_member(seen, slot_name(name), goals.get(name, 0))

    if seen.decodes is not None and seen.decodes != seen.synchronizes:
        changes.append(SynchronizeSlots(seen.decodes))
    if seen.primary and seen.subscribes_impatiently:
        changes.append(RaiseReceiverTimeout())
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
    is_usable = slot is not None and not slot.lost
    if not is_usable and name in (seen.consumers_wait_for or ()) and goal < seen.restart_point:
        return  # a new slot begins at the restart point, and would release WAL that its standby lacks (C2)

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
    wanted = {ANCHOR, *map(slot_name, others)}
    for slot in seen.kept.slots:
        if slot.is_for_a_node and slot.name not in wanted and not slot.active:
            yield DropSlot(slot.name)


def _left_over(seen: SlotsSeen, theirs: RetainedWal | None) -> Iterator[Change]:
    """Drop a former primary's own logical slots, once another node serves (C4).

    PostgreSQL itself updates or drops those that this node had once synchronized.
    """
    if seen.primary or theirs is None:
        return
    for slot in seen.kept.slots:
        if slot.left_over and not slot.synced:
            yield DropSlot(slot.name)


def lost_by_promotion(primary: RetainedWal, target: RetainedWal) -> tuple[str, ...]:
    """Return the names of the primary's logical slots that consumers would not find on `target`."""
    needed = {slot.name for slot in primary.slots if slot.is_lasting_logical}
    return tuple(sorted(needed - target.ready()))


def confirmed_positions(primary: RetainedWal) -> dict[str, int]:
    """Return the primary's failover slots, each with the position that its consumer has confirmed."""
    return {slot.name: slot.confirmed for slot in primary.slots if slot.is_lasting_logical and slot.failover}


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
