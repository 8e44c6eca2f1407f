"""The first plays of every playbook compare the inventory with what provision.yml built in the lab's API."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest
import yaml
from tests.unit.roles.region import ROOT, PlayFailed, Region, empty_region

pytestmark = pytest.mark.playbook

CLUSTER = yaml.safe_load((ROOT / "inventory/lab/group_vars/all/cluster.yml").read_text())
ZONES = {key: CLUSTER[key][:2] for key in ("primacy_azs", "primacy_private_cidrs", "primacy_public_cidrs")}


def play(region: Region, playbook: str, **changed: object) -> None:
    given = {
        **CLUSTER,
        **ZONES,
        "primacy_secrets_dir": str(region.place),
        "preflight_asks_the_account": False,
    }
    region.run(ROOT / "playbooks" / playbook, **given | changed)


@pytest.fixture(scope="module")
def region(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Region]:
    with empty_region(tmp_path_factory.mktemp("region")) as region:
        play(region, "provision.yml", primacy_node_count=1, primacy_kms_key="")
        (region.place / "system-identifier").write_text("1\n")
        yield region


@pytest.mark.parametrize(
    "changed",
    [
        {"primacy_cluster": "renamed"},
        {"primacy_region": "eu-west-1"},
        {
            "primacy_private_cidrs": ["10.0.11.0/24", "10.0.22.0/24"],
            "primacy_data_volume_gib": 4,
            "primacy_kms_key": "create",
        },
    ],
    ids=["name", "region", "resources"],
)
def test_a_change_is_refused_before_any_call_that_writes(region: Region, changed: dict[str, object]) -> None:
    before = len(region.lab.api.region.history(10_000))

    with pytest.raises(PlayFailed) as failed:
        play(region, "site.yml", **{"primacy_kms_key": "", **changed})

    assert set(re.findall(r"ChangeRefused: (\w+) is", str(failed.value))) == set(changed)
    calls = region.lab.api.region.history(10_000)[before:]
    assert {str(call["action"])[:8] for call in calls} == {"Describe"}


def test_another_zone_and_more_nodes_pass(region: Region) -> None:
    play(region, "check_inventory.yml", **{**CLUSTER, "primacy_node_count": 3, "primacy_kms_key": ""})
