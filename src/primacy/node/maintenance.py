"""The record of `primacy maintain` in DynamoDB. The controller writes it, and the monitors report it."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, replace
from typing import TYPE_CHECKING

from primacy.common.records import from_json
from primacy.node.items import Item

if TYPE_CHECKING:
    from failover_agent.ports import LeaseStore

ITEM = Item("maintenance", "the record of maintenance")
KEPT_EVENTS = 10  # a monitor may miss some while its host reboots
MOST_SUMMARY = 1000


@dataclass(frozen=True, slots=True)
class Event:
    at: int  # identifies it, and so grows with each event
    state: str  # started, finished or failed
    summary: str
    by: str


@dataclass(frozen=True, slots=True)
class Record:
    completed_at: float = 0.0  # when a run last left nothing to do
    verified_at: float = 0.0  # when the standbys' data was last found equal
    left: tuple[str, ...] = ()  # steps that were due, and have not succeeded
    events: tuple[Event, ...] = ()

    @property
    def has_open_run(self) -> bool:
        return bool(self.events) and self.events[-1].state == "started"

    def with_event(self, now: float, state: str, summary: str, by: str) -> Record:
        at = max([int(now), *(event.at + 1 for event in self.events)])
        events = (*self.events, Event(at, state, summary[:MOST_SUMMARY], by))
        return replace(self, events=events[-KEPT_EVENTS:])


def read(store: LeaseStore) -> Record:
    """Raises StoreUnreachable."""
    item = ITEM.read(store)
    return from_json(Record, json.loads(item["json"])) if item else Record()


def write(store: LeaseStore, record: Record) -> None:
    """Raises StoreUnreachable."""
    ITEM.write(store, {"json": json.dumps(asdict(record))})
