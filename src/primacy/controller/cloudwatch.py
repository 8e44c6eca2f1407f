"""Create or remove a cluster's log groups, alarms and dashboard in CloudWatch.

Usage: cloudwatch.py prepare|watch|remove, with a Wish as JSON on standard input. Prints {"changed", "notes"}.
`prepare` runs before the monitors start. `watch` waits for their data first, so no new alarm fires in vain.
"""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from failover_agent.monitor.cloudwatch import names
from primacy.controller.cloudwatch_layout import ALARMS, alarm_name, alarms, dashboard

RECENT = timedelta(minutes=3)
ASK_EVERY_S = 5.0


class NoData(Exception):
    """Some node's metrics or logs did not reach CloudWatch."""


@dataclass(frozen=True, slots=True)
class Wish:
    region: str
    cluster: str
    check: bool = False  # Ansible's check mode
    has_partner: bool = False
    retention_days: int = 30
    topic: str = ""
    nodes: Sequence[str] = ()
    running: Sequence[str] = ()
    within_s: float = 300
    in_use: bool = True  # if not, the caller may have neither permissions nor a route for CloudWatch
    delete_logs: bool = False


class CloudWatch:
    def __init__(self, wish: Wish, cloudwatch: Any, logs: Any) -> None:
        self._wish, self._cloudwatch, self._logs = wish, cloudwatch, logs
        self._groups = [names.log_group(wish.cluster, log) for log in names.LOGS]
        self._dashboard = f"primacy-{wish.cluster}-{wish.region}"  # all regions share the names
        self.changed: list[str] = []
        self.notes: list[str] = []

    def prepare(self) -> None:
        found, days = self._found_groups(), self._wish.retention_days
        for group in self._groups:
            if group not in found and self._changes(f"create {group}"):
                self._logs.create_log_group(logGroupName=group, tags={"primacy:cluster": self._wish.cluster})
            if found.get(group) != days and self._changes(f"keep {group} for {days} days"):
                self._logs.put_retention_policy(logGroupName=group, retentionInDays=days)

    def watch(self) -> None:
        """Create the alarms and the dashboard. Raises NoData."""
        wish = self._wish
        if not wish.check:
            self._await_data()
        if not wish.topic:
            self.notes.append("Nobody is notified if all nodes are down. HINT: set primacy_sns_topic.")
        found = self._found_alarms()
        for alarm in alarms(wish.cluster, wish.topic):
            there = found.get(alarm["AlarmName"], {})
            differs = any(there.get(key) != value for key, value in alarm.items())
            if differs and self._changes(f"put {alarm['AlarmName']}"):
                tags = [{"Key": "primacy:cluster", "Value": wish.cluster}]
                self._cloudwatch.put_metric_alarm(**alarm, Tags=tags)
        arns = [alarm["AlarmArn"] for _, alarm in sorted(self._found_alarms().items())]
        body = dashboard(wish.cluster, wish.region, sorted(wish.nodes), arns, wish.has_partner)
        if self._found_dashboard() != body and self._changes(f"put {self._dashboard}"):
            put = self._cloudwatch.put_dashboard(
                DashboardName=self._dashboard, DashboardBody=json.dumps(body)
            )
            self.notes += [problem["Message"] for problem in put.get("DashboardValidationMessages", ())]

    def remove(self) -> None:
        try:
            found = sorted(self._found_alarms())
        except (BotoCoreError, ClientError):
            if self._wish.in_use or self._wish.delete_logs:
                raise
            return
        if not (found or self._wish.in_use or self._wish.delete_logs):
            return
        # The alarms go after the dashboard, so that an interrupted run is noticed by the next.
        if self._found_dashboard() is not None and self._changes(f"delete {self._dashboard}"):
            self._cloudwatch.delete_dashboards(DashboardNames=[self._dashboard])
        if found and self._changes(f"delete {', '.join(found)}"):
            self._cloudwatch.delete_alarms(AlarmNames=found)
        for group in self._found_groups():
            if not self._wish.delete_logs:
                self.notes.append(
                    f"The log group {group} was kept, and its events expire. HINT: to delete it now, run"
                    f" aws logs delete-log-group --region {self._wish.region} --log-group-name {group}"
                )
            elif self._changes(f"delete {group}"):
                self._logs.delete_log_group(logGroupName=group)

    def _changes(self, what: str) -> bool:
        """Record a change, and tell whether to make it."""
        self.changed.append(what)
        return not self._wish.check

    def _await_data(self) -> None:
        """A node sends LogDelay only after CloudWatch Logs has accepted both of its logs."""
        deadline = time.monotonic() + self._wish.within_s
        missing = [("Serving", ""), *(("LogDelay", node) for node in self._wish.running)]
        while missing := [(metric, node) for metric, node in missing if not self._has_data(metric, node)]:
            if time.monotonic() >= deadline:
                raise NoData(
                    "CloudWatchHasNoData: CloudWatch has no recent "
                    + ", ".join(f"{metric} of {node or 'the cluster'}" for metric, node in missing)
                    + ", so the alarms were left as they are. HINT: after switching CloudWatch on, run"
                    " site.yml. Otherwise `journalctl -u failover-monitor -g cloudwatch` on a node shows why."
                )
            time.sleep(ASK_EVERY_S)

    def _has_data(self, metric: str, node: str) -> bool:
        now = datetime.now(UTC)
        points = self._cloudwatch.get_metric_statistics(
            Namespace=names.NAMESPACE,
            MetricName=metric,
            Dimensions=names.dimensions(metric, self._wish.cluster, node),
            StartTime=now - RECENT,
            EndTime=now + RECENT,
            Period=60,
            Statistics=["Maximum"],
        )["Datapoints"]
        return any(metric != "Serving" or point["Maximum"] for point in points)

    def _found_groups(self) -> dict[str, int | None]:
        """Return the retention of each of the cluster's log groups that exists."""
        pages = self._logs.get_paginator("describe_log_groups").paginate(
            logGroupNamePrefix=names.log_group(self._wish.cluster, "")
        )
        found = {g["logGroupName"]: g.get("retentionInDays") for page in pages for g in page["logGroups"]}
        return {group: found[group] for group in self._groups if group in found}

    def _found_alarms(self) -> dict[str, dict[str, Any]]:
        ours = [alarm_name(self._wish.cluster, alarm) for alarm in ALARMS]
        return {a["AlarmName"]: a for a in self._cloudwatch.describe_alarms(AlarmNames=ours)["MetricAlarms"]}

    def _found_dashboard(self) -> object:
        try:
            return json.loads(self._cloudwatch.get_dashboard(DashboardName=self._dashboard)["DashboardBody"])
        except ClientError as error:
            if error.response["Error"]["Code"] not in ("ResourceNotFound", "DashboardNotFoundError"):
                raise
            return None


def main() -> None:
    wish = Wish(**json.load(sys.stdin))
    config = Config(connect_timeout=5, retries={"total_max_attempts": 5 if wish.in_use else 2})
    session: Any = boto3.session.Session(region_name=wish.region)
    there = CloudWatch(wish, *(session.client(service, config=config) for service in ("cloudwatch", "logs")))
    try:
        {"prepare": there.prepare, "watch": there.watch, "remove": there.remove}[sys.argv[1]]()
    except NoData as error:
        sys.exit(str(error))
    except (BotoCoreError, ClientError) as error:
        sys.exit(f"CloudWatchRefused: {error} HINT: docs/reference/iam-ports-costs.md lists the permissions.")
    json.dump({"changed": there.changed, "notes": there.notes}, sys.stdout)


if __name__ == "__main__":
    main()
