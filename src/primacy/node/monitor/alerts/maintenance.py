"""The alert on maintenance windows in which `primacy maintain` did not complete. Pure."""

from __future__ import annotations

from primacy.node.backup.window import parse_weekly_window
from primacy.node.monitor.alerts.alert import Alert
from primacy.node.monitor.alerts.conditions import Finding, Findings, Json, Seen, needs


@needs("maintenance")
def missed(seen: Seen, facts: Json, windows: float) -> Findings:
    if not facts:
        return []
    if (record := facts["record"]) is None:
        return None
    since = max(facts["since"], record["completed_at"])
    between = parse_weekly_window(facts["window"]).count_between
    stopped = sum(between(max(began, since), ended) for began, ended in seen.stops.items())
    if (count := between(since, seen.now) - stopped) < max(windows, 1):
        return []
    left = f"; still due: {', '.join(record['left'])}" if record["left"] else ""
    return [Finding("", f"no run has completed in the last {count} windows ({facts['window']}){left}")]


ALERTS = (
    Alert(
        "maintenance-missed",
        "warning",
        "Maintenance windows have passed without a complete run",
        "Check the job that runs `primacy maintain`. To catch up, run `primacy maintain --now`.",
        "other-symptoms",
        missed,
        threshold=2,
        shared=True,
    ),
)
