"""`primacy init` keeps all that was typed, and says what will not work. With --zones, it does not ask AWS."""

from __future__ import annotations

from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

import pytest
import yaml
from click.testing import CliRunner, Result

from primacy.cli.commands.init import network
from primacy.cli.main import main

SLACK = "https://hooks.slack.com/services/T0/B0/token"
ZONES = ["eu-central-1a", "eu-central-1b", "eu-central-1c"]


def init(place: Path, *alerts: str) -> Result:
    options = [*(f"--zones={zone}" for zone in ZONES), *(f"--alerts={one}" for one in alerts)]
    return CliRunner().invoke(
        main, ["init", "shop", "--region=eu-central-1", f"--directory={place}", *options]
    )


def written(place: Path) -> Any:
    return yaml.safe_load((place / "group_vars/all/cluster.yml").read_text())


def test_a_repeated_option_adds_to_its_list(tmp_path: Path) -> None:
    init(tmp_path, "a@example.com", "b@example.com,c@example.com")

    found = written(tmp_path)
    assert found["primacy_sns_subscriptions"] == ["a@example.com", "b@example.com", "c@example.com"]
    assert found["primacy_azs"] == ZONES


@pytest.mark.parametrize("emails", [[], ["a@example.com"]])
def test_a_slack_webhook_is_not_subscribed_to_the_topic(tmp_path: Path, emails: list[str]) -> None:
    done = init(tmp_path, SLACK, *emails)

    found = written(tmp_path)
    assert (found["primacy_slack_url"], found["primacy_sns_subscriptions"]) == (SLACK, emails)
    assert ("primacy_sns_subscriptions" in done.stderr) == (not emails)


@pytest.mark.parametrize(("region", "is_written"), [("eu-central-1", True), ("us-east-1", False)])
def test_a_topic_must_be_in_the_region_of_the_alarms(tmp_path: Path, region: str, is_written: bool) -> None:
    done = init(tmp_path, f"arn:aws:sns:{region}:123456789012:db")

    assert (done.exit_code == 0, any(tmp_path.iterdir())) == (is_written, is_written)


def test_a_second_slack_webhook_is_refused_without_showing_it(tmp_path: Path) -> None:
    done = init(tmp_path, SLACK, f"{SLACK}2")

    assert (done.exit_code, SLACK in done.output, list(tmp_path.iterdir())) == (1, False, [])


@pytest.mark.parametrize(("cidr", "overlaps"), [("10.0.8.0/22", True), ("10.1.0.0/22", False)])
def test_an_overlapping_block_is_noted(cidr: str, overlaps: bool, capsys: pytest.CaptureFixture[str]) -> None:
    region = network.Region(ZONES, [{"CidrBlock": "10.0.0.0/16", "CidrBlockAssociationSet": []}])

    network.in_new_vpc(region, IPv4Network(cidr))

    assert ("10.0.0.0/16" in capsys.readouterr().err) == overlaps


def init_with(place: Path, typed: str) -> Result:
    offline = f"--region EU-Central-1 --zones {','.join(ZONES)} --alerts None"
    return CliRunner().invoke(main, f"init shop --directory {place} {offline} {typed}")


@pytest.mark.parametrize(
    ("typed", "expected"),
    [
        ("", {"primacy_sns_subscriptions": [], "primacy_pooler": "none", "primacy_vip_pool": None}),
        ("--storage-gib 150", {"primacy_data_volume_gib": 150}),
        ("--storage-gib 150GB", {"primacy_data_volume_gib": 150}),
        ("--storage-gib '150 GiB'", {"primacy_data_volume_gib": 150}),
        ("--storage 1.5 tb", {"primacy_data_volume_gib": 1536}),
        ("--pooler pgpool-II", {"primacy_pooler": "pgpool", "primacy_vip_pool": "172.16.52.3"}),
        ("--pooler PgBouncer --development", {"primacy_pooler": "pgbouncer", "primacy_vip_pool": None}),
        ("--ha-stack Pacemaker --pooler NONE", {"primacy_ha_stack": "pacemaker", "primacy_pooler": "none"}),
    ],
)
def test_an_option_is_read_as_people_type_it(tmp_path: Path, typed: str, expected: dict[str, Any]) -> None:
    init_with(tmp_path, typed)

    assert {name: written(tmp_path).get(name) for name in expected} == expected


@pytest.mark.parametrize("typed", ["--storage 100MB", "--storage 1PB", "--storage 10.5", "--pooler haproxy"])
def test_a_value_that_cannot_work_is_named(tmp_path: Path, typed: str) -> None:
    done = init_with(tmp_path, typed)

    assert (done.exit_code, typed.split()[1] in done.stderr, list(tmp_path.iterdir())) == (2, True, [])
