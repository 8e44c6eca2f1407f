"""IAM roles, instance profiles and the key pair belong to one cluster in one region."""

from __future__ import annotations

import json

import pytest

from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner, Standing, tag_list, tags_from
from tests.contract.provisioning.governed import SHOP, TRUST, Account, account, allowing, public_key

__all__ = ["account"]
RELEASED = {"primacy:cluster": "shop"}
IRELAND = Owner("shop", "eu-west-1")


def existing_role(account: Account, name: str, tags: dict[str, str], region: str = "") -> None:
    account.iam.create_role(RoleName=name, AssumeRolePolicyDocument=json.dumps(TRUST), Tags=tag_list(tags))
    account.iam.create_instance_profile(InstanceProfileName=name, Tags=tag_list(tags))
    if region:
        policy = json.dumps(allowing(f"arn:aws:dynamodb:{region}:*:table/primacy"))
        account.iam.put_role_policy(RoleName=name, PolicyName="failover-agent", PolicyDocument=policy)


def attached(account: Account, role: str) -> set[str]:
    return {
        one["PolicyArn"] for one in account.iam.list_attached_role_policies(RoleName=role)["AttachedPolicies"]
    }


@pytest.mark.guard
def test_a_foreign_role_profile_and_key_pair_are_found_with_the_remedy(account: Account) -> None:
    existing_role(account, "shop-db", {})
    account.ec2.import_key_pair(KeyName="shop", PublicKeyMaterial=public_key().encode())

    found = account.found()

    assert [one.kind for one in found] == ["IAM role", "instance profile", "key pair"]
    assert {one.standing(SHOP) for one in found} == {Standing.FOREIGN}
    assert all("primacy_iam_prefix" in one.remedy for one in found)
    assert account.found(prefix="shop-eu") == []
    with pytest.raises(Failure, match="ResourceTaken"):
        account.roles()
    with pytest.raises(Failure, match="ResourceTaken"):
        account.machines()
    assert account.calls("DeleteKeyPair") == account.calls("PutRolePolicy") == []


@pytest.mark.guard
def test_released_roles_belong_to_the_region_in_the_nodes_policy(account: Account) -> None:
    existing_role(account, "shop-db", RELEASED, "eu-west-1")
    existing_role(account, "shop-mon", RELEASED)

    assert [one.standing(SHOP) for one in account.found(roles=("db", "mon"))] == [Standing.FOREIGN] * 4
    assert [one.missing_tags(IRELAND) for one in account.found(IRELAND)] == [
        {"primacy:region": "eu-west-1"}
    ] * 4


@pytest.mark.guard
def test_a_foreign_role_of_a_disabled_feature_is_ignored(account: Account) -> None:
    existing_role(account, "shop-mon", {})
    existing_role(account, "shop-host", {})

    assert account.found() == []
    account.roles(unneeded=["shop-mon", "shop-host"], boundary=account.policy("boundary"))
    assert account.calls("PutRolePermissionsBoundary") == []


@pytest.mark.guard
def test_the_same_name_in_a_second_region_needs_a_prefix(account: Account) -> None:
    account.roles()
    before = account.iam.get_role_policy(RoleName="shop-db", PolicyName="failover-agent")["PolicyDocument"]

    with pytest.raises(Failure, match="ResourceTaken"):
        account.roles(owner=IRELAND)
    account.roles("shop-ie-db", owner=IRELAND)

    assert (
        account.iam.get_role_policy(RoleName="shop-db", PolicyName="failover-agent")["PolicyDocument"]
        == before
    )


def test_tags_path_and_boundary_are_in_the_creating_calls(account: Account) -> None:
    settings = {"path": "/databases/", "boundary": account.policy("boundary")}
    assert account.roles(**settings, dry=True)
    assert account.calls("CreateRole") == []

    account.roles(**settings)

    role = account.iam.get_role(RoleName="shop-db")["Role"]
    profile = account.iam.get_instance_profile(InstanceProfileName="shop-db")["InstanceProfile"]
    assert [(one["Path"], tags_from(one["Tags"])) for one in (role, profile)] == [
        ("/databases/", SHOP.tags())
    ] * 2
    assert role["PermissionsBoundary"]["PermissionsBoundaryArn"] == settings["boundary"]
    assert account.calls("TagRole") == account.calls("PutRolePermissionsBoundary") == []
    assert account.roles(**settings) == []
    with pytest.raises(Failure, match="ChangeRefused"):
        account.roles(path="/")


def test_an_existing_role_gets_the_boundary_and_never_loses_it(account: Account) -> None:
    boundary = account.policy("boundary")
    account.roles()

    account.roles(boundary=boundary)

    assert account.roles() == []
    assert (
        account.iam.get_role(RoleName="shop-db")["Role"]["PermissionsBoundary"]["PermissionsBoundaryArn"]
        == boundary
    )


@pytest.mark.guard
def test_only_policies_that_we_attached_are_detached(account: Account) -> None:
    ours, theirs, both = (account.policy(name) for name in ("ours", "theirs", "both"))
    account.roles("shop-db", "shop-host")
    for arn in (theirs, both):
        account.iam.attach_role_policy(RoleName="shop-db", PolicyArn=arn)

    account.roles("shop-db", "shop-host", policies=[ours, both])
    assert (attached(account, "shop-db"), attached(account, "shop-host")) == (
        {ours, theirs, both},
        {ours, both},
    )
    assert account.roles("shop-db", "shop-host", policies=[ours, both]) == []

    account.roles(unneeded=["shop-host"])
    assert (attached(account, "shop-db"), attached(account, "shop-host")) == ({theirs, both}, set())
    assert account.roles(unneeded=["shop-host"]) == []
