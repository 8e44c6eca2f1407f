"""The first plays of every playbook compare the inventory with what provision.yml built in the lab's API."""

from __future__ import annotations

import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml
from tests.unit.inventory.test_changes import AGENT, NODE
from tests.unit.roles.region import ROOT, PlayFailed, Region, empty_region

pytestmark = [pytest.mark.playbook, pytest.mark.needs("ssh-keygen")]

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
            "provision_root_volume_gib": 4,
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
    of_the_lock = ("GetItem", "UpdateItem", "DeleteItem")
    assert {str(call["action"])[:8] for call in calls if call["action"] not in of_the_lock} <= {"Describe"}


def test_another_zone_and_more_nodes_pass(region: Region) -> None:
    play(
        region, "internal/check_inventory.yml", **{**CLUSTER, "primacy_node_count": 3, "primacy_kms_key": ""}
    )


def test_a_pooler_host_that_the_user_launched_with_the_clusters_key_is_no_change(region: Region) -> None:
    (node, *_) = (
        one for group in region.ec2.describe_instances()["Reservations"] for one in group["Instances"]
    )
    tags = {"Name": "pool1", "primacy:cluster": CLUSTER["primacy_cluster"], "primacy:role": "pool"}
    region.ec2.run_instances(
        **{key: node[key] for key in ("ImageId", "InstanceType", "KeyName", "SubnetId")},
        MinCount=1,
        MaxCount=1,
        BlockDeviceMappings=[{"DeviceName": "/dev/xvda", "Ebs": {"VolumeSize": 8, "Encrypted": True}}],
        TagSpecifications=[
            {
                "ResourceType": "instance",
                "Tags": [{"Key": key, "Value": value} for key, value in tags.items()],
            }
        ],
    )

    play(region, "internal/check_inventory.yml", primacy_kms_key="")


def test_change_stack_accepts_its_own_change_and_one_that_the_user_allows(region: Region) -> None:
    allowed = {"provision_root_volume_gib": 4, "check_may_differ": "provision_root_volume_gib"}

    with pytest.raises(PlayFailed, match="NoMachines"):  # this inventory lists no nodes
        play(region, "change_stack.yml", ha_stack="pacemaker", primacy_kms_key="", **allowed)


def test_a_value_that_only_a_role_can_evaluate_is_not_taken_for_a_change(tmp_path: Path) -> None:
    agent = {
        **AGENT,
        "postgres": {**AGENT["postgres"], "data_dir": "/srv/postgresql/data"},
        "endpoints": [{"vip": "172.16.52.1"}],
    }
    variables = {
        "primacy_cluster": "blue",
        "primacy_region": "eu-central-1",
        "postgresql_data_dir": "{{ postgresql_data_mount }}/data",
        "primacy_endpoints": [{"vip": "172.16.52.1", "port": "{{ primacy_pool_port }}"}],
        "postgresql_version": 18,
        "primacy_backup": False,
        "found": {**NODE, "agent": json.dumps(agent), "authorities": "", "keys": [], "release": ""},
    }
    task = {
        "ansible.builtin.debug": {
            "msg": "{{ hostvars['db1'] | primacy.primacy.fixed_settings"
            " | primacy.primacy.node_changes('db1', found, [], '/none') }}"
        }
    }
    (tmp_path / "hosts.yml").write_text(json.dumps({"all": {"hosts": {"db1": variables}}}))
    (tmp_path / "play.yml").write_text(json.dumps([{"hosts": "db1", "gather_facts": False, "tasks": [task]}]))

    argv = ("ansible-playbook", "-i", str(tmp_path / "hosts.yml"), str(tmp_path / "play.yml"))
    done = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True)

    assert re.findall(r"ChangeRefused: (\w+) is", done.stdout) == ["postgresql_version"], done.stdout
    assert re.findall(r"WARNING\]: (\w+)", done.stderr) == ["postgresql_data_dir"]
