"""The alert on a node that `failoverctl verify` has marked."""

from __future__ import annotations

from failover_agent.core.replication.reinit import SINGLE_COPY
from primacy.common.cluster_status import ClusterStatus
from primacy.node.monitor.alerts.alert import Alert
from primacy.node.monitor.alerts.conditions import Finding, Findings, Seen, needs


@needs("status")
def data_differs(seen: Seen, status: ClusterStatus, _: float) -> Findings:
    mine = next(member for member in status["members"] if member["name"] == seen.me)
    if not (why := mine.get("differs")):
        return []
    first = "it is the primary, so switch over first; then " if mine["state"] == "running" else ""
    return [Finding(seen.me, f"{why}; {first}run `failoverctl reinit {seen.me}`")]


ALERTS = (
    Alert(
        "data-differs",
        "critical",
        "A node's data differs from that of the other nodes",
        "Rebuild the node with `failoverctl reinit NODE`. If it is the primary, switch over first."
        f" {SINGLE_COPY}",
        "data-differs",
        data_differs,
    ),
)
