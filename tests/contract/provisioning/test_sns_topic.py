"""The cluster's SNS topic is created once, and a topic of its name that is not its own is never touched."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ec2_lab.api import ACCOUNT
from primacy.controller import sns_topic
from primacy.controller.ownership.guard import Taken
from tests.unit.roles.region import PlayFailed, Region, empty_region

ARN = f"arn:aws:sns:eu-central-1:{ACCOUNT}:primacy-shop"
ENDPOINTS = ["ops@example.com", "https://pager.invalid/hidden"]


@pytest.fixture
def region(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Region]:
    with empty_region(tmp_path) as made:
        monkeypatch.setattr("os.environ", made.environment())
        yield made


def step(name: str, *, dry: bool = False) -> dict[str, Any]:
    return sns_topic.main(name, "eu-central-1", "shop", dry, ENDPOINTS if name == "create" else ())


def topics(region: Region) -> list[str]:
    return [one["TopicArn"] for one in region.lab.client("sns").list_topics()["Topics"]]


def test_check_mode_names_what_a_run_then_does_once_and_shows_no_token(region: Region) -> None:
    checked = step("create", dry=True)
    assert topics(region) == []

    made = step("create")

    assert (checked["changed"], len(made["changed"]), topics(region)) == (made["changed"], 3, [ARN])
    assert step("create")["changed"] == []
    assert "hidden" not in str([checked, made])


def test_a_run_that_ended_before_the_subscriptions_is_completed(region: Region) -> None:
    sns_topic.main("create", "eu-central-1", "shop", False)

    step("create")

    found = region.lab.client("sns").list_subscriptions_by_topic(TopicArn=ARN)["Subscriptions"]
    assert sorted((one["Protocol"], one["Endpoint"]) for one in found) == [
        ("email", ENDPOINTS[0]),
        ("https", ENDPOINTS[1]),
    ]


@pytest.mark.guard
def test_a_foreign_topic_of_the_name_is_neither_used_nor_deleted(region: Region) -> None:
    region.lab.client("sns").create_topic(Name="primacy-shop")

    with pytest.raises(Taken):
        step("create")

    assert (step("remove")["changed"], topics(region), region.asked("Subscribe")) == ([], [ARN], [])


@pytest.mark.playbook
def test_the_roles_refuse_a_foreign_topic_before_any_change_and_teardown_deletes_ours(region: Region) -> None:
    own = {"primacy_cluster": "shop", "primacy_sns_topic": "create"}
    region.lab.client("sns").create_topic(Name="primacy-shop")
    with pytest.raises(PlayFailed, match="ResourceTaken"):
        region.play("ownership", **own)
    region.lab.client("sns").delete_topic(TopicArn=ARN)
    step("create")

    region.play("teardown", **own, teardown_confirm="shop")

    assert topics(region) == []
