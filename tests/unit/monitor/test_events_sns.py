"""Any event fits the limits of SNS, as the lab's API enforces them."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import Lab, fresh_lab

from primacy.node.monitor.events.targets import Rejected, _publish
from primacy_base.common.errors import Failure

TEXTS = ("summary", "node", "subject", "detail", "action", "runbook", "key", "id")


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    with fresh_lab(tmp_path_factory.mktemp("sns")) as started:
        yield started


def alert(text: str, state: str = "firing") -> dict[str, Any]:
    return {"cluster": "main", "state": state, "severity": "page"} | dict.fromkeys(TEXTS, text)


@pytest.mark.parametrize("state", ["firing", "resolved"])
@pytest.mark.parametrize(
    ("text", "is_whole"),
    [
        ("Größe\r\n\t\x00\u2028\udcff", True),
        ("x" * 10_000, True),
        ("x" * 300_000, False),
        ("🐘" * 3000, False),
    ],
    ids=["control characters", "long", "too long", "too long when escaped"],
)
def test_an_event_arrives_and_is_shortened_only_if_it_must_be(
    lab: Lab, text: str, is_whole: bool, state: str
) -> None:
    sns, sqs = lab.client("sns"), lab.client("sqs")
    topic, queue = sns.create_topic(Name="db")["TopicArn"], sqs.create_queue(QueueName="db")["QueueUrl"]
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=topic.replace("sns", "sqs"))

    _publish(sns, topic, alert(text, state))

    (received,) = sqs.receive_message(QueueUrl=queue)["Messages"]
    event = json.loads(json.loads(received["Body"])["Message"])
    assert (event["state"], event["detail"][:100], event["detail"] == text) == (state, text[:100], is_whole)


def test_rejected_content_and_a_missing_topic_are_different_errors(lab: Lab) -> None:
    sns = lab.client("sns")
    topic = sns.create_topic(Name="db")["TopicArn"]

    with pytest.raises(Rejected):
        _publish(sns, topic, alert("x") | {"numbers": list(range(100_000))})
    with pytest.raises(Failure, match=r"^NotDelivered: ") as missing:
        _publish(sns, topic + "-gone", alert("x"))
    assert not isinstance(missing.value, Rejected)
