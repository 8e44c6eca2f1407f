"""Summarize the last major upgrade for `failoverctl status`, from the lease and the nodes' reports."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import pairwise

from failover_agent.core.model import LeaseItem, NodeReport
from failover_agent.core.upgrade.upgrading import LeaseUpgrade, Upgrading
from primacy_base.common.cluster_status import UpgradeStatus


def summary(item: LeaseItem | None, reports: Iterable[NodeReport]) -> UpgradeStatus | None:
    """Return the state of the last upgrade; None if no node knows of one."""
    parts_by_node = {report.name: report.upgrading for report in reports if report.upgrading is not None}
    plans = [part.plan for part in parts_by_node.values()]
    if item and item.upgrade:
        plans.append(item.upgrade)
    if not plans:
        return None

    plan = max(plans, key=lambda one: (one.epoch, one.attempt))
    parts = {name: part for name, part in sorted(parts_by_node.items()) if part.plan == plan}
    primary = next((part for name, part in parts.items() if part.by == name), None)
    state = _state(plan, item, primary, parts.values())

    times = primary.times if primary else ()
    at = dict(times)
    downtime_s = round(at["serving"] - at["stop"], 2) if {"stop", "serving"} <= at.keys() else None

    failures = [part.failure for part in (primary, *parts.values()) if part and part.failure]
    return {
        "attempt": plan.attempt,
        "state": state,
        "under_way": state in ("running", "switching") or any(part.can_fail for part in parts.values()),
        "from_version": plan.from_version,
        "to_version": plan.to_version,
        "why": failures[0] if failures and state in ("running", "undone") else "",
        "nodes": {name: part.step for name, part in parts.items()},
        "seconds": {name: round(end - began, 2) for (name, began), (_, end) in pairwise(times)},
        "downtime_s": downtime_s,
    }


def _state(
    plan: LeaseUpgrade, item: LeaseItem | None, primary: Upgrading | None, parts: Iterable[Upgrading]
) -> str:
    steps = {part.step for part in parts}
    if "done" in steps:
        return "done"
    if item is not None and item.upgrade == plan:
        if item.is_upgrading:
            return "running"
        return "switching" if steps or item.epoch == plan.epoch else "done"  # none: all were replaced since
    if steps & {"switching", "held back"}:
        return "switching"
    if "undone" in steps:
        return "undone"
    # This node may not have read the lease since the request.
    return "running" if item is None or primary is not None else "undone"
