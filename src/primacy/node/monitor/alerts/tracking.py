"""Raises and clears alerts over time, and merges the alerts of all nodes. Pure.

An alert is raised when its condition has held for `for_s` within twice that time: in more than half of those
checks, in a row or not. So a fault that comes and goes raises it too.

Invariant: an alert clears only when its condition is checked and found false. While the condition is unknown,
a raised alert stays raised and is marked stale, and one that is not raised yet comes no closer to it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from itertools import pairwise
from typing import Any, NamedTuple

from primacy.node.monitor.alerts.conditions import Findings, Json
from primacy.node.monitor.alerts.table import ALERTS, RUNBOOK
from primacy_base.common.redaction.messages import without_quoted_values

REACHABILITY = ("node-down", "monitor-down")


class Check(NamedTuple):
    at: float
    elapsed_s: float  # since the check before it, if that one had a result
    holds: bool


@dataclass(frozen=True, slots=True)
class Active:
    """A condition that is raised, or that held in one of the recent checks."""

    name: str
    node: str
    subject: str
    detail: str
    since: float
    held_s: float = 0.0  # within the window; it stays as it is once the alert is raised
    stale: bool = False
    false_s: float = 0.0  # since the condition last held
    window: tuple[Check, ...] = ()  # the checks of twice the alert's `for_s`, from the first that held

    @property
    def raised(self) -> bool:
        return self.held_s >= ALERTS[self.name].for_s

    @property
    def is_pending(self) -> bool:
        return not self.raised and not self.false_s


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
            else:
                active = old or Active(name, found.node, found.subject, found.detail, now)
                after.append(_held(active, found.detail, now, elapsed_s))

        gone = (_not_held(old, now, elapsed_s) for old in previous.values())
        after += filter(_stays, gone)
    return after


def _held(old: Active, detail: str, now: float, elapsed_s: float) -> Active:
    window = _window(old, Check(now, 0 if old.stale else elapsed_s, holds=True))
    new = replace(old, detail=detail, stale=False, false_s=0, window=window)
    if old.raised:
        return new

    held_s = round(sum(check.elapsed_s for check in window[1:] if check.holds))
    return replace(new, held_s=held_s, since=window[0].at)


def _not_held(old: Active, now: float, elapsed_s: float) -> Active:
    window = _window(old, Check(now, elapsed_s, holds=False))
    return replace(old, stale=False, false_s=old.false_s + elapsed_s, window=window)


def _window(old: Active, latest: Check) -> tuple[Check, ...]:
    window = (*old.window, latest)
    length_s = 2 * ALERTS[old.name].for_s
    while window and (not window[0].holds or round(sum(c.elapsed_s for c in window[1:])) > length_s):
        window = window[1:]
    return window


def _stays(gone: Active) -> bool:
    """True if a condition that does not hold now is remembered. One that comes and goes must stay away."""
    if not gone.raised:
        return bool(gone.window)

    alert = ALERTS[gone.name]
    has_returned = any(later.holds and not check.holds for check, later in pairwise(gone.window))
    return gone.false_s < max(alert.keep_s, alert.for_s if has_returned else 0)


def saved(active: Active) -> dict[str, Any]:
    """Return a raised alert as the state file has it."""
    return {name: value for name, value in asdict(active).items() if name != "window"}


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
        "detail": without_quoted_values(active.detail),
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


def merge_views(views: Sequence[Json]) -> list[Json]:
    """Merge several monitors' answers to `/alerts`. Those that hear the most nodes decide which are down."""
    fewest_silent = min(len(view["silent"]) for view in views)
    return merge(
        alert
        for view in views
        for alert in view["alerts"]
        if alert["name"] not in REACHABILITY or len(view["silent"]) == fewest_silent
    )
