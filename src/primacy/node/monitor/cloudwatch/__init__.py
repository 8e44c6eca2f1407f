"""Sends metrics, and PostgreSQL's and the agent's logs, to CloudWatch."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from primacy.node.monitor.context import Monitor


def start(monitor: Monitor) -> None:
    if monitor.config.cloudwatch is None:
        return
    # Imported here, because the controller imports `names` without the monitor's dependencies.
    from primacy.node.monitor.cloudwatch import tasks

    tasks.start(monitor, monitor.config.cloudwatch)
