"""A drill's items in DynamoDB: its lock, each host's progress, and the reports.

The lock is also the drill's state. Only the observer updates it, and it expires unless renewed.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import asdict, dataclass, field
from typing import Any

from failover_agent.errors import DrillFailed
from failover_agent.ports import LeaseStore
from primacy.node.drill.plan import Plan, refused
from primacy.node.drill.report import Report
from primacy.node.items import Attributes, Item
from primacy.node.monitor.history.records import announcement
from primacy.node.schedule import DRILL_REPORTS
from primacy_base.common.records import from_json

LIVE = "drill#live#"  # then a host's name
LOCK = Item(LIVE + "#lock", "the drill's lock", DrillFailed)  # no host has this name
WINDOW = Item("drill#window", "the drills' window", DrillFailed)
LOCK_S = 180.0
FAILOVER_S = 120.0  # a change of primary that ends later after the fault has another cause


@dataclass(frozen=True, slots=True)
class Drill:
    id: str
    plan: Plan
    by: str
    began_at: float
    until: float  # the lock expires
    step: str = "checking"
    verifier: str = ""  # of the writer's password, which never leaves the observer
    fault_by: float = 0.0  # no fault may begin later
    log: list[str] = field(default_factory=list)
    loses_unlogged: bool = False  # its operator has accepted that
    loses_slots: bool = False

    @property
    def reason(self) -> str:
        """The reason that the history records for its changes of primary."""
        return f"drill {self.id}"

    def is_running(self, now: float) -> bool:
        return self.step != "ended" and now < self.until


@dataclass(frozen=True, slots=True)
class Part:
    """A host's progress in one drill."""

    id: str
    state: str  # ready, prepared, fault, done, removed; refused before the fault, failed after it
    at: float
    why: str = ""


class DrillItems:
    """Every method raises DrillFailed if DynamoDB does not answer."""

    def __init__(self, store: LeaseStore, now: Callable[[], float]) -> None:
        self._store, self._now = store, now

    def announce(self, drill: Drill) -> None:
        """Tell the history that a fault may now end the epoch. The drill continues even if that fails."""
        plan = drill.plan
        if plan.victim == plan.primary:
            facts = {"fault": plan.kind, "by": drill.by, "reason": drill.reason}
            until = self._now() + plan.hold_s + FAILOVER_S
            self._store.put_record(*announcement(plan.epoch, what="drill", until=until, **facts))

    def read(self) -> tuple[Drill | None, dict[str, Part]]:
        """Return the latest drill, and the progress of the hosts in it."""
        items = dict(_progress("").read_all(self._store))
        if (drill := _drill(items.pop(LOCK.key, None))) is None:
            return None, {}
        parts = {key.removeprefix(LIVE): from_json(Part, _decode(item)) for key, item in items.items()}
        return drill, {host: part for host, part in parts.items() if part.id == drill.id}

    def check_free(self, kind: str) -> Attributes | None:
        """Return the lock's item. Raises DrillRefused while a drill is running."""
        item = LOCK.read(self._store)
        if (other := _drill(item)) and other.is_running(self._now()):
            value = f"drill {other.id}, started by {other.by}, is running"
            raise refused(kind, value, "one drill at a time", "Wait for it: see `primacy drill --list`.")
        return item

    def lock(self, drill: Drill) -> None:
        """Take the lock. Raises DrillRefused."""
        kind = drill.plan.kind
        if not LOCK.replace(self._store, _encode(drill), self.check_free(kind)):
            raise refused(kind, "another drill has just begun", "one drill at a time", "Wait for it.")

    def update(self, drill: Drill) -> None:
        """Write the lock, unless another drill has taken it."""
        held = _drill(item := LOCK.read(self._store))
        if not (held and held.id == drill.id and LOCK.replace(self._store, _encode(drill), item)):
            raise DrillFailed("the drill lost its lock", hint="See `primacy drill --list`.")

    def save_progress(self, host: str, drill: Drill, state: str, why: str = "") -> None:
        _progress(host).write(self._store, _encode(Part(drill.id, state, self._now(), why)))

    def claim_window(self, opened_at: float) -> bool:
        """True for exactly one caller in each window."""
        before = WINDOW.read(self._store)
        if before is not None and float(before["opened_at"]) >= opened_at:
            return False
        return WINDOW.replace(self._store, {"opened_at": f"{opened_at:.0f}"}, before)

    def save_report(self, report: Report) -> None:
        _report(report.id).write(self._store, _encode(report))

    def reports(self, prefix: str = "") -> list[dict[str, Any]]:
        """Return the reports whose ID begins with `prefix`, newest first."""
        items = _report(prefix).read_all(self._store)
        return [_decode(items[key]) for key in sorted(items, reverse=True)]


def _progress(host: str) -> Item:
    return Item(LIVE + host, "the drill's progress", DrillFailed)


def _report(drill_id: str) -> Item:
    return Item(DRILL_REPORTS + drill_id, "the drill's report", DrillFailed)


def _encode(record: Drill | Part | Report) -> Attributes:
    return {"json": json.dumps(asdict(record))}


def _decode(item: Attributes) -> Any:
    return json.loads(item["json"])


def _drill(item: Attributes | None) -> Drill | None:
    return None if item is None else from_json(Drill, _decode(item))
