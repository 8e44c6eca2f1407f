"""A simulated PostgreSQL 17 with physical slots, one logical slot and one subscription.

A subscription's catalog row and the changes that it applies are records in the WAL, so a server has those
that its WAL has. A logical slot is a file of one server, which a standby's worker copies.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, NamedTuple

from failover_agent.core.model import Server, ServerState, Unknown
from failover_agent.core.replication import slots as s
from failover_agent.core.replication.quorum import CommitQuorum
from failover_agent.errors import PostgresFailed
from failover_agent.ports import Progress
from tests.sim.commits import RUNNING, Sender
from tests.sim.postgres import SimPostgres

if TYPE_CHECKING:
    from tests.sim.host import Host
    from tests.sim.world import World

SLOT = "cdc"
RECORD_BYTES = 10


class Position(NamedTuple):
    line: int
    lsn: int


@dataclass(slots=True)
class Catalog:
    """Every version of the subscription's row that any primary has written."""

    rows: list[tuple[Position, s.Subscription]] = field(default_factory=list)


class LogicalPostgres(SimPostgres):
    def __init__(self, host: Host, world: World) -> None:
        super().__init__(host, world)
        self.catalog = Catalog()  # the story gives all servers the same one
        self.physical: dict[str, int] = {}  # each slot's position
        self.held: tuple[str, ...] = ()  # synchronized_standby_slots
        self.slot = ""  # through which it streams
        self.logical: s.Slot | None = None
        self.sync_fails = False  # a fault: its slot sync worker does not run
        self.worker = 0  # grows when the apply worker is terminated

    def has(self, position: Position) -> bool:
        return self.wal is not None and self.wal.has(*position)

    def write(self) -> Position:
        """Write and flush a record, as a commit does before it waits."""
        assert self.wal is not None
        self.wal.flush(self.wal.append(RECORD_BYTES))
        return Position(self.wal.line.number, self.wal.flushed)

    def is_acknowledged(self, position: Position) -> bool:
        return not self.defined or position.lsn <= self._released

    def subscription(self) -> s.Subscription | None:
        return next((row for at, row in reversed(self.catalog.rows) if self.has(at)), None)

    def decodable(self) -> int:
        """Return up to where the logical slot's consumer may read."""
        assert self.wal is not None
        assert self.logical is not None
        held = [self.physical.get(name, 0) for name in self.held if self.logical.failover]
        return min([self.wal.flushed, *held])

    def synchronize_slot(self) -> None:
        """One cycle of a standby's slot sync worker."""
        upstream = self.world.hosts.get(self.upstream)
        is_connected = upstream is not None and self.world.receivers[self.host.name].streams_from(upstream)
        if upstream is None or not is_connected or not self.slot or self.sync_fails or self.wal is None:
            return
        if self.logical is not None and not self.logical.synced:
            return  # "same name slot already exists on the standby"

        theirs = of(upstream).logical
        if theirs is None or not theirs.failover:
            self.logical = None
        elif theirs.confirmed <= self.wal.flushed:
            self.logical = replace(theirs, synced=True, left_over=False)

    def _slot_of(self, sender: Sender) -> str:
        return of(sender.peer).slot if sender.peer is not None else ""

    def hears(self, sender: Sender, flushed: int) -> None:
        super().hears(sender, flushed)
        if sender.alive and self._slot_of(sender) in self.physical:
            self.physical[self._slot_of(sender)] = sender.flushed

    # The port

    def _look(self) -> Server:
        return replace(super()._look(), slot=self.slot if self.state is ServerState.STANDBY else "")

    def start_standby(self, upstream: str) -> None:
        self.slot = ""
        self.held = ()
        if self.logical is not None and not self.logical.synced:
            self.logical = replace(self.logical, left_over=True)
        super().start_standby(upstream)

    def follow(self, upstream: str, slot: str = "") -> None:
        super().follow(upstream, slot)
        self.slot = slot

    def clone(self, upstream: str, progress: Progress) -> None:
        super().clone(upstream, progress)
        self._lose_slots()

    def rewind(self, upstream: str, progress: Progress) -> Mapping[str, object]:
        done = super().rewind(upstream, progress)
        if done:
            self._lose_slots()
        return done

    def _lose_slots(self) -> None:
        self.physical.clear()
        self.logical = None

    def _write(self, wait: CommitQuorum) -> None:
        self.hold_consumers_with(wait)
        super()._write(wait)

    def hold_consumers_with(self, wait: CommitQuorum) -> None:
        self.held = tuple(s.slot_name(member) for member in wait.members)

    def slots(self) -> s.SlotsSeen | Unknown:
        try:
            self.command(*RUNNING)
        except PostgresFailed as error:
            return Unknown(str(error.args[0]))

        assert self.wal is not None
        self._end_silent_senders()
        in_use = {self._slot_of(sender) for sender in self.senders}
        slots = [s.Slot(name, lsn, active=name in in_use) for name, lsn in sorted(self.physical.items())]
        subscription = self.subscription()
        return s.SlotsSeen(
            primary=self.state is ServerState.PRIMARY,
            kept=s.RetainedWal((*slots, *filter(None, [self.logical])), oldest_wal=1),
            flushed={sender.standby: sender.flushed for sender in self.senders},
            awaited=self.written.members,
            awaited_count=self.written.k,
            consumers_wait_for=self.held,
            subscriptions=(subscription,) if subscription else (),
            end=self.wal.flushed,
        )

    def change_slots(self, changes: Sequence[s.Change]) -> None:
        for change in changes:
            self.command(*RUNNING)
            self._change(change)

    def _change(self, change: s.Change) -> None:
        match change:
            case s.CreateSlot(name):
                self.physical[name] = 1
            case s.DropSlot(name) if name == SLOT:
                self.logical = None
            case s.DropSlot(name):
                self.physical.pop(name, None)
            case s.AdvanceSlot(name, lsn):
                self.physical[name] = max(self.physical.get(name, 0), lsn)
            case s.HoldConsumers(slots, awaited):
                self.held = slots if awaited == self.written.members else self.held
            case s.EnableFailover():
                self.logical = self.logical and replace(self.logical, failover=True)
            case s.AwaitStandbys():
                self._alter_subscription(synchronous_commit="on")
                self.worker += 1
            case s.DisableSubscriptions():
                self._alter_subscription(enabled=False)
            case _:
                raise AssertionError(f"{change} is not simulated")

    def _alter_subscription(self, **columns: Any) -> None:
        row = self.subscription()
        assert row is not None
        self.catalog.rows.append((self.write(), replace(row, **columns)))

    def hasten_slot_sync(self) -> None: ...

    def confirm_slots(self, positions: Mapping[str, int], timeout_s: float) -> None: ...


def of(host: Host) -> LogicalPostgres:
    assert isinstance(host.postgres, LogicalPostgres)
    return host.postgres
