"""Provisioning gives the nodes log groups, permissions and endpoints for CloudWatch only while it is on."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from tests.unit.roles.region import Region, empty_region
from tests.unit.roles.test_egress_kinds import WISH

from primacy.controller.cloudwatch_layout import alarms

pytestmark = [pytest.mark.playbook, pytest.mark.needs("ssh-keygen")]

ON: dict[str, Any] = {"primacy_monitoring": ["cloudwatch"]}


def services_allowed(region: Region) -> set[str]:
    policy = region.lab.client("iam").get_role_policy(RoleName="primacy-db", PolicyName="failover-agent")
    return {a.partition(":")[0] for one in policy["PolicyDocument"]["Statement"] for a in one["Action"]}


def test_switching_off_removes_the_alarms_and_the_permissions_and_keeps_the_logs(tmp_path: Path) -> None:
    with empty_region(tmp_path) as region:
        cloudwatch, logs = region.lab.client("cloudwatch"), region.lab.client("logs")
        region.play("provision", "before", "services", **ON, monitor_log_retention_days=7)
        assert {"cloudwatch", "logs"} <= services_allowed(region)
        for alarm in (*alarms("primacy", ""), *alarms("primacy-2", "")[:1]):
            cloudwatch.put_metric_alarm(**alarm, Tags=[{"Key": "primacy:cluster", "Value": "primacy"}])

        region.play("provision", "before", "services")

        assert services_allowed(region) == {"dynamodb", "ec2"}
        left = [alarm["AlarmName"] for alarm in cloudwatch.describe_alarms()["MetricAlarms"]]
        assert [name for name in left if name.startswith("primacy-primacy-")] == [
            "primacy-primacy-2-no-primary"
        ]
        groups = logs.describe_log_groups(logGroupNamePrefix="/primacy/primacy/")["logGroups"]
        kept = {group["logGroupName"].rpartition("/")[2]: group["retentionInDays"] for group in groups}
        assert kept == {"postgresql": 7, "agent": 7, "pooler": 7}


def test_each_service_that_the_nodes_call_gets_one_interface_endpoint(tmp_path: Path) -> None:
    wish = WISH | ON | {"primacy_sns_topic": "arn:aws:sns:eu-central-1:123456789012:db"}
    with empty_region(tmp_path) as region:
        region.play("provision", "before", "network", "interface_endpoint", "interface_endpoint", **wish)

        made = region.ec2.describe_vpc_endpoints()["VpcEndpoints"]
        assert sorted(one["ServiceName"].split(".")[-1] for one in made) == [
            "ec2",
            "logs",
            "monitoring",
            "sns",
        ]
