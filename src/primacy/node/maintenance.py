"""The record of `primacy maintain` in DynamoDB. The controller writes it, and the monitors report it."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, replace
from typing import TYPE_CHECKING

from primacy.node.items import Item
from primacy_base.common.records import from_json

if TYPE_CHECKING:
    from failover_agent.ports import LeaseStore

ITEM = Item("maintenance", "the record of maintenance")
# Apart from the record, which only the holder of a lock may write.
LAST_RUN = Item("scheduler", "the last run of `primacy maintain`")
KEPT_EVENTS = 10  # a monitor may miss some while its host reboots
MOST_SUMMARY = 1000


@dataclass(frozen=True, slots=True)
class Event:
    at: int  # identifies it, and so grows with each event
    state: str  # started, finished or failed
    summary: str
    by: str


@dataclass(frozen=True, slots=True)
class InstanceEvent:
    """An event that EC2 has scheduled."""

    id: str
    host: str
    code: str  # such as instance-stop
    not_before: float


@dataclass(frozen=True, slots=True)
class Record:
    completed_at: float = 0.0  # when a run last left nothing to do
    verified_at: float = 0.0  # when the standbys' data was last found equal
    left: tuple[str, ...] = ()  # steps that were due, and have not succeeded
    events: tuple[Event, ...] = ()
    dead_since: Mapping[str, float] = field(default_factory=dict)  # by instance ID; every run since agreed
    replacing: str = ""  # the host whose automatic replacement has begun, and not succeeded
    postponed: tuple[str, ...] = ()  # the other hosts that were missing then; the agents may forget them
    attempts_at: tuple[float, ...] = ()  # when the last day's replacements were begun or continued
    scheduled: tuple[InstanceEvent, ...] = ()  # for the hosts that have no monitor
    moved_for: tuple[str, ...] = ()  # the IDs of events that EC2 still lists after the host's move
    # For each inventory that a run had but that was never applied: the applied one at that time. Digests.
    unapplied: Mapping[str, str] = field(default_factory=dict)

    @property
    def has_open_run(self) -> bool:
        return bool(self.events) and self.events[-1].state == "started"

    def ends_with(self, summary: str, since: float) -> bool:
        return any(last.summary == summary[:MOST_SUMMARY] and last.at > since for last in self.events[-1:])

    def with_event(self, now: float, state: str, summary: str, by: str) -> Record:
        at = max([int(now), *(event.at + 1 for event in self.events)])
        events = (*self.events, Event(at, state, summary[:MOST_SUMMARY], by))
        return replace(self, events=events[-KEPT_EVENTS:])


@dataclass(frozen=True, slots=True)
class LastRun:
    """The latest sign that a scheduler runs `primacy maintain`, whether or not anything was due."""

    at: float
    by: str  # USER@HOST


def read(store: LeaseStore) -> Record:
    """Raises StoreUnreachable."""
    item = ITEM.read(store)
    return from_json(Record, json.loads(item["json"])) if item else Record()


def write(store: LeaseStore, record: Record) -> None:
    """Raises StoreUnreachable."""
    ITEM.write(store, {"json": json.dumps(asdict(record))})


def read_last_run(store: LeaseStore) -> LastRun | None:
    """Return None if there was none. Raises StoreUnreachable."""
    item = LAST_RUN.read(store)
    return from_json(LastRun, json.loads(item["json"])) if item else None


def write_last_run(store: LeaseStore, run: LastRun) -> None:
    """Raises StoreUnreachable."""
    LAST_RUN.write(store, {"json": json.dumps(asdict(run))})
