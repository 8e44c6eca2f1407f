"""The monitor's metrics, and the controller's alarms and dashboard, against the lab's CloudWatch."""

import re
import time
import uuid
from dataclasses import replace
from pathlib import Path

import pytest
from botocore.exceptions import ClientError
from tests.unit.ec2_lab.api_lab import fresh_lab

from primacy.controller.cloudwatch import CloudWatch, Request
from primacy.controller.cloudwatch_layout import ALARMS, dashboard
from primacy.node.monitor.cloudwatch import metrics, names
from primacy.node.monitor.metrics import parse
from primacy_base.common.errors import Failure

DOCS = Path(__file__).parents[3] / "docs"
ALL = {*names.OF_CLUSTER, *names.OF_NODE}
EXPOSITION = b"""primacy_serving 1
primacy_backup_last_timestamp_seconds 400
primacy_volume_size_bytes{volume="data"} 200
primacy_volume_free_bytes{volume="data"} 50
primacy_volume_free_bytes{volume="root"} 1
primacy_events_waiting{target="sns"} 2
primacy_postgres_connections 7
primacy_memory_available_bytes 4096
"""


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with fresh_lab(tmp_path_factory.mktemp("cloudwatch")) as started:
        yield started


@pytest.fixture
def settings():
    return Request("eu-central-1", f"c{uuid.uuid4().hex}", nodes=["db1", "db2"], running=["db1"], within_s=0)


def step(lab, name, settings, **changes):
    there = CloudWatch(replace(settings, **changes), lab.client("cloudwatch"), lab.client("logs"))
    getattr(there, name)()
    return there.changed


def report(lab, settings, **values):
    sender = metrics.Sender(lab.client("cloudwatch"), settings.cluster, "db1")
    sender.add(values, time.time())
    sender.send()


def refuse(client, code):
    def refusal(**_more):
        raise ClientError({"Error": {"Code": code}}, "any")

    client.meta.events.register("before-call", refusal)
    return lambda: client.meta.events.unregister("before-call", refusal)


def test_known_values_are_derived_and_unknown_ones_are_not_zero():
    values = metrics.derived(parse(EXPOSITION), [{"severity": "warning"}], now=1000)
    former_primary = metrics.derived(parse(EXPOSITION.replace(b"serving 1", b"serving 0")), [], now=1000)

    assert {name: value for name, value in values.items() if value is not None} == {
        "BackupAge": 600,
        "DataVolumeUsed": 75,
        "Connections": 7,
        "FreeableMemory": 4096,
        "EventsWaiting": 2,
        "WarningAlerts": 1,
        "CriticalAlerts": 0,
    }
    assert former_primary["BackupAge"] is None


@pytest.mark.parametrize(
    ("code", "kept"), [("Throttling", metrics.MOST_VALUES), ("InvalidParameterValue", 1)]
)
def test_the_newest_values_outlast_a_refusal_unless_they_caused_it(lab, settings, code, kept):
    client, now = lab.client("cloudwatch"), time.time() - 600
    sender = metrics.Sender(client, settings.cluster, "db1")
    for _ in range(10 * metrics.MOST_VALUES):
        sender.add({"Serving": 1, "ReplayLag": float("nan"), "BackupAge": None}, now)
    allow = refuse(client, code)
    with pytest.raises(ClientError):
        sender.send()
    allow()
    sender.add({"Serving": 1}, now)
    sender.send()
    sender.send()

    [point] = client.get_metric_statistics(
        Namespace="Primacy",
        MetricName="Serving",
        Period=60,
        Statistics=["SampleCount"],
        Dimensions=[{"Name": "Cluster", "Value": settings.cluster}],
        StartTime=int(now) - 120,
        EndTime=int(now) + 120,
    )["Datapoints"]
    assert point["SampleCount"] == kept


@pytest.mark.parametrize("sent", [{"Serving": 1}, {"Serving": 0, "LogDelay": 0}])
def test_no_alarm_is_created_before_a_primary_and_every_running_nodes_logs_are_reported(lab, settings, sent):
    report(lab, settings, **sent)

    with pytest.raises(Failure, match="CloudWatchHasNoData"):
        step(lab, "watch", settings)
    assert step(lab, "remove", settings) == []


def test_each_step_changes_what_check_mode_announced_and_nothing_the_second_time(lab, settings):
    report(lab, settings, Serving=1, LogDelay=0)
    topic = lab.client("sns").create_topic(Name="db")["TopicArn"]
    for name, changes, count in (
        ("prepare", {}, 6),
        ("prepare", {"retention_days": 7}, 3),
        ("watch", {}, len(ALARMS) + 1),
        ("watch", {"topic": topic}, 2),
        ("watch", {"nodes": ["db1"]}, 3),
        ("remove", {"in_use": False}, 2),
        ("remove", {"in_use": False, "delete_logs": True}, 3),
    ):
        announced = step(lab, name, settings, dry=True, **changes)

        assert len(announced) == count, (name, changes)
        assert step(lab, name, settings, **changes) == announced
        assert step(lab, name, settings, **changes) == []


def test_a_dry_run_finds_a_node_without_data(lab, settings):
    def lacks_data(*running):
        request = replace(settings, dry=True, running=running)
        there = CloudWatch(request, lab.client("cloudwatch"), lab.client("logs"))
        there.watch()
        return there.lacks_data

    report(lab, settings, Serving=1, LogDelay=0)
    step(lab, "watch", settings)

    assert (lacks_data("db1"), lacks_data("db1", "db2")) == (False, True)


def test_only_those_who_use_cloudwatch_need_permissions_for_it(lab, settings):
    client = lab.client("cloudwatch")
    refuse(client, "AccessDenied")

    CloudWatch(replace(settings, in_use=False), client, None).remove()
    with pytest.raises(ClientError):
        CloudWatch(settings, client, None).remove()


@pytest.mark.parametrize(("has_partner", "shown"), [(False, ALL), (True, {*ALL, *names.OF_PAIR})])
def test_the_dashboard_and_the_manual_show_every_metric(has_partner, shown):
    widgets = dashboard("blue", "eu-central-1", ["db1"], [], has_partner)["widgets"]
    page = (DOCS / "reference/cloudwatch.md").read_text()

    assert {line[1] for widget in widgets for line in widget["properties"].get("metrics", ())} == shown
    assert shown | {alarm.name for alarm in ALARMS} <= set(re.findall(r"`([\w-]+)`", page))


def test_the_price_in_the_manual_counts_what_is_created():
    page = (DOCS / "reference/iam-ports-costs.md").read_text()
    rows = [list(map(float, row)) for row in re.findall(r"\| (\d+) \| ([\d.]+) \| ([\d.]+) \|", page)]
    fast = sum(alarm.period_s < 60 for alarm in ALARMS)
    calls = 3 * 730 * 3600 / names.SERVING_EVERY_S

    counts = [len(names.OF_CLUSTER) + 3 * len(names.OF_NODE), calls // 1000, fast, len(ALARMS) - fast, 1]
    assert [count for count, _, _ in rows] == counts
    assert [round(count * each, 2) for count, each, _ in rows] == [price for _, _, price in rows]
    assert f"**{sum(price for _, _, price in rows):.2f}**" in page
