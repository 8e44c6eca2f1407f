"""docs/reference/alerts.md, from the monitor's table of alerts."""

from __future__ import annotations

from failover_agent.monitor.alerts import thresholds
from failover_agent.monitor.alerts.table import ALERTS
from manual.table import table

PAGE = """\
# Alerts

Each node's monitor checks these conditions every 10 s, and raises an alert once its condition has held
for the time in the column *after*. An alert clears only when the condition is found false: while it cannot be
checked, the alert stays, marked as stale. Each name links to the runbook.

To change a threshold, set `monitor_thresholds` in the inventory and run `site.yml`. A plain number has
the unit of the default, or is in bytes:

    monitor_thresholds: {replay-lag: 5min, slot-stale: 1GB, disk-space-low: 20%}

"""


def page() -> str:
    rows = (
        (
            f"[`{alert.name}`](../how-to/runbook.md#{alert.anchor})",
            alert.severity,
            f"{alert.summary}.",
            thresholds.shown(alert),
            f"{alert.for_s:g} s",
        )
        for alert in ALERTS.values()
    )
    return PAGE + table(("name", "severity", "meaning", "threshold", "after"), rows)
