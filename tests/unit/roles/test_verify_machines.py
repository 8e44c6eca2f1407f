"""The program that verifies a cluster's instances and volumes, on the lab's own API."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import Lab, fresh_lab

from primacy.controller import verify_machines


@pytest.fixture
def lab(tmp_path: Path) -> Iterator[Lab]:
    with fresh_lab(tmp_path) as made:
        yield made


def read(lab: Lab, *instances: str) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = verify_machines.read(lab.client("ec2"), list(instances))
    return found


def disk(device: str, encrypted: bool) -> dict[str, object]:
    return {"DeviceName": device, "Ebs": {"VolumeSize": 8, "VolumeType": "gp3", "Encrypted": encrypted}}


def test_each_volume_is_reported_with_its_encryption_and_key(lab: Lab) -> None:
    ours, _ = lab.run("db1", BlockDeviceMappings=[disk("/dev/xvda", True), disk("/dev/sdf", False)])
    lab.run("others", BlockDeviceMappings=[disk("/dev/xvda", True)])

    found = read(lab, ours)

    default = lab.client("kms").describe_key(KeyId="alias/aws/ebs")["KeyMetadata"]["Arn"]
    assert [(v["instance"], v["device"], v["encrypted"], v["key"]) for v in found] == [
        (ours, "/dev/sdf", False, ""),
        (ours, "/dev/xvda", True, default),
    ]


FINE: dict[str, Any] = {
    "instance_id": "i-1",
    "tags": {"Name": "db1", "primacy:role": "db"},
    "state": {"name": "stopped"},
    "source_dest_check": False,
    "lacks_data_volume": False,
    "guards_metadata": True,
}


@pytest.mark.parametrize(
    ("change", "errors"),
    [
        ({}, []),
        ({"tags": {"Name": "db2"}}, ["MachinesDiffer"]),
        ({"state": {"name": "pending"}}, ["MachinesNotReady"]),
        ({"lacks_data_volume": True}, ["MachinesNotReady"]),
        ({"source_dest_check": True, "guards_metadata": False}, ["MachinesDiffer", "MetadataNotGuarded"]),
    ],
)
def test_every_problem_of_the_instances_is_named(change: dict[str, Any], errors: list[str]) -> None:
    problems = verify_machines.instance_problems([FINE | change], ["db1"], "eu-central-1")

    assert [one.name for one in problems] == errors


@pytest.mark.parametrize(
    ("change", "key", "is_refused"),
    [
        ({}, "ours", False),
        ({}, "", False),
        ({}, "another", True),
        ({"encrypted": False}, "", True),
        ({"instance": "i-2"}, "", True),
    ],
)
def test_every_instance_needs_volumes_with_the_key(
    change: dict[str, Any], key: str, is_refused: bool
) -> None:
    volume = {"id": "vol-1", "instance": "i-1", "encrypted": True, "key": "ours"} | change

    problems = verify_machines.volume_problems(["i-1"], [volume], key)

    assert [one.name for one in problems] == ["VolumesNotAsAsked"] * is_refused
