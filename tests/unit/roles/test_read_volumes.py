"""The program that reads back how a cluster's volumes are encrypted, on the lab's own API."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import Lab, fresh_lab

from primacy.controller import read_volumes


@pytest.fixture
def lab(tmp_path: Path) -> Iterator[Lab]:
    with fresh_lab(tmp_path) as made:
        yield made


def read(lab: Lab, *instances: str) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = read_volumes.read(lab.client("ec2"), list(instances))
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
