"""A machine gets another instance type, or comes back with the one that it had."""

from __future__ import annotations

import threading
from pathlib import Path
from typing import Any

import pytest
from tests.unit.ec2_lab.api_fakes import until
from tests.unit.roles.region import PlayFailed, Region, empty_region

from ec2_lab.api import rules
from ec2_lab.api.answers import Refused
from ec2_lab.api.calls import Call

pytestmark = [pytest.mark.playbook, pytest.mark.needs("ssh-keygen")]


def change(region: Region, instance: str, wanted: str) -> None:
    region.play(
        "scaling",
        "change_type",
        primacy_instance={"id": instance},
        primacy_role="db",
        ec2_instance_type="t3.medium",
        primacy_instance_types={"db": wanted},
    )


def boot_when_asked(region: Region) -> None:
    starts = len(region.asked("StartInstances"))

    def asked() -> bool:
        calls = [call["action"] for call in region.asked("StartInstances", "DescribeInstances")]
        return calls.count("StartInstances") > starts and calls[-1] == "DescribeInstances"

    until(asked, within_s=600)
    region.lab.machines.hold.set()


def shown(region: Region, instance: str) -> tuple[str, str]:
    """Type and state."""
    region.lab.until_state(instance, "running")
    found = region.ec2.describe_instances(InstanceIds=[instance])["Reservations"][0]["Instances"][0]
    return found["InstanceType"], found["State"]["Name"]


def test_a_type_without_capacity_leaves_the_instance_running_with_its_old_type(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def none_left(call: Call, backend: Any) -> None:
        for instance in call.listed("InstanceId"):
            if backend.get_instance(instance).instance_type == "x2idn.metal":
                raise Refused(
                    "InsufficientInstanceCapacity", "We currently do not have sufficient capacity.", 500
                )

    monkeypatch.setitem(rules._RULES, "StartInstances", (*rules._RULES["StartInstances"], none_left))
    with empty_region(tmp_path) as region:
        instance, _ = region.lab.run("db1", InstanceType="t3.medium")
        region.lab.until_state(instance, "running")

        with pytest.raises(PlayFailed, match="InstanceTypeRefused"):
            change(region, instance, "x2idn.metal")
        assert shown(region, instance) == ("t3.medium", "running")

        # EC2 says `pending` to the first who asks after the start.
        region.lab.machines.hold.clear()
        threading.Thread(target=boot_when_asked, args=(region,), daemon=True).start()
        change(region, instance, "m7i.large")
        assert shown(region, instance) == ("m7i.large", "running")
