"""Create or remove a cluster's log groups, alarms and dashboard in CloudWatch.

Usage: cloudwatch.py prepare|watch|remove, with a Wish as JSON on standard input. Prints {"changed", "notes"}.
`prepare` runs before the monitors start. `watch` waits for their data first, so no new alarm fires in vain.
"""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from primacy.common.ownership import Owner, Resource, tag_list, tags_from
from primacy.controller.cloudwatch_layout import ALARMS, alarm_name, alarms, dashboard, is_dashboard_of
from primacy.controller.ownership.guard import Taken, is_ours, refuse_foreign
from primacy.node.monitor.cloudwatch import names

RECENT = timedelta(minutes=3)
ASK_EVERY_S = 5.0
REMEDY = "choose another primacy_cluster, or remove cloudwatch from primacy_monitoring."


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
        self._owner = Owner.from_environment(wish.cluster, wish.region)
        self.changed: list[str] = []
        self.notes: list[str] = []

    def resources(self) -> Iterator[Resource]:
        """Yield what has one of the cluster's names."""
        yield from map(self._group, self._found_groups().values())
        yield from map(self._alarm, self._found_alarms().values())
        if (body := self._found_dashboard()) is not None:
            yield self._board(body)

    def prepare(self) -> None:
        """Create the log groups. Raises Taken."""
        found, days = self._found_groups(), self._wish.retention_days
        refuse_foreign(self._owner, *map(self._group, found.values()))
        for group in self._groups:
            if group not in found and self._changes(f"create {group}"):
                self._logs.create_log_group(logGroupName=group, tags=self._owner.tags())
            kept_days = found.get(group, {}).get("retentionInDays")
            if kept_days != days and self._changes(f"keep {group} for {days} days"):
                self._logs.put_retention_policy(logGroupName=group, retentionInDays=days)

    def watch(self) -> None:
        """Create the alarms and the dashboard. Raises NoData and Taken."""
        wish, found, board = self._wish, self._found_alarms(), self._found_dashboard()
        refuse_foreign(
            self._owner, *map(self._alarm, found.values()), None if board is None else self._board(board)
        )
        tags = tag_list(self._owner.tags())
        if not wish.check:
            self._await_data()
        if not wish.topic:
            self.notes.append("Nobody is notified if all nodes are down. HINT: set primacy_sns_topic.")
        for alarm in alarms(wish.cluster, wish.topic):
            there = found.get(alarm["AlarmName"], {})
            differs = any(there.get(key) != value for key, value in alarm.items())
            if differs and self._changes(f"put {alarm['AlarmName']}"):
                self._cloudwatch.put_metric_alarm(**alarm, Tags=tags)
        arns = [alarm["AlarmArn"] for _, alarm in sorted(self._found_alarms().items())]
        body = dashboard(wish.cluster, wish.region, sorted(wish.nodes), arns, wish.has_partner)
        if board != body and self._changes(f"put {self._dashboard}"):
            asked: dict[str, object] = {"DashboardName": self._dashboard, "DashboardBody": json.dumps(body)}
            known = self._cloudwatch.meta.service_model.operation_model("PutDashboard").input_shape.members
            if board is None and self._owner.custom_tags and "Tags" in known:  # only in a recent botocore
                asked["Tags"] = tags
            put = self._cloudwatch.put_dashboard(**asked)
            self.notes += [problem["Message"] for problem in put.get("DashboardValidationMessages", ())]

    def remove(self) -> None:
        """Delete what is ours, and pass over the rest."""
        try:
            named = self._found_alarms()
        except (BotoCoreError, ClientError):
            if self._wish.in_use or self._wish.delete_logs:
                raise
            return
        found = sorted(name for name, alarm in named.items() if self._is_ours(self._alarm(alarm)))
        if not (found or self._wish.in_use or self._wish.delete_logs):
            return
        # The alarms go after the dashboard, so that an interrupted run is noticed by the next.
        board = self._found_dashboard()
        if (
            board is not None
            and self._is_ours(self._board(board))
            and self._changes(f"delete {self._dashboard}")
        ):
            self._cloudwatch.delete_dashboards(DashboardNames=[self._dashboard])
        if found and self._changes(f"delete {', '.join(found)}"):
            self._cloudwatch.delete_alarms(AlarmNames=found)
        for group in [name for name, g in self._found_groups().items() if self._is_ours(self._group(g))]:
            if not self._wish.delete_logs:
                self.notes.append(
                    f"The log group {group} was kept, and its events expire. HINT: to delete it now, run"
                    f" aws logs delete-log-group --region {self._wish.region} --log-group-name {group}"
                )
            elif self._changes(f"delete {group}"):
                self._logs.delete_log_group(logGroupName=group)

    def _is_ours(self, resource: Resource) -> bool:
        if not (ours := is_ours(resource, self._owner)) and self._wish.in_use:
            self.notes.append(f"The {resource.kind} {resource.name} was kept: it is not this cluster's.")
        return ours

    def _group(self, found: dict[str, Any]) -> Resource:
        logs, named = self._logs, {"resourceArn": found["arn"].removesuffix(":*")}
        tags = logs.list_tags_for_resource(**named).get("tags", {})
        return Resource(
            "log group", found["logGroupName"], tags, lambda t: logs.tag_resource(**named, tags=t), REMEDY
        )

    def _alarm(self, found: dict[str, Any]) -> Resource:
        api, named = self._cloudwatch, {"ResourceARN": found["AlarmArn"]}
        tags = tags_from(api.list_tags_for_resource(**named).get("Tags"))
        return Resource(
            "alarm", found["AlarmName"], tags, lambda t: api.tag_resource(**named, Tags=tag_list(t)), REMEDY
        )

    def _board(self, body: Any) -> Resource:
        """Not every botocore can tag a dashboard, so its body stands in for all of its tags."""
        tags = self._owner.tags() if is_dashboard_of(body, self._wish.cluster) else {}
        return Resource("dashboard", self._dashboard, tags, lambda _: None, REMEDY)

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

    def _found_groups(self) -> dict[str, dict[str, Any]]:
        pages = self._logs.get_paginator("describe_log_groups").paginate(
            logGroupNamePrefix=names.log_group(self._wish.cluster, "")
        )
        found = {g["logGroupName"]: g for page in pages for g in page["logGroups"]}
        return {group: found[group] for group in self._groups if group in found}

    def _found_alarms(self) -> dict[str, dict[str, Any]]:
        ours = [alarm_name(self._wish.cluster, alarm) for alarm in ALARMS]
        found = self._cloudwatch.describe_alarms(
            AlarmNames=ours, AlarmTypes=["MetricAlarm", "CompositeAlarm"]
        )
        return {a["AlarmName"]: a for a in (*found["MetricAlarms"], *found.get("CompositeAlarms", ()))}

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
    except (NoData, Taken) as error:
        sys.exit(str(error))
    except (BotoCoreError, ClientError) as error:
        sys.exit(f"CloudWatchRefused: {error} HINT: docs/reference/iam-ports-costs.md lists the permissions.")
    json.dump({"changed": there.changed, "notes": there.notes}, sys.stdout)


if __name__ == "__main__":
    main()
