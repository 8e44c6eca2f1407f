"""Derives CloudWatch's metrics from the monitor's own, and sends them."""

from __future__ import annotations

import math
import time
from collections import deque
from collections.abc import Iterable, Mapping
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from botocore.exceptions import ClientError
from prometheus_client.core import Metric

from failover_agent.adapters.aws.client import code_of
from primacy.node.monitor import pair
from primacy.node.monitor.cloudwatch import names
from primacy.node.monitor.pair import Json
from primacy_base.common.cluster_status import ClusterStatus

if TYPE_CHECKING:
    from mypy_boto3_cloudwatch import CloudWatchClient
    from mypy_boto3_cloudwatch.type_defs import MetricDatumTypeDef

MOST_VALUES = 1000  # of one PutMetricData, and so of the backlog: about an hour
FRESH_S = 5.0  # younger values get CloudWatch's time, so that a wrong clock neither hides nor raises an alarm
_BAD_VALUES = ("InvalidParameterValue", "InvalidParameterValueException")
_COPIED = {
    "Connections": "primacy_postgres_connections",
    "ReplayLag": "primacy_postgres_replay_lag_seconds",
    "FreeableMemory": "primacy_memory_available_bytes",
    "ArchiveDelay": "primacy_archive_waits_seconds",
    "LongestLockWait": "primacy_lock_wait_longest_seconds",
    "TransactionIdAge": "primacy_postgres_xid_age",
    "PartnerLag": "primacy_partner_lag_seconds",
}

Values = Mapping[str, float | None]  # None is unknown, and is not sent


def serving(status: ClusterStatus | None) -> bool:
    """True if this node's agent sees a primary or standby leader, so that no one node's silence counts."""
    return bool(pair.head(status))


def derived(families: Iterable[Metric], alerts: Iterable[Json], now: float) -> Values:
    """Return the metrics that follow from `/metrics` and the cluster's alerts. Pure."""
    samples = [sample for family in families for sample in family.samples]
    plain = {s.name: s.value for s in samples if not s.labels}
    data = {s.name: s.value for s in samples if s.labels == {"volume": "data"}}
    size = data.get("primacy_volume_size_bytes")
    # A former primary keeps its outdated record of the backups for some minutes.
    backup_at = plain.get("primacy_serving") and plain.get("primacy_backup_last_timestamp_seconds")
    severities = [alert["severity"] for alert in alerts]
    return {
        **{name: plain.get(source) for name, source in _COPIED.items()},
        "CriticalAlerts": severities.count("critical"),
        "WarningAlerts": severities.count("warning"),
        "EventsWaiting": sum(s.value for s in samples if s.name == "primacy_events_waiting"),
        "BackupAge": max(0, now - backup_at) if backup_at else None,
        "DataVolumeUsed": 100 * (1 - data["primacy_volume_free_bytes"] / size) if size else None,
    }


class Sender:
    """Keeps the newest values in memory until CloudWatch has accepted them. For one thread."""

    def __init__(self, cloudwatch: CloudWatchClient, cluster: str, node: str) -> None:
        self._cloudwatch, self._cluster, self._node = cloudwatch, cluster, node
        self._waiting: deque[tuple[str, float, float]] = deque(maxlen=MOST_VALUES)

    def add(self, values: Values, at: float) -> None:
        for name, value in values.items():
            if value is not None and math.isfinite(value):  # one NaN would fail the whole request
                self._waiting.append((name, round(value, 3), at))

    def send(self) -> None:
        """Send all that waits. Raises botocore's errors, and keeps the values unless they are the cause."""
        if not self._waiting:
            return
        data = [self._datum(*waiting) for waiting in self._waiting]
        try:
            self._cloudwatch.put_metric_data(Namespace=names.NAMESPACE, MetricData=data)
        except ClientError as error:
            if code_of(error) in _BAD_VALUES:  # such as a time from a clock that was wrong
                self._waiting.clear()
            raise
        self._waiting.clear()

    def _datum(self, name: str, value: float, at: float) -> MetricDatumTypeDef:
        datum: MetricDatumTypeDef = {
            "MetricName": name,
            "Dimensions": names.dimensions(name, self._cluster, self._node),
            "Value": value,
            "Unit": names.UNITS[name],
            "StorageResolution": 1 if name == "Serving" else 60,
        }
        if time.time() - at > FRESH_S:
            datum["Timestamp"] = datetime.fromtimestamp(int(at), UTC)
        return datum
