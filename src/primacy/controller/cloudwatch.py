"""Create or remove a cluster's log groups, alarms and dashboard in CloudWatch.

`prepare` runs before the monitors start. `watch` waits for their data first, so no new alarm fires in vain.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, Any

from primacy.controller import aws, diff, program
from primacy.controller.aws import items, unless
from primacy.controller.cloudwatch_layout import (
    ALARMS,
    alarm_name,
    alarms,
    dashboard,
    is_dashboard_of,
)
from primacy.controller.ownership.guard import is_ours, refuse_foreign
from primacy.node.monitor.cloudwatch import names
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner, Resource, tag_list, tags_from
from primacy_base.common.wait import poll

if TYPE_CHECKING:
    from mypy_boto3_cloudwatch import CloudWatchClient
    from mypy_boto3_cloudwatch.type_defs import (
        CompositeAlarmTypeDef,
        MetricAlarmTypeDef,
        PutDashboardInputTypeDef,
    )
    from mypy_boto3_logs import CloudWatchLogsClient
    from mypy_boto3_logs.type_defs import LogGroupTypeDef

    Alarm = MetricAlarmTypeDef | CompositeAlarmTypeDef

RECENT = timedelta(minutes=3)
ASK_EVERY_S = 5.0
REMEDY = "choose another primacy_cluster, or remove cloudwatch from primacy_monitoring."


@dataclass(frozen=True, slots=True)
class Request:
    region: str
    cluster: str
    dry: bool = False  # Ansible's check mode
    has_partner: bool = False
    retention_days: int = 30
    topic: str = ""
    nodes: Sequence[str] = ()
    running: Sequence[str] = ()
    within_s: float = 300
    in_use: bool = True  # if not, the caller may have neither permissions nor a route for CloudWatch
    delete_logs: bool = False


class CloudWatch:
    def __init__(self, request: Request, cloudwatch: CloudWatchClient, logs: CloudWatchLogsClient) -> None:
        self._request = request
        self._cloudwatch = cloudwatch
        self._logs = logs
        self._groups = [names.log_group(request.cluster, log) for log in names.LOGS]
        self._dashboard = f"primacy-{request.cluster}-{request.region}"  # all regions share the names
        self._owner = Owner.from_environment(request.cluster, request.region)
        self.changed: list[str] = []
        self.notes: list[str] = []
        self.lacks_data = False  # found by a dry run, where a real one would wait

    def resources(self) -> Iterator[Resource]:
        """Yield what has one of the cluster's names."""
        yield from map(self._group, self._found_groups().values())
        yield from map(self._alarm, self._found_alarms().values())
        if (body := self._found_dashboard()) is not None:
            yield self._board(body)

    def own_alarms(self) -> dict[str, Alarm]:
        """Return the alarms that are the cluster's, by name. A caller that may not read any has made none."""
        found = unless(self._found_alarms, *aws.DENIED) or {}
        return {name: alarm for name, alarm in found.items() if is_ours(self._alarm(alarm), self._owner)}

    def prepare(self) -> None:
        """Create the log groups. Raises Taken."""
        found = self._found_groups()
        days = self._request.retention_days
        refuse_foreign(self._owner, *map(self._group, found.values()))
        for group in self._groups:
            if group not in found:
                diff.creation(f"log group {group}")
            if group not in found and self._changes(f"create {group}"):
                self._logs.create_log_group(logGroupName=group, tags=self._owner.tags())
            kept_days = found.get(group, {}).get("retentionInDays")
            if kept_days != days:
                diff.change(f"log group {group}", "retention in days", kept_days, days)
            if kept_days != days and self._changes(f"keep {group} for {days} days"):
                self._logs.put_retention_policy(logGroupName=group, retentionInDays=days)

    def watch(self) -> None:
        """Create the alarms and the dashboard. Raises Failure."""
        request = self._request
        found = self._found_alarms()
        board = self._found_dashboard()
        refuse_foreign(
            self._owner, *map(self._alarm, found.values()), None if board is None else self._board(board)
        )
        tags = tag_list(self._owner.tags())
        if not request.dry:
            self._await_data()
        elif found:
            has_all = partial(all, (self._has_data(*one) for one in self._awaited()))
            self.lacks_data = not unless(has_all, *aws.DENIED)
        if not request.topic:
            self.notes.append("Nobody is notified if all nodes are down. HINT: set primacy_sns_topic.")
        for alarm in alarms(request.cluster, request.topic):
            existing: Mapping[str, object] = found.get(alarm["AlarmName"], {})
            differs = any(existing.get(key) != value for key, value in alarm.items())
            if differs:
                before = {key: existing.get(key) for key in alarm} if existing else None
                diff.change(f"alarm {alarm['AlarmName']}", "settings", before, alarm)
            if differs and self._changes(f"put {alarm['AlarmName']}"):
                alarm["Tags"] = tags
                self._cloudwatch.put_metric_alarm(**alarm)
        arns = [alarm["AlarmArn"] for _, alarm in sorted(self._found_alarms().items())]
        body = dashboard(request.cluster, request.region, sorted(request.nodes), arns, request.has_partner)
        if board != body:
            diff.change(
                f"dashboard {self._dashboard}", "state", "outdated" if board else diff.ABSENT, "current"
            )
        if board != body and self._changes(f"put {self._dashboard}"):
            parameters: PutDashboardInputTypeDef = {
                "DashboardName": self._dashboard,
                "DashboardBody": json.dumps(body),
            }
            shape = self._cloudwatch.meta.service_model.operation_model("PutDashboard").input_shape
            takes_tags = shape is not None and "Tags" in shape.members  # only in a recent botocore
            if board is None and self._owner.custom_tags and takes_tags:
                parameters["Tags"] = tags
            put = self._cloudwatch.put_dashboard(**parameters)
            self.notes += [problem["Message"] for problem in put.get("DashboardValidationMessages", ())]

    def remove(self) -> None:
        """Delete what is ours, and pass over the rest."""
        try:
            named = self._found_alarms()
        except aws.ERRORS:
            if self._request.in_use or self._request.delete_logs:
                raise
            return

        alarms = sorted(name for name, alarm in named.items() if self._is_ours(self._alarm(alarm)))
        if not (alarms or self._request.in_use or self._request.delete_logs):
            return

        # The alarms go after the dashboard, so that an interrupted run is noticed by the next.
        board = self._found_dashboard()
        has_our_board = board is not None and self._is_ours(self._board(board))
        if has_our_board and self._changes(f"delete {self._dashboard}"):
            self._cloudwatch.delete_dashboards(DashboardNames=[self._dashboard])
        if alarms and self._changes(f"delete {', '.join(alarms)}"):
            self._cloudwatch.delete_alarms(AlarmNames=alarms)

        for group in self._found_groups().values():
            self._remove_group(self._group(group))

    def _remove_group(self, group: Resource) -> None:
        command = f"aws logs delete-log-group --region {self._request.region} --log-group-name {group.name}"
        if not self._is_ours(group):
            return

        if not self._request.delete_logs:
            self.notes.append(
                f"The log group {group.name} was kept, and its events expire. HINT: to delete it now, run"
                f" {command}"
            )
        elif self._changes(f"delete {group.name}"):
            self._logs.delete_log_group(logGroupName=group.name)

    def _is_ours(self, resource: Resource) -> bool:
        if not (ours := is_ours(resource, self._owner)) and self._request.in_use:
            self.notes.append(f"The {resource.kind} {resource.name} was kept: it is not this cluster's.")
        return ours

    def _group(self, found: LogGroupTypeDef) -> Resource:
        logs = self._logs
        arn = found["arn"].removesuffix(":*")
        return Resource(
            "log group",
            found["logGroupName"],
            logs.list_tags_for_resource(resourceArn=arn).get("tags", {}),
            lambda tags: logs.tag_resource(resourceArn=arn, tags=tags),
            REMEDY,
        )

    def _alarm(self, found: Alarm) -> Resource:
        api = self._cloudwatch
        arn = found["AlarmArn"]
        tags = tags_from(api.list_tags_for_resource(ResourceARN=arn).get("Tags"))
        return Resource(
            "alarm",
            found["AlarmName"],
            tags,
            lambda t: api.tag_resource(ResourceARN=arn, Tags=tag_list(t)),
            REMEDY,
        )

    def _board(self, body: Any) -> Resource:
        """Not every botocore can tag a dashboard, so its body stands in for all of its tags."""
        tags = self._owner.tags() if is_dashboard_of(body, self._request.cluster) else {}
        return Resource("dashboard", self._dashboard, tags, lambda _: None, REMEDY)

    def _changes(self, what: str) -> bool:
        """Record a change, and tell whether to make it."""
        self.changed.append(what)
        return not self._request.dry

    def _awaited(self) -> list[tuple[str, str]]:
        """A node sends LogDelay only after CloudWatch Logs has accepted both of its logs."""
        return [("Serving", ""), *(("LogDelay", node) for node in self._request.running)]

    def _await_data(self) -> None:
        missing = self._awaited()
        for _ in poll(self._request.within_s, ASK_EVERY_S):
            if not (missing := [one for one in missing if not self._has_data(*one)]):
                return
        metrics = ", ".join(f"{metric} of {node or 'the cluster'}" for metric, node in missing)
        raise Failure(
            "CloudWatchHasNoData",
            f"CloudWatch has no recent {metrics}, so the alarms were left as they are.",
            "after switching CloudWatch on, run `primacy apply`. Otherwise"
            " `journalctl -u failover-monitor -g cloudwatch` on a node shows why.",
        )

    def _has_data(self, metric: str, node: str) -> bool:
        now = datetime.now(UTC)
        points = self._cloudwatch.get_metric_statistics(
            Namespace=names.NAMESPACE,
            MetricName=metric,
            Dimensions=names.dimensions(metric, self._request.cluster, node),
            StartTime=now - RECENT,
            EndTime=now + RECENT,
            Period=60,
            Statistics=["Maximum"],
        )["Datapoints"]
        return any(metric != "Serving" or point["Maximum"] for point in points)

    def _found_groups(self) -> dict[str, LogGroupTypeDef]:
        prefix = names.log_group(self._request.cluster, "")
        pages = self._logs.get_paginator("describe_log_groups").paginate(logGroupNamePrefix=prefix)
        groups = items(pages, lambda page: page.get("logGroups"))
        found = {group["logGroupName"]: group for group in groups}
        return {group: found[group] for group in self._groups if group in found}

    def _found_alarms(self) -> dict[str, Alarm]:
        ours = [alarm_name(self._request.cluster, alarm) for alarm in ALARMS]
        found = self._cloudwatch.describe_alarms(
            AlarmNames=ours, AlarmTypes=["MetricAlarm", "CompositeAlarm"]
        )
        listed: list[Alarm] = [*found["MetricAlarms"], *found.get("CompositeAlarms", ())]
        return {alarm["AlarmName"]: alarm for alarm in listed}

    def _found_dashboard(self) -> object:
        get = partial(self._cloudwatch.get_dashboard, DashboardName=self._dashboard)
        found = unless(get, "ResourceNotFound", "DashboardNotFoundError")
        return json.loads(found["DashboardBody"]) if found else None


@aws.failing_as("CloudWatchRefused", "docs/reference/iam-ports-costs.md lists the permissions.")
def main(step: str, **fields: Any) -> dict[str, object]:
    request = Request(**fields)
    client = aws.clients(aws.session(request.region), aws.PATIENT if request.in_use else aws.BRIEF)
    setup = CloudWatch(request, client("cloudwatch"), client("logs"))
    {"prepare": setup.prepare, "watch": setup.watch, "remove": setup.remove}[step]()
    return {"changed": setup.changed, "notes": setup.notes} | ({"is_due": True} if setup.lacks_data else {})


if __name__ == "__main__":
    program.run(main)
