"""The autoscaler's item in DynamoDB, which outlasts a change of primary.

The plan and the orders share the item, and every write is conditional. So a replica is never stopped by a
decision that has not seen a playbook's hold. primacy.controller.replicas writes `held_until` and `skipped`.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import asdict, fields
from typing import TYPE_CHECKING, Any

from failover_agent.errors import StoreUnreachable
from primacy.node.monitor.replicas.lifecycle import is_overdue
from primacy.node.monitor.replicas.model import Orders, Plan, Policy, Replica

if TYPE_CHECKING:
    from failover_agent.ports import LeaseStore

KEY = "replicas"
SILENT_S = 120.0  # the autoscaler saves a plan four times as often
SKIPPED = "a playbook could not start it; run site.yml"

Note = Mapping[str, str]


def read(store: LeaseStore) -> Note | None:
    """Raises StoreUnreachable."""
    notes = store.notes(KEY)
    if not isinstance(notes, Mapping):
        raise _unreachable(f"the read failed ({notes.why})")
    return notes.get(KEY)


def change(store: LeaseStore, before: Note | None, **values: str) -> Note | None:
    """Return the note with these values, or None if it has changed meanwhile. Raises StoreUnreachable."""
    note = {**(before or {}), **values}
    written = store.replace_note(KEY, note, before=before)
    if not isinstance(written, bool):
        raise _unreachable(f"the write was not confirmed, but may have succeeded ({written.why})")
    return note if written else None


def orders(note: Note | None) -> Orders:
    note = note or {}
    count, skipped = note.get("count"), tuple(note.get("skipped", "").split())
    return Orders(
        int(count) if count else None, note.get("by", ""), float(note.get("held_until", 0)), skipped
    )


def plan(note: Note | None) -> Plan:
    found = json.loads((note or {}).get("plan", "{}"))
    replicas = {name: Replica(**_known(Replica, one)) for name, one in found.get("replicas", {}).items()}
    return Plan(**_known(Plan, found) | {"replicas": replicas})


def _known(kind: type, values: Mapping[str, Any]) -> dict[str, Any]:
    """Drop what a later release has added."""
    return {field.name: values[field.name] for field in fields(kind) if field.name in values}


def as_text(decided: Plan) -> str:
    return json.dumps(asdict(decided))


def describe(note: Note | None, policy: Policy, now: float) -> dict[str, Any]:
    """Return the JSON of `failoverctl replicas`."""
    decided, asked = plan(note), orders(note)
    return {
        "min": policy.min,
        "max": policy.max,
        "count": asked.count,
        "held_until": asked.held_until if now < asked.held_until else None,
        "decided_at": decided.at or None,
        **{name: getattr(decided, name) for name in ("wanted", "why", "needed", "load")},
        "replicas": [_replica(name, one, asked, now) for name, one in decided.replicas.items()],
    }


def _replica(name: str, one: Replica, asked: Orders, now: float) -> dict[str, Any]:
    is_stopped, why, failing = one.state == "stopped", one.why, True
    if is_stopped and name in asked.skipped:
        why = SKIPPED
    elif is_overdue(one, now):
        why += "; this is taking too long"
    else:
        failing = one.state == "unavailable" or one.failed_to_start
    return {"name": name, "state": one.state, "since": one.since, "why": why, "failing": failing}


def _unreachable(why: str) -> StoreUnreachable:
    hint = "Run the command again once DynamoDB answers."
    return StoreUnreachable.about("replicas' item in DynamoDB", value=why, expected="an answer", hint=hint)
