"""The tags that say which hosts are behind, in the lab's EC2. No failure to write one stops a change."""

from __future__ import annotations

import pytest

from primacy.controller import behind
from tests.contract.operator.test_daily import api, region
from tests.contract.provisioning.credentials import credentials_for
from tests.unit.roles.region import Region
from tests.unit.roles.test_cluster_inventory import launch

__all__ = ["api", "region"]

KEY = "primacy:behind-settings"
GONE = "i-0123456789abcdef0"


def is_behind(region: Region, instance: str) -> bool:
    (reservation,) = region.ec2.describe_instances(InstanceIds=[instance])["Reservations"]
    return KEY in {tag["Key"] for tag in reservation["Instances"][0]["Tags"]}


def test_an_instance_that_is_gone_or_has_no_room_holds_up_no_other(
    region: Region, capsys: pytest.CaptureFixture[str]
) -> None:
    full = launch(region, "shop", "db1", **{f"tag{number}": "x" for number in range(47)})
    other = launch(region, "shop", "db2")

    behind.main("eu-central-1", "settings", [GONE, full, other], [])
    (warning,) = capsys.readouterr().err.splitlines()
    assert full in warning
    assert is_behind(region, other)

    behind.main("eu-central-1", "settings", [], [GONE, other])
    assert not is_behind(region, other)


def test_a_policy_without_delete_tags_causes_only_a_warning(
    region: Region, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    instance = launch(region, "shop", "db3")
    keys = credentials_for(region.lab.client("iam"), region.lab.client("sts"), ["ec2:CreateTags"])
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", keys["AccessKeyId"])
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", keys["SecretAccessKey"])
    monkeypatch.setenv("AWS_SESSION_TOKEN", keys["SessionToken"])

    behind.main("eu-central-1", "settings", [instance], [])
    behind.main("eu-central-1", "settings", [], [instance])

    assert instance in capsys.readouterr().err
    assert is_behind(region, instance)
