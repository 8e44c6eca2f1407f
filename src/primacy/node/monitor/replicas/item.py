"""The autoscaler's item in DynamoDB, which outlasts a change of primary.

The plan and the orders share the item, and every write is conditional. So a replica is never stopped by a
decision that has not seen a playbook's hold. primacy.controller.replicas writes `held_until` and `skipped`.
"""

from __future__ import annotations

import json
from dataclasses import asdict
from typing import TYPE_CHECKING, Any

from primacy.node.items import Attributes, Item
from primacy.node.monitor.replicas.lifecycle import is_overdue
from primacy.node.monitor.replicas.model import Orders, Plan, Policy, Replica
from primacy_base.common.records import from_json

if TYPE_CHECKING:
    from failover_agent.ports import LeaseStore

ITEM = Item("replicas", "replicas' item")
SILENT_S = 120.0  # the autoscaler saves a plan four times as often
SKIPPED = "a playbook could not start it; run `primacy apply` on the controller"


def change(store: LeaseStore, before: Attributes | None, **values: str) -> Attributes | None:
    """Return the item with these values, or None if it has changed meanwhile. Raises StoreUnreachable."""
    item = {**(before or {}), **values}
    return item if ITEM.replace(store, item, before) else None


def orders(item: Attributes | None) -> Orders:
    item = item or {}
    count, skipped = item.get("count"), tuple(item.get("skipped", "").split())
    return Orders(
        int(count) if count else None, item.get("by", ""), float(item.get("held_until", 0)), skipped
    )


def plan(item: Attributes | None) -> Plan:
    return from_json(Plan, json.loads((item or {}).get("plan", "{}")))


def as_text(decided: Plan) -> str:
    return json.dumps(asdict(decided))


def describe(item: Attributes | None, policy: Policy, now: float) -> dict[str, Any]:
    """Return the JSON of `failoverctl replicas`."""
    decided, requests = plan(item), orders(item)
    return {
        "min": policy.min,
        "max": policy.max,
        "count": requests.count,
        "held_until": requests.held_until if now < requests.held_until else None,
        "decided_at": decided.at or None,
        **{name: getattr(decided, name) for name in ("wanted", "why", "needed", "load")},
        "replicas": [_replica(name, one, requests, now) for name, one in decided.replicas.items()],
    }


def _replica(name: str, one: Replica, requests: Orders, now: float) -> dict[str, Any]:
    is_stopped, why, failing = one.state == "stopped", one.why, True
    if is_stopped and name in requests.skipped:
        why = SKIPPED
    elif is_overdue(one, now):
        why += "; this is taking too long"
    else:
        failing = one.state == "unavailable" or one.failed_to_start
    return {"name": name, "state": one.state, "since": one.since, "why": why, "failing": failing}
