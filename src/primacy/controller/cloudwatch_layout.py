"""A cluster's alarms and dashboard, as CloudWatch's API takes them. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from primacy.node.monitor.cloudwatch import names

if TYPE_CHECKING:
    from mypy_boto3_cloudwatch.literals import ComparisonOperatorType
    from mypy_boto3_cloudwatch.type_defs import PutMetricAlarmInputTypeDef

Json = dict[str, Any]
GRID_WIDTH, GRAPH_WIDTH = 24, 8


@dataclass(frozen=True, slots=True)
class Alarm:
    name: str
    description: str
    metric: str
    comparison: ComparisonOperatorType
    threshold: float
    period_s: int
    periods: int
    missing: str
    notifies: bool = False  # only for what the monitors cannot report themselves


ALARMS = (
    Alarm(
        "no-primary",
        "No node has seen a primary for a minute. Start every stopped node, then run `primacy status`.",
        *("Serving", "LessThanThreshold", 1, 10, 6, "breaching"),
    ),
    # Serving is never negative, so only missing data breaches.
    Alarm(
        "all-nodes-silent",
        "No node has reported for a minute: all are down, or none has egress. Check the instances in EC2.",
        *("Serving", "LessThanThreshold", 0, 10, 6, "breaching"),
        notifies=True,
    ),
    Alarm(
        "events-undelivered",
        "The nodes cannot deliver their alerts. Read `journalctl -u failover-monitor` on a node.",
        *("EventsWaiting", "GreaterThanThreshold", 0, 60, 10, "notBreaching"),
        notifies=True,
    ),
    Alarm(
        "critical-alerts",
        "A critical alert is firing. `primacy page` shows which.",
        *("CriticalAlerts", "GreaterThanThreshold", 0, 60, 1, "ignore"),
    ),
    Alarm(
        "warning-alerts",
        "A warning is firing. `primacy page` shows which.",
        *("WarningAlerts", "GreaterThanThreshold", 0, 60, 1, "ignore"),
    ),
)
_GRAPHS = {
    "Every node sees a primary": ("Serving",),
    "Firing alerts and undelivered events": ("CriticalAlerts", "WarningAlerts", "EventsWaiting"),
    "Average active sessions": ("ActiveSessions",),
    "Connections": ("Connections",),
    "Replay lag": ("ReplayLag",),
    "Data volume used": ("DataVolumeUsed",),
    "Memory left": ("FreeableMemory",),
    "Longest wait for a lock": ("LongestLockWait",),
    "Age of the last backup": ("BackupAge",),
    "Time that WAL has waited for archiving": ("ArchiveDelay",),
    "Transaction ID age": ("TransactionIdAge",),
    "Delay of the logs": ("LogDelay",),
}
_OF_PAIR = {"Lag of the standby cluster": ("PartnerLag",)}
_QUERIES = {
    "agent": ("The agents' decisions and problems", "/event=(decision|phase|trouble)/"),
    "postgresql": ("PostgreSQL's errors", "/(ERROR|FATAL|PANIC):/"),
}


def alarm_name(cluster: str, alarm: Alarm) -> str:
    return f"primacy-{cluster}-{alarm.name}"


def alarms(cluster: str, topic: str) -> list[PutMetricAlarmInputTypeDef]:
    """Return the arguments of each PutMetricAlarm."""
    return [
        {
            "AlarmName": alarm_name(cluster, alarm),
            "AlarmDescription": alarm.description,
            "Namespace": names.NAMESPACE,
            "MetricName": alarm.metric,
            "Dimensions": names.dimensions(alarm.metric, cluster),
            "Statistic": "Maximum",
            "ComparisonOperator": alarm.comparison,
            "Threshold": alarm.threshold,
            "Period": alarm.period_s,
            "EvaluationPeriods": alarm.periods,
            "TreatMissingData": alarm.missing,
            "ActionsEnabled": True,
            "AlarmActions": [topic] if topic and alarm.notifies else [],
            "OKActions": [topic] if topic and alarm.notifies else [],
        }
        for alarm in ALARMS
    ]


def dashboard(
    cluster: str, region: str, nodes: Sequence[str], alarm_arns: Sequence[str], has_partner: bool = False
) -> Json:
    """Return the dashboard's body. CloudWatch places widgets without coordinates in their order."""
    widgets = [_widget("alarm", GRID_WIDTH, 3, title=_title(cluster), alarms=list(alarm_arns))]
    for title, metrics in (_GRAPHS | (_OF_PAIR if has_partner else {})).items():
        lines = [line for metric in metrics for line in _lines(metric, cluster, nodes)]
        stat = "Minimum" if "Serving" in metrics else "Maximum"  # or a failover would not show
        graph = {"view": "timeSeries", "stat": stat, "period": 60, "yAxis": {"left": {"min": 0}}}
        widgets.append(_widget("metric", GRAPH_WIDTH, 6, title=title, region=region, metrics=lines, **graph))
    for log, (title, pattern) in _QUERIES.items():
        query = (
            f"SOURCE '{names.log_group(cluster, log)}' | fields @timestamp, @logStream, @message"
            f" | filter @message like {pattern} | sort @timestamp desc | limit 100"
        )
        widgets.append(_widget("log", GRID_WIDTH, 6, title=title, region=region, query=query, view="table"))
    return {"widgets": widgets}


def is_dashboard_of(body: Json, cluster: str) -> bool:
    """True if the body has the alarm widget with which `dashboard` begins."""
    found = ((one.get("type"), one.get("properties", {}).get("title")) for one in body.get("widgets", ()))
    return ("alarm", _title(cluster)) in found


def _title(cluster: str) -> str:
    return f"Alarms of {cluster}"


def _widget(kind: str, width: int, height: int, **properties: object) -> Json:
    return {"type": kind, "width": width, "height": height, "properties": properties}


def _lines(metric: str, cluster: str, nodes: Sequence[str]) -> list[list[object]]:
    line = [names.NAMESPACE, metric, "Cluster", cluster]
    return [[*line, "Node", n, {"label": n}] for n in nodes] if metric in names.OF_NODE else [[*line]]
