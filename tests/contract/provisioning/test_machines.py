"""Instances in a governed account: tags, security groups, the AMI and termination protection."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from primacy.controller import images, protection, read_cluster
from primacy.controller.preflight import governance
from primacy.controller.preflight.findings import Problem
from primacy.controller.preflight.instances import Instances
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner
from primacy_base.inventory import differences
from tests.contract.provisioning.governed import DB1, REGION, SHOP, Account, account, public_key

__all__ = ["account"]


def groups(account: Account, name: str) -> set[str]:
    return {group["GroupId"] for group in account.instance(name)["SecurityGroups"]}


def test_everything_has_its_tags_from_the_creating_call(account: Account) -> None:
    account.roles()
    assert account.machines(dry=True)
    assert account.calls("RunInstances") == []

    account.machines()

    found = account.found()
    assert sorted({one.kind for one in found})[1:] == [
        "instance",
        "instance profile",
        "key pair",
        "network interface",
        "volume",
    ]
    assert [one.name for one in found if one.missing_tags(SHOP)] == account.calls("CreateTags") == []
    assert account.machines() == []
    assert len(account.calls("ImportKeyPair")) == 1
    assert [account.instance(name)["SourceDestCheck"] for name in ("db1", "app1")] == [False, True]


@pytest.mark.guard
def test_a_new_tag_is_added_to_existing_resources_but_not_to_a_neighbours(account: Account) -> None:
    account.roles()
    account.machines(machines=[DB1])
    neighbour, interface = account.lab.run("db1")
    later = Owner("shop", REGION, {"cost-center": "42"})

    for one in account.found(later):
        one.add_tags(one.missing_tags(later))

    tagged = {one["ResourceId"] for one in account.ec2.describe_tags()["Tags"] if one["Key"] == "cost-center"}
    assert sorted(name.split("-")[0] for name in tagged) == ["eni", "i", "key", "vol", "vol"]
    assert tagged.isdisjoint({neighbour, interface})


@pytest.mark.guard
def test_our_key_pair_follows_the_secrets_directory(account: Account) -> None:
    account.machines(machines=[])

    account.machines(machines=[], public_key=(new := public_key()))

    (key,) = account.ec2.describe_key_pairs(IncludePublicKey=True)["KeyPairs"]
    assert key["PublicKey"].split()[1] == new.split()[1]


@pytest.mark.guard
def test_only_security_groups_that_we_added_are_removed(account: Account) -> None:
    first, second, by_hand = (account.group(name) for name in ("first", "second", "by-hand"))
    own = account.wish.groups["db"]
    account.roles()
    account.machines(machines=[DB1], further_groups=[first])
    assert groups(account, "db1") == {own, first}
    account.ec2.modify_instance_attribute(
        InstanceId=account.instance("db1")["InstanceId"], Groups=[own, first, by_hand]
    )

    account.machines(machines=[DB1], further_groups=[second])

    assert groups(account, "db1") == {own, second, by_hand}
    assert account.machines(machines=[DB1], further_groups=[second]) == []


def test_existing_hosts_get_a_role_with_further_policies(account: Account) -> None:
    account.roles("shop-db", "shop-host")
    account.machines()
    assert "IamInstanceProfile" not in account.instance("app1")

    account.machines(all_have_roles=True)

    assert account.instance("app1")["IamInstanceProfile"]["Arn"].endswith("/shop-host")


def test_an_instance_that_ec2_refuses_does_not_keep_the_others_from_launching(account: Account) -> None:
    account.roles()

    with pytest.raises(Failure, match="MachinesRefused"):
        account.machines(
            groups={**account.wish.groups, "mon": account.wish.groups["app"]},
            machines=[{**DB1, "role": "mon", "name": "mon1"}, DB1],
            types={"db": "t3.medium", "mon": "t3.micro"},
        )

    assert account.instance("db1")


def changes(account: Account, here: Path, **settings: object) -> dict[str, object]:
    class Session:
        client = staticmethod(lambda service, **_: account.lab.client(service))

    wanted = {"primacy_cluster": "shop", "primacy_region": REGION, "primacy_secrets_dir": "", **settings}
    found = read_cluster.read(Session, "shop", here)
    return {one.setting: one.found for one in differences.in_aws(wanted, found, [])}


def test_an_ami_keeps_its_own_root_device(account: Account, tmp_path: Path) -> None:
    image_id = account.image("golden-2026")
    account.roles()

    account.machines(machines=[DB1], image={**account.wish.image, "id": image_id})

    node = account.instance("db1")
    assert node["ImageId"] == image_id
    assert sorted(one["DeviceName"] for one in node["BlockDeviceMappings"]) == ["/dev/sda1", "/dev/sdf"]
    assert changes(account, tmp_path, provision_root_volume_gib=8)["provision_root_volume_gib"] == 16


def test_prefix_and_path_of_a_built_cluster_are_compared(account: Account, tmp_path: Path) -> None:
    account.roles("shop-eu-db", path="/db/")
    account.machines(machines=[DB1], prefix="shop-eu")

    assert changes(account, tmp_path)["primacy_iam_prefix"] == "shop-eu"
    assert changes(account, tmp_path, primacy_iam_prefix="shop-eu")["primacy_iam_path"] == "/db/"
    assert not any(
        "iam" in name
        for name in changes(account, tmp_path, primacy_iam_prefix="shop-eu", primacy_iam_path="/db/")
    )
    assert [
        len(list(protection.teardown_problems(account.ec2, "shop", name))) for name in ("shop", "shop-eu")
    ] == [1, 0]


def test_a_cluster_that_lost_its_role_to_another_region_can_move_to_a_prefix(account: Account) -> None:
    account.roles("shop-db", "shop-eu-db")
    account.machines(machines=[DB1])

    account.machines(machines=[DB1], prefix="shop-eu")

    (association,) = account.ec2.describe_iam_instance_profile_associations()[
        "IamInstanceProfileAssociations"
    ]
    assert association["IamInstanceProfile"]["Arn"].endswith("/shop-eu-db")
    assert account.machines(machines=[DB1], prefix="shop-eu") == []


@pytest.mark.guard
def test_deletion_protection_follows_the_setting_but_manual_protection_is_never_lifted(
    account: Account,
) -> None:
    account.roles()
    account.machines(protects_nodes=True)
    node, app = (account.instance(name)["InstanceId"] for name in ("db1", "app1"))
    assert (protection.is_on(account.ec2, node), protection.is_on(account.ec2, app)) == (True, False)
    assert account.machines(protects_nodes=True) == []
    assert node in next(protection.teardown_problems(account.ec2, "shop", "shop"))

    account.machines()
    assert list(protection.teardown_problems(account.ec2, "shop", "shop")) == []

    account.ec2.modify_instance_attribute(InstanceId=node, DisableApiTermination={"Value": True})
    assert account.machines() == []
    protection.lift(account.ec2, [node])
    assert protection.is_on(account.ec2, node)

    account.machines(protects_nodes=True)
    protection.lift(account.ec2, [node])
    account.ec2.terminate_instances(InstanceIds=[node])


def errors(account: Account, db: str = "t3.medium", **image: object) -> list[str]:
    wish: dict[str, Any] = {"cluster": "shop", "region": REGION, "machines": [DB1], "types": {"db": db}}
    there = Instances(account.ec2, wish | {"image": {**account.wish.image, "root_gib": 16, **image}})
    return [one.error for one in (*there.image(), *there.nvme()) if isinstance(one, Problem)]


def test_preflight_refuses_images_and_types_that_cannot_run_a_node(account: Account) -> None:
    golden = account.image("golden-2026")

    assert errors(account) == errors(account, id=golden) == errors(account, "m7g.large") == []
    assert errors(account, id=account.image("ubuntu/images/noble-24.04")) == ["DistributionUnsupported"]
    assert errors(account, id=account.image("with-data", "/dev/sdf")) == ["ImageUnfit"]
    assert errors(account, id=golden, root_gib=8) == ["ImageUnfit"]
    assert errors(account, id="ami-0123456789abcdef0") == ["ImageMissing"]
    assert errors(account, "m7g.large", id=golden) == ["ImageArchitectureDiffers"]
    for name in ("t2.large", "m4.large", "r4.large", "i3.large"):
        assert errors(account, name) == ["InstanceTypeWithoutNvme"]
    assert not any(images.lacks_nvme(account.ec2, name) for name in ("t3.nano", "m7i.large", "m5.metal"))


def test_preflight_refuses_missing_policies_and_security_groups(account: Account) -> None:
    policy, group = account.policy("ssm"), account.group("scanner")
    named = {"region": REGION, "security_group_ids": [group], "network": {"vpc_id": ""}}

    assert governance.policies(account.iam, {"iam_policies": [policy], "iam_boundary": policy}) == []
    assert (
        len(governance.policies(account.iam, {"iam_policies": [f"{policy}1"], "iam_boundary": f"{policy}2"}))
        == 2
    )
    assert governance.security_groups(account.ec2, named, {account.lab.vpc}) == []
    assert len(governance.security_groups(account.ec2, named, set())) == 1
    assert (
        len(
            governance.security_groups(
                account.ec2, named | {"security_group_ids": ["sg-01234567"]}, {account.lab.vpc}
            )
        )
        == 1
    )
