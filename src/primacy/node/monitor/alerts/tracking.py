"""Raises and clears alerts over time, and merges the alerts of all nodes. Pure.

Invariant: an alert clears only when its condition is checked and found false. While the condition is unknown,
a raised alert stays raised and is marked stale, and one that is not raised yet comes no closer to it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from primacy.node.monitor.alerts.conditions import Findings, Json
from primacy.node.monitor.alerts.table import ALERTS, RUNBOOK


@dataclass(frozen=True, slots=True)
class Active:
    """A condition that holds, or held when it was last checked."""

    name: str
    node: str
    subject: str
    detail: str
    since: float
    held_s: float = 0.0  # between consecutive checks that found it
    stale: bool = False
    false_s: float = 0.0  # since the condition last held

    @property
    def raised(self) -> bool:
        return self.held_s >= ALERTS[self.name].for_s


def advance(
    before: Sequence[Active], checked: Mapping[str, Findings], now: float, elapsed_s: float
) -> list[Active]:
    """Apply each alert's findings, `elapsed_s` after those that gave `before`."""
    after: list[Active] = []
    for name, findings in checked.items():
        previous = {(active.node, active.subject): active for active in before if active.name == name}
        if findings is None:
            after += (replace(active, stale=True) for active in previous.values())
            continue
        for found in findings:
            old = previous.pop((found.node, found.subject), None)
            if found.detail is None:
                after += [replace(old, stale=True)] if old else []
            elif old:
                held_s = old.held_s + (0 if old.stale else elapsed_s)
                after.append(replace(old, detail=found.detail, held_s=held_s, stale=False, false_s=0))
            else:
                after.append(Active(name, found.node, found.subject, found.detail, now))
        gone = (replace(old, stale=False, false_s=old.false_s + elapsed_s) for old in previous.values())
        after += (old for old in gone if old.raised and old.false_s < ALERTS[name].keep_s)
    return after


def described(active: Active) -> dict[str, Any]:
    """Return a raised alert as `/alerts` serves it."""
    alert = ALERTS[active.name]
    return {
        "name": alert.name,
        "severity": alert.severity,
        "summary": alert.summary,
        "node": active.node,
        "subject": active.subject,
        "since": active.since,
        "detail": active.detail,
        "action": alert.action,
        "runbook": f"{RUNBOOK}#{alert.anchor}",
        "shared": alert.shared,
        "stale": active.stale,
    }


def merge(current: Iterable[Json], of_silent_nodes: Iterable[Json] = ()) -> list[Json]:
    """Return each alert once, with its earliest time: critical ones first, then the oldest.

    The last alerts of a silent monitor stay, as stale, except those that the other monitors also evaluate.
    """
    kept = ({**alert, "stale": True} for alert in of_silent_nodes if not alert["shared"])
    merged: dict[tuple[str, str, str], Json] = {}
    for alert in sorted((*current, *kept), key=lambda alert: alert["stale"]):
        key = alert["name"], alert["node"], alert["subject"]
        first = merged.get(key, alert)
        merged[key] = {**first, "since": min(first["since"], alert["since"])}
    return sorted(merged.values(), key=lambda a: (a["severity"] != "critical", a["since"], a["name"]))
