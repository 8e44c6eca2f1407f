"""A drill's items in DynamoDB: its lock, each host's progress, and the reports.

The lock is also the drill's state. Only the observer updates it, and it expires unless renewed.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass, field
from typing import Any, TypeVar

from failover_agent.core.model import Unknown
from failover_agent.errors import DrillFailed
from failover_agent.ports import LeaseStore
from primacy.node.drill.plan import Plan, refused
from primacy.node.schedule import DRILL_REPORTS

T = TypeVar("T")

LIVE, REPORTS, WINDOW = "drill#live#", DRILL_REPORTS, "drill#window"
LOCK = LIVE + "#lock"  # no host has this name
LOCK_S = 180.0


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

    def is_running(self, now: float) -> bool:
        return self.step != "ended" and now < self.until


@dataclass(frozen=True, slots=True)
class Part:
    """A host's progress in one drill."""

    id: str
    state: str  # ready, prepared, fault, done, removed; refused before the fault, failed after it
    at: float
    why: str = ""


class Notes:
    """Every method raises DrillFailed if DynamoDB does not answer."""

    def __init__(self, store: LeaseStore, now: Callable[[], float]) -> None:
        self._store, self._now = store, now

    def read(self) -> tuple[Drill | None, dict[str, Part]]:
        """Return the latest drill, and the progress of the hosts in it."""
        found = dict(_known(self._store.notes(LIVE)))
        if (drill := _drill(found.pop(LOCK, None))) is None:
            return None, {}
        parts = {key.removeprefix(LIVE): Part(**json.loads(note["json"])) for key, note in found.items()}
        return drill, {host: part for host, part in parts.items() if part.id == drill.id}

    def check_free(self, kind: str) -> Mapping[str, str] | None:
        """Return the lock's item. Raises DrillRefused while a drill is running."""
        note = _known(self._store.notes(LOCK)).get(LOCK)
        if (other := _drill(note)) and other.is_running(self._now()):
            value = f"drill {other.id}, started by {other.by}, is running"
            raise refused(kind, value, "one drill at a time", "Wait for it: see `primacy drill --list`.")
        return note

    def lock(self, drill: Drill) -> None:
        """Take the lock. Raises DrillRefused."""
        kind = drill.plan.kind
        if not _known(self._store.replace_note(LOCK, _note(asdict(drill)), before=self.check_free(kind))):
            raise refused(kind, "another drill has just begun", "one drill at a time", "Wait for it.")

    def update(self, drill: Drill) -> None:
        """Write the lock, unless another drill has taken it."""
        note = _known(self._store.notes(LOCK)).get(LOCK)
        mine = (held := _drill(note)) is not None and held.id == drill.id
        if not (mine and _known(self._store.replace_note(LOCK, _note(asdict(drill)), before=note))):
            raise DrillFailed("the drill lost its lock", hint="See `primacy drill --list`.")

    def tell(self, host: str, drill: Drill, state: str, why: str = "") -> None:
        _known(self._store.note(LIVE + host, _note(asdict(Part(drill.id, state, self._now(), why)))))

    def claim_window(self, opened_at: float) -> bool:
        """True for exactly one caller in each window."""
        before = _known(self._store.notes(WINDOW)).get(WINDOW)
        if before is not None and float(before["opened_at"]) >= opened_at:
            return False
        return _known(self._store.replace_note(WINDOW, {"opened_at": f"{opened_at:.0f}"}, before=before))

    def keep(self, report: Mapping[str, Any]) -> None:
        _known(self._store.note(REPORTS + report["id"], _note(report)))

    def reports(self, prefix: str = "") -> list[dict[str, Any]]:
        """Return the reports whose ID begins with `prefix`, newest first."""
        found = _known(self._store.notes(REPORTS + prefix))
        return [json.loads(found[key]["json"]) for key in sorted(found, reverse=True)]


def _note(value: Mapping[str, Any]) -> dict[str, str]:
    return {"json": json.dumps(value)}


def _drill(note: Mapping[str, str] | None) -> Drill | None:
    if note is None:
        return None
    plain = json.loads(note["json"])
    return Drill(**plain | {"plan": Plan(**plain["plan"])})


def _known(answer: T | Unknown) -> T:
    if isinstance(answer, Unknown):
        raise DrillFailed(f"DynamoDB did not answer: {answer.why}", hint="Run `failoverctl doctor`.")
    return answer
