"""The roles' tasks for IAM and instances, run by Ansible against the lab's API."""

from __future__ import annotations

import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from jinja2 import Template

from primacy.controller import launch
from primacy_base.common.ownership import tags_from
from primacy_base.common.policy_expiry import expiring
from primacy_base.inventory import node_policies
from tests.contract.provisioning.governed import APP1, DB1, ZONE, Account, public_key
from tests.unit.roles.region import ROOT, PlayFailed, Region, empty_region

pytestmark = pytest.mark.playbook

LAB = yaml.safe_load((ROOT / "inventory/lab/group_vars/all/cluster.yml").read_text())
SHOP = {"primacy_cluster": "shop", "primacy_kms_key": "", "primacy_tags": {"cost center": 42, "pci": True}}


@pytest.fixture
def region(tmp_path: Path) -> Iterator[Region]:
    with empty_region(tmp_path) as made:
        yield made


def run(region: Region, *steps: str, **settings: object) -> str:
    """Run steps such as `provision/services` in one play, with the derived variables of the playbooks."""
    names = (dict(zip(("name", "tasks_from"), step.split("/"), strict=True)) for step in steps)
    play = {
        "hosts": "localhost",
        "gather_facts": False,
        "module_defaults": {"group/aws": {"region": "eu-central-1"}},
        "tasks": [{"ansible.builtin.include_role": name} for name in names],
    }
    (region.place / "steps.yml").write_text(json.dumps([play]))
    return region.run(
        region.place / "steps.yml", **LAB | SHOP | {"primacy_secrets_dir": str(region.place)} | settings
    )


def test_a_governed_cluster_is_built_and_removed_beside_foreign_resources_of_its_name(region: Region) -> None:
    account = Account(region.lab)
    account.iam.create_role(RoleName="shop-db", AssumeRolePolicyDocument=json.dumps({"Statement": []}))
    account.ec2.import_key_pair(KeyName="shop", PublicKeyMaterial=public_key().encode())
    key = region.lab.client("kms").create_key()["KeyMetadata"]["Arn"]
    account.ec2.modify_ebs_default_kms_key_id(KmsKeyId=key)
    settings: dict[str, Any] = {
        "primacy_iam_prefix": "shop-eu",
        "primacy_iam_path": "/databases/",
        "primacy_iam_boundary": account.policy("boundary"),
        "primacy_iam_policies": [account.policy("ssm")],
        "primacy_security_group_ids": [account.group("scanner")],
        "primacy_image_id": account.image("golden"),
        "primacy_instance_types": {"db": "t3.medium"},
        "primacy_fencing": {"method": "stop-instance"},
        "primacy_monitoring": ["prometheus"],
        "provision_vpc": {"vpc": {"id": region.lab.vpc}},
        "provision_subnet_ids": {f"private-{ZONE}": region.lab.subnet},
        "provision_group_ids": account.wish.groups,
        "provision_machines": [DB1, APP1],
        "teardown_confirm": "shop",
    }
    build = (
        "ownership/main",
        "provision/before",
        "provision/services",
        "provision/machines",
        "provision/verify",
    )

    run(region, *build, **settings, primacy_deletion_protection=True)

    node = account.instance("db1")
    assert tags_from(node["Tags"]).items() >= {"cost center": "42", "pci": "true"}.items()
    assert account.instance("app1")["IamInstanceProfile"]["Arn"].endswith("/databases/shop-eu-host")
    grant = account.iam.get_role_policy(RoleName="shop-eu-db", PolicyName="volume-keys")["PolicyDocument"]
    volumes = account.ec2.describe_volumes()["Volumes"]
    assert [(one["Action"], one["Resource"]) for one in grant["Statement"]] == [
        (["kms:CreateGrant"], sorted({one["KmsKeyId"] for one in volumes if one["Encrypted"]}))
    ]
    assert re.search(r"changed=0 ", run(region, *build, **settings, primacy_deletion_protection=True))
    with pytest.raises(PlayFailed, match=f"DeletionProtected[^.]*{node['InstanceId']}"):
        run(region, "teardown/refuse", **settings)

    leaving = {"primacy_instance": {"id": node["InstanceId"]}, "ec2_tags": tags_from(node["Tags"])}
    run(region, "scaling/terminate_node", "teardown/machines", "teardown/rights", **settings, **leaving)

    assert region.lab.state(node["InstanceId"]) == "terminated"
    assert [one["RoleName"] for one in account.iam.list_roles()["Roles"]] == ["shop-db"]
    assert account.iam.list_instance_profiles()["InstanceProfiles"] == []
    assert [one["KeyName"] for one in account.ec2.describe_key_pairs()["KeyPairs"]] == ["shop"]


def test_the_same_name_in_another_region_is_refused_and_survives_teardown(region: Region) -> None:
    account = Account(region.lab)
    account.roles()
    account.iam.tag_role(RoleName="shop-db", Tags=[{"Key": "primacy:region", "Value": "eu-west-1"}])
    account.iam.tag_instance_profile(
        InstanceProfileName="shop-db", Tags=[{"Key": "primacy:region", "Value": "eu-west-1"}]
    )

    with pytest.raises(PlayFailed, match=r"ResourceTaken.*primacy_iam_prefix"):
        run(region, "teardown/rights", "ownership/main")

    assert account.iam.get_instance_profile(InstanceProfileName="shop-db")["InstanceProfile"]["Roles"]


def test_a_new_partner_counts_towards_the_size_of_the_policies(region: Region) -> None:
    settings: dict[str, Any] = {
        "primacy_secrets": "secrets-manager",
        "primacy_backup": True,
        "primacy_fencing": {"method": "stop-instance"},
        "primacy_monitoring": ["cloudwatch"],
        "postgresql_roles": [
            {"name": f"service{n:03}", "password_file": f"s{n}", "rotate_days": 30} for n in range(60)
        ],
    }
    run(region, "provision/policy_size", **settings)

    pair = {
        "primacy_partner": {"cluster": "far", "region": "eu-west-1"},
        "primacy_writer_dns": {"name": "db.internal"},
    }
    with pytest.raises(PlayFailed, match=r"PoliciesTooLarge.*partner \d+.*restore \d+"):
        run(region, "provision/policy_size", **settings, **pair)


@pytest.mark.parametrize("copy_of", ["", "production"])
def test_the_size_of_the_restores_policy_is_the_largest_that_is_granted(region: Region, copy_of: str) -> None:
    longest = node_policies.longest_values("eu-central-1", 0, "", None)
    plan = {"bucket": longest["bucket"], "region": "eu-central-1", "as_of_s": 1}
    template = Template((ROOT / "roles/restore/templates/read-policy.json.j2").read_text())
    granted = template.render(restore_kms_key=longest["kms_key"], restore__plan=plan)
    granted = expiring(granted, 0) if copy_of else granted
    too_large = {"agent": {"Sid": "x" * node_policies.CHARS_MAX}}
    settings = {"primacy_copy_of": copy_of, "primacy_strict_inventory": True}

    with pytest.raises(PlayFailed, match=rf"restore {len(''.join(granted.split()))}\)"):
        run(region, "provision/policy_size", provision_node_policies=too_large, **settings)


def test_a_check_run_plans_no_application_host(region: Region) -> None:
    environment = region.environment()
    argv = ["ansible-playbook", "--check", "-i", str(region.inventory), "playbooks/provision.yml", "-e"]
    settings = LAB | SHOP | {"primacy_secrets_dir": str(region.place), "primacy_app_host": False}
    settings["primacy_instance_types"] = {"db": "t3.medium"}

    done = subprocess.run(
        [*argv, json.dumps(settings)], cwd=ROOT, env=environment, capture_output=True, text=True
    )

    assert done.returncode == 0, done.stdout[-3000:]
    assert "db1" in done.stdout
    assert "app1" not in done.stdout
    assert re.search(r"fit IAM's limit.*\nok", done.stdout)


def test_a_type_without_nvme_and_another_distribution_are_refused(region: Region) -> None:
    node = {"primacy_role": "db", "ec2_instance_type": "m7i.large", "ec2_architecture": "x86_64"}
    ubuntu: dict[str, Any] = {
        "ansible_facts": {"distribution": "Ubuntu"},
        "host_base__sysctl_file": str(region.place / "60-primacy.conf"),
    }

    steps = ("host_base/distribution", "scaling/check_architecture")  # this machine runs Debian
    with pytest.raises(PlayFailed, match="InstanceTypeWithoutNvme"):
        run(region, *steps, **node, primacy_instance_types={"db": "r4.large"})
    with pytest.raises(PlayFailed, match=r"DistributionUnsupported.*Ubuntu"):
        run(region, "host_base/distribution", **ubuntu)

    Path(ubuntu["host_base__sysctl_file"]).touch()  # an earlier release has configured it
    run(region, "host_base/distribution", **ubuntu)


def test_the_restore_tests_instance_is_tagged_but_not_as_a_cluster_member(region: Region) -> None:
    account = Account(region.lab)
    account.roles("shop-eu-db")
    account.machines(machines=[], prefix="shop-eu")
    task = {
        "ansible.builtin.copy": {
            "content": "{{ prove_backup__launch | to_json }}",
            "dest": str(region.place / "asked"),
        }
    }
    play = {"hosts": "localhost", "gather_facts": False, "roles": ["prove_backup"], "tasks": [task]}
    (region.place / "play.yml").write_text(json.dumps([play]))
    node = {"ec2_vpc_id": region.lab.vpc, "ec2_subnet_id": region.lab.subnet}
    given = {"prove_backup__node": node, "prove_backup__began": 1.5, "primacy_iam_prefix": "shop-eu"}
    given["primacy_data_volume_throughput"] = 300
    region.run(region.place / "play.yml", **LAB | SHOP | given, primacy_image_id=account.image("golden"))
    request = json.loads((region.place / "asked").read_text())
    del request["region"]

    made = launch.launch_named(account.ec2, account.iam, request)

    (instance,) = account.ec2.describe_instances(InstanceIds=[made["id"]])["Reservations"][0]["Instances"]
    tags = tags_from(instance["Tags"])
    assert (tags["pci"], tags["primacy:proof-run"], "primacy:cluster" in tags) == ("true", "1.5", False)
    assert [one["DeviceName"] for one in instance["BlockDeviceMappings"]] == ["/dev/sda1"]
    root = instance["BlockDeviceMappings"][0]["Ebs"]["VolumeId"]
    assert account.ec2.describe_volumes(VolumeIds=[root])["Volumes"][0]["Throughput"] == 300
