"""docs/reference/alerts.md, from the monitor's table of alerts."""

from __future__ import annotations

from manual.entries import entry
from manual.prometheus import OUTSIDE
from primacy.node.monitor.alerts import thresholds
from primacy.node.monitor.alerts.table import ALERTS

PAGE = """\
# Alerts

Each node's monitor checks these conditions every 10 s, and raises an alert once its condition has held
for the time given below, within twice that time. So a fault that comes and goes raises it too. An
alert clears when the condition is found false, and if it came and went, when it has stayed false for that
time. While it cannot be checked, the alert stays, marked as stale.

To change a threshold, set `monitor_thresholds` in the inventory and run `primacy apply`. A plain number has
the unit of the default, or is in bytes:

    monitor_thresholds: {replay-lag: 5min, slot-stale: 1GB, disk-space-low: 20%}

## Raised by the nodes
"""
PROMETHEUS = """\
## Raised by Prometheus

Prometheus's rules repeat every alert above with the label `source="monitor"`, and add these with
`source="prometheus"`. The label `name` is the name shown here; `alertname` has the form `PrimacyNoPrimary`.
`monitor_thresholds` does not apply to these.
"""


def page() -> str:
    of_the_monitor = (
        _entry(alert.name, alert.summary, alert.severity, alert.for_s, alert.anchor, thresholds.shown(alert))
        for alert in ALERTS.values()
    )
    outside = (_entry(rule.name, rule.summary, rule.severity, rule.for_s, rule.anchor) for rule in OUTSIDE)
    return "\n".join((PAGE, *of_the_monitor, PROMETHEUS, *outside))


def _entry(name: str, summary: str, severity: str, for_s: float, anchor: str, threshold: str = "") -> str:
    meaning = f"{summary}. See the [runbook](../how-to/runbook.md#{anchor})."
    return entry(
        name, meaning, {"Severity": severity, "Threshold": threshold, "Raised after": f"{for_s:g} s"}
    )
