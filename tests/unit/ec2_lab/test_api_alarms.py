"""Alarms change state as AWS documents, notify SNS, and survive a freeze."""

from __future__ import annotations

import json
import threading
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import Lab, PathsHere, fresh_lab

from ec2_lab.api import moto_state
from ec2_lab.api.monitoring.evaluation import evaluation_range, next_state
from ec2_lab.api.monitoring.metrics import Metrics
from ec2_lab.api.quotas import Quotas

pytestmark = pytest.mark.slow

METRIC: dict[str, Any] = {"MetricName": "Serving", "Dimensions": [{"Name": "Cluster", "Value": "main"}]}
NO_PRIMARY: dict[str, Any] = METRIC | {
    "AlarmName": "no-primary",
    "Namespace": "Test",
    "Statistic": "Maximum",
    "Period": 10,
    "EvaluationPeriods": 3,
    "Threshold": 1,
    "ComparisonOperator": "LessThanThreshold",
    "TreatMissingData": "breaching",
}
STATES = {"A": "ALARM", "O": "OK", "I": "INSUFFICIENT_DATA", "=": None}


class Watched:
    """An alarm whose topic delivers to a queue, on a clock that the test moves."""

    def __init__(self, lab: Lab, **changes: Any) -> None:
        self.lab, self.now = lab, time.time() // 60 * 60
        lab.api.front.monitoring.now = lambda: self.now
        lab.api.front.monitoring.close()  # or its thread could evaluate the alarm before the first data point
        self.cloudwatch, self.sns, self.sqs = (lab.client(name) for name in ("cloudwatch", "sns", "sqs"))
        self.topic = self.sns.create_topic(Name="db")["TopicArn"]
        self.queue = self.sqs.create_queue(QueueName="db")["QueueUrl"]
        self.sns.subscribe(TopicArn=self.topic, Protocol="sqs", Endpoint=self.topic.replace("sns", "sqs"))
        self.alarm = NO_PRIMARY | {"AlarmActions": [self.topic], "OKActions": [self.topic]} | changes
        self.cloudwatch.put_metric_alarm(**self.alarm)

    def period(self, *values: float, **more: Any) -> str:
        """Send these values in one period, and return the state after it."""
        data = [METRIC | {"Value": value, "StorageResolution": 1} | more for value in values]
        if data:
            self.cloudwatch.put_metric_data(Namespace="Test", MetricData=data)
        self.now += self.alarm["Period"]
        self.lab.api.front.monitoring.evaluate()
        return str(self.cloudwatch.describe_alarms()["MetricAlarms"][0]["StateValue"])

    def notifications(self) -> list[dict[str, Any]]:
        received = self.sqs.receive_message(QueueUrl=self.queue, MaxNumberOfMessages=10)
        return [json.loads(message["Body"]) for message in received.get("Messages", [])]


@pytest.mark.parametrize(
    ("points", "needed", "states"),
    [
        ("0-X-X", 3, "OOOO"),
        ("----0", 3, "OOOO"),
        ("-----", 3, "I=AO"),
        ("0XX-X", 3, "AAAA"),
        ("--X--", 3, "A=AO"),
        ("---X-", 3, "==AO"),  # not in the tables: too early for the alarm
        ("0-X-X", 2, "AAAA"),
        ("00X0X", 2, "AAAA"),
        ("0-X--", 2, "OOAO"),
        ("----0", 2, "OOAO"),
        ("---X-", 2, "A=AO"),
    ],
)
def test_missing_data_is_treated_as_in_the_tables_of_the_user_guide(
    points: str, needed: int, states: str
) -> None:
    breaches = [{"0": False, "X": True, "-": None}[point] for point in points]
    treatments = ("missing", "ignore", "breaching", "notBreaching")

    assert [next_state(breaches, needed, 3, one) for one in treatments] == [STATES[s] for s in states]


def test_the_evaluation_range_is_wider_than_the_evaluation_periods() -> None:
    assert evaluation_range(10, 3, 6019) == range(5960, 6010, 10)
    assert evaluation_range(60, 1, 6019) == range(5640, 6000, 60)
    assert evaluation_range(300, 3, 6019) == range(4500, 6000, 300)


def test_an_alarm_notifies_once_for_each_change_in_the_format_of_aws(lab: Lab) -> None:
    watched = Watched(lab)

    states = [watched.period(*values) for values in ((0, 1), (0, 0), (0, 0), (0, 0), (0, 0), (1, 0))]

    assert states == ["OK", "OK", "OK", "ALARM", "ALARM", "OK"]
    sent = watched.notifications()
    messages = [json.loads(one["Message"]) for one in sent]
    changes = [(one["OldStateValue"], one["NewStateValue"]) for one in messages]
    assert changes == [("INSUFFICIENT_DATA", "OK"), ("OK", "ALARM"), ("ALARM", "OK")]
    assert sent[1]["Subject"] == 'ALARM: "no-primary" in EU (Frankfurt)'
    assert messages[1]["Trigger"]["Dimensions"] == [{"name": "Cluster", "value": "main"}]


@pytest.mark.parametrize(("period_s", "silent_periods"), [(10, 5), (60, 8)])
def test_silence_raises_the_alarm_only_when_the_last_point_has_left_the_range(
    lab: Lab, period_s: int, silent_periods: int
) -> None:
    watched = Watched(lab, Period=period_s)
    watched.period(1)

    assert [watched.period() for _ in range(silent_periods)][-2:] == ["OK", "ALARM"]


@pytest.mark.parametrize("other", [{"Dimensions": []}, {"Unit": "Bytes"}, {"StorageResolution": 60}])
def test_an_alarm_does_not_see_other_dimensions_units_or_resolutions(lab: Lab, other: dict[str, Any]) -> None:
    watched = Watched(lab, Unit="None", EvaluationPeriods=1)
    watched.now += 40

    assert [watched.period(1, **other), watched.period(1)] == ["ALARM", "OK"]


def test_an_update_keeps_the_state_and_can_disable_the_actions(lab: Lab) -> None:
    watched = Watched(lab, Tags=[{"Key": "cluster", "Value": "main"}])
    watched.period()
    watched.cloudwatch.put_metric_alarm(**watched.alarm | {"ActionsEnabled": False, "Tags": []})
    (alarm,) = watched.cloudwatch.describe_alarms(AlarmNamePrefix="no-")["MetricAlarms"]

    assert (alarm["StateValue"], watched.period(1), len(watched.notifications())) == ("ALARM", "OK", 1)
    assert watched.cloudwatch.list_tags_for_resource(ResourceARN=alarm["AlarmArn"])["Tags"]
    watched.cloudwatch.delete_alarms(AlarmNames=["no-primary", "unknown"])
    assert watched.cloudwatch.describe_alarms()["MetricAlarms"] == []


def test_a_topic_with_the_aws_managed_key_gets_nothing_and_the_history_says_so(lab: Lab) -> None:
    watched = Watched(lab)
    key = {"AttributeName": "KmsMasterKeyId", "AttributeValue": "alias/aws/sns"}
    watched.sns.set_topic_attributes(TopicArn=watched.topic, **key)

    assert (watched.period(), watched.notifications()) == ("ALARM", [])
    (item,) = watched.cloudwatch.describe_alarm_history(HistoryItemType="Action")["AlarmHistoryItems"]
    assert json.loads(item["HistoryData"])["actionState"] == "Failed"


def test_old_data_points_are_dropped() -> None:
    metrics = Metrics()
    for second in range(0, 86400, 10):
        metrics.put(
            {"Namespace": "Test", "MetricData": [METRIC | {"Value": 1, "StorageResolution": 1}]}, second
        )

    (tables,) = metrics.series.values()
    assert len(tables["None", 60]) == 1440
    assert 3 * 360 <= len(tables["None", 1]) <= 4 * 360


def test_alarms_metrics_logs_and_subscriptions_survive_a_freeze(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    stream = {"logGroupName": "g", "logStreamName": "s"}
    with fresh_lab(tmp_path) as lab:
        watched, logs = Watched(lab), lab.client("logs")
        watched.period(1)
        logs.create_log_group(logGroupName="g")
        logs.create_log_stream(**stream)
        logs.put_log_events(**stream, logEvents=[{"timestamp": int(watched.now * 1000), "message": "kept"}])
        lab.api.save(PathsHere("unit", tmp_path))

    # Before the lab starts, because it evaluates the restored alarms at once.
    monkeypatch.setattr("ec2_lab.api.monitoring.services.time", SimpleNamespace(time=lambda: watched.now))
    with fresh_lab(tmp_path) as lab:
        watched.lab, watched.cloudwatch, watched.sqs = lab, lab.client("cloudwatch"), lab.client("sqs")

        assert [watched.period() for _ in range(5)] == ["OK"] * 4 + ["ALARM"]
        assert len(watched.notifications()) == 2
        assert [event["message"] for event in lab.client("logs").get_log_events(**stream)["events"]] == [
            "kept"
        ]


def test_a_region_saved_without_alarms_starts_and_runs_no_thread_until_it_has_one(tmp_path: Path) -> None:
    with fresh_lab(tmp_path):
        moto_state.save(PathsHere("unit", tmp_path).api_state, (Quotas(), {}, ""))
    before = set(threading.enumerate())

    with fresh_lab(tmp_path) as lab:
        assert "alarms" not in {thread.name for thread in set(threading.enumerate()) - before}
        lab.client("cloudwatch").put_metric_alarm(**NO_PRIMARY)
        assert "alarms" in {thread.name for thread in set(threading.enumerate()) - before}


def test_each_region_has_its_own_alarms_and_metrics(tmp_path: Path) -> None:
    with fresh_lab(tmp_path) as lab:
        Watched(lab).period(1)
        far = lab.client("cloudwatch", region="eu-west-1")
        assert far.describe_alarms()["MetricAlarms"] == far.list_metrics()["Metrics"] == []

        far.put_metric_alarm(**NO_PRIMARY, AlarmActions=["arn:aws:sns:eu-west-1:123456789012:db"])

        assert far.describe_alarms()["MetricAlarms"][0]["AlarmArn"].split(":")[3] == "eu-west-1"
