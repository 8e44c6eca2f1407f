"""The replication slots of a PostgreSQL in memory."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from failover_agent.core.backup.archiving import Archiving
from failover_agent.core.model import Unknown
from failover_agent.core.replication.slots import (
    AdvanceSlot,
    AwaitStandbys,
    Change,
    CreateSlot,
    DisableSubscriptions,
    DropSlot,
    RetainedWal,
    Slot,
    SlotsSeen,
    Subscription,
)
from failover_agent.errors import PostgresFailed
from tests.support.waiting import Waiting


@dataclass(slots=True, kw_only=True)
class MemorySlots(Waiting):
    """The part of `ports.Postgres` that keeps WAL for others, over what the world says."""

    has_slots: dict[str, int] = field(default_factory=dict)  # name → from where on WAL is kept
    logical: tuple[Slot, ...] = ()
    subscriptions: tuple[Subscription, ...] = ()
    slot: str = ""  # by which it streams
    oldest_wal: int = 1
    archiving: Archiving | None = None
    refuse_slots: bool = False  # all that the server may have are in use

    def is_primary(self) -> bool:
        raise NotImplementedError

    def slots(self) -> SlotsSeen | Unknown:
        flushed = self.flushed()
        physical = tuple(
            Slot(name, lsn, active=self.streams_by(name)) for name, lsn in self.has_slots.items()
        )
        return SlotsSeen(
            primary=self.is_primary(),
            kept=RetainedWal((*physical, *self.logical), self.oldest_wal),
            flushed=flushed,
            subscriptions=self.subscriptions,
            restart_point=self.position().lsn,
            archiving=self.archiving if self.is_primary() else None,
        )

    def streams_by(self, name: str) -> bool:
        raise NotImplementedError

    def hasten_slot_sync(self) -> None: ...

    def confirm_slots(self, positions: Mapping[str, int], timeout_s: float) -> None:
        del timeout_s
        if self.refuse_slots:
            raise PostgresFailed("canceling statement due to statement timeout", hint="It is a test.")
        assert self.is_primary(), "a standby's synchronized slots cannot be advanced"
        self.logical = tuple(
            replace(slot, confirmed=max(slot.confirmed, positions.get(slot.name, 0))) for slot in self.logical
        )

    def change_slots(self, changes: Sequence[Change]) -> None:
        if self.refuse_slots:
            raise PostgresFailed("all replication slots are in use", hint="It is a test.")
        for change in changes:
            match change:
                case CreateSlot(name):
                    assert name not in self.has_slots, f"{name} is there"
                    self.has_slots[name] = self.position().lsn
                case DropSlot(name) if name not in self.has_slots:
                    self.logical = tuple(slot for slot in self.logical if slot.name != name)
                case DropSlot(name):
                    del self.has_slots[name]
                case AdvanceSlot(name, lsn):
                    assert lsn >= self.has_slots[name], f"{name} cannot go back"
                    self.has_slots[name] = min(lsn, self.position().lsn)
                case AwaitStandbys(due):
                    self._change_subscriptions(due, synchronous_commit="on")
                case DisableSubscriptions(due):
                    self._change_subscriptions(due, enabled=False)
                case _:
                    raise AssertionError(f"{change} is of newer servers")

    def _change_subscriptions(self, due: Sequence[Subscription], **changes: Any) -> None:
        self.subscriptions = tuple(
            replace(one, **changes) if one in due else one for one in self.subscriptions
        )

    def disable_pglogical(self) -> tuple[str, ...]:
        return ()

    def learn_agents(self, is_newer: Mapping[str, bool]) -> None: ...
