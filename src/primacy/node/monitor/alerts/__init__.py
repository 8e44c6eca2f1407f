"""Alerts, the facts that they are evaluated on, and the node's `/metrics`."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from primacy.node.monitor.context import Monitor


def start(monitor: Monitor) -> None:
    # Imported here, because the configuration imports this package to validate thresholds.
    from primacy.node.monitor.alerts.watcher import Watcher

    Watcher(monitor).start()
