"""Replica autoscaling: the primary's monitor starts and stops the read replicas as the load changes."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from primacy.node.monitor.context import Monitor


def start(monitor: Monitor) -> None:
    if monitor.config.replicas:
        # Not at the top, because failoverctl imports this package too.
        from primacy.node.monitor.replicas.autoscaler import Autoscaler

        Autoscaler(monitor).start()
    else:
        monitor.route("/replicas", lambda _: {})
