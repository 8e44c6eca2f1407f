"""The controller brings the data volumes in line with the inventory, and refuses what gp3 cannot do."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from tests.unit.ec2_lab.api_lab import Lab, fresh_lab
from tests.unit.ec2_lab.test_api_volumes import disk

from ec2_lab.api import moto_volumes
from primacy.controller.data_volumes import Request, apply, of_nodes
from primacy_base.common.errors import Failure
from primacy_base.inventory import Refused, storage

REQUEST = Request("blue", size_gib=10, iops=4000, autoscaling=True)


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Lab]:
    """db1 with 8 GiB, the stopped db2 with 20, and a node of another cluster."""
    monkeypatch.setattr(moto_volumes, "MODIFYING_S", 0.2)
    with fresh_lab(tmp_path) as made:
        ec2 = made.client("ec2")
        for name, cluster, size_gib in (("db1", "blue", 8), ("db1", "green", 8), ("db2", "blue", 20)):
            instance, _ = made.run(name, BlockDeviceMappings=[disk("/dev/sdf", VolumeSize=size_gib)])
            tags = {"primacy:cluster": cluster, "primacy:role": "db"}
            ec2.create_tags(Resources=[instance], Tags=[{"Key": k, "Value": v} for k, v in tags.items()])
            made.until_state(instance, "running")
        ec2.stop_instances(InstanceIds=[instance])
        made.until_state(instance, "stopped")
        yield made


def found(lab: Lab, cluster: str = "blue") -> dict[str, tuple[int, int, bool]]:
    tag = {"Key": "primacy:volume", "Value": "data"}
    volumes = of_nodes(lab.client("ec2"), cluster)
    return {node: (v["Size"], v["Iops"], tag in v.get("Tags", ())) for node, v in volumes}


def test_the_size_is_a_minimum_for_running_and_stopped_nodes_and_a_second_run_changes_nothing(
    lab: Lab,
) -> None:
    assert apply(lab.client("ec2"), REQUEST)["changed"]

    assert found(lab) == {"db1": (10, 4000, True), "db2": (20, 4000, True)}
    assert found(lab, "green") == {"db1": (8, 3000, False)}
    assert apply(lab.client("ec2"), REQUEST)["changed"] == []
    assert apply(lab.client("ec2"), Request("blue", size_gib=5))["changed"] == []


def test_check_mode_reports_and_changes_nothing(lab: Lab) -> None:
    before = found(lab)

    assert apply(lab.client("ec2"), replace(REQUEST, dry=True))["changed"]
    assert found(lab) == before


def test_a_volume_that_ebs_refuses_is_named_and_the_others_grow(lab: Lab) -> None:
    apply(lab.client("ec2"), Request("blue", size_gib=9))

    with pytest.raises(Failure, match=r"of db1: .*IncorrectModificationState"):
        apply(lab.client("ec2"), Request("blue", size_gib=30))
    assert {node: values[0] for node, values in found(lab).items()} == {"db1": 9, "db2": 30}


@pytest.mark.parametrize(
    ("name", "good", "bad"),
    [("max_gib", 11, 10), ("max_gib", 65536, 65537), ("iops", 5000, 5001), ("throughput", "750", "751")],
)
def test_values_beyond_the_limits_of_gp3_are_refused(name: str, good: object, bad: object) -> None:
    storage.check({"primacy_data_volume_gib": 10, f"primacy_data_volume_{name}": good})

    with pytest.raises(Refused, match=f"primacy_data_volume_{name}: '{bad}'"):
        storage.check({"primacy_data_volume_gib": 10, f"primacy_data_volume_{name}": bad})
