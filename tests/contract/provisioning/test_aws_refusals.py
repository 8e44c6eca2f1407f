"""Provisioning copes with the refusals that AWS gives and the lab does not."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest
import yaml
from botocore.exceptions import ClientError

from primacy.controller import connect_endpoint, machines
from primacy.controller.network import groups, issuer_zones
from primacy.controller.network.vpc import Vpc
from primacy.controller.preflight import caller
from tests.contract.provisioning.governed import DB1, REGION, SHOP, Account, account
from tests.unit.roles.region import ROOT

__all__ = ["account"]
ISSUER = "a1b2.tokens.sts.global.api.aws"
CALLER = "arn:aws:iam::123456789012:user/admin"
WISH = {"cluster": "shop", "region": REGION, "table": "primacy", "iam_path": "/"}
Parameters = dict[str, Any]


def refuse(client: Any, call: str, code: str, text: str = "", when: Callable[..., Any] | None = None) -> None:
    """Refuse the call whenever its parameters meet the condition, or else only once."""
    once = iter([True])

    def answer(params: Parameters, **_: object) -> None:
        if when(params) if when else next(once, False):
            raise ClientError({"Error": {"Code": code, "Message": text}}, call)

    client.meta.events.register(f"provide-client-params.*.{call}", answer)


def test_a_new_role_and_profile_are_awaited(account: Account) -> None:
    refuse(account.iam, "PutRolePolicy", "NoSuchEntity", "The role with name shop-db cannot be found.")
    refuse(account.ec2, "RunInstances", "InvalidParameterValue", '"shop-db" has no associated IAM Roles')
    refuse(account.ec2, "ModifyInstanceAttribute", "IncorrectState")

    account.roles()
    account.machines(machines=[DB1])

    assert account.instance("db1")["SourceDestCheck"] is False


def test_a_new_vpc_is_awaited(account: Account) -> None:
    refuse(account.ec2, "CreateSecurityGroup", "InvalidVpcID.NotFound")
    wanted = [{"name": "db", "description": "db", "rules": []}]

    assert groups.apply(Vpc(account.ec2, account.lab.vpc), SHOP, wanted, dry=False)["ids"]["db"]


def test_a_stopped_node_moves_to_another_profile_and_stays_stopped(account: Account) -> None:
    account.roles("shop-db", "shop-eu-db")
    account.machines(machines=[DB1])
    node = account.instance("db1")["InstanceId"]
    account.ec2.stop_instances(InstanceIds=[node])
    account.lab.until_state(node, "stopped")
    refuse(account.ec2, "ReplaceIamInstanceProfileAssociation", "NotRunning", when=bool)

    wish = replace(account.wish, machines=[DB1], prefix="shop-eu")
    machines.Machines(account.ec2, account.iam, SHOP, wish).apply()

    (found,) = account.ec2.describe_iam_instance_profile_associations()["IamInstanceProfileAssociations"]
    assert found["IamInstanceProfile"]["Arn"].endswith("/shop-eu-db")
    assert account.instance("db1")["State"]["Name"] == "stopped"


def test_a_foreign_group_with_the_connect_endpoints_name_keeps_its_rules(account: Account) -> None:
    theirs = [account.group("shop-connect")]
    before = account.ec2.describe_security_groups(GroupIds=theirs)["SecurityGroups"]

    with pytest.raises(ClientError, match=r"InvalidGroup\.Duplicate"):
        connect_endpoint.create(account.ec2, SHOP, account.lab.vpc, account.lab.subnet)

    assert account.ec2.describe_security_groups(GroupIds=theirs)["SecurityGroups"] == before


def test_the_check_of_ownership_can_read_a_proxy_command() -> None:
    """The example's names an instance, and localhost has none. An undefined value would mean no tunnel."""
    (task,) = yaml.safe_load((ROOT / "roles/ownership/tasks/list.yml").read_text())

    assert task["vars"]["primacy_instance"]["id"]


def test_an_issuers_zone_of_another_account_is_skipped(account: Account) -> None:
    route53, vpc = account.lab.client("route53"), Vpc(account.ec2, account.lab.vpc)
    here = {"VPC": {"VPCId": vpc.id, "VPCRegion": REGION}, "HostedZoneConfig": {"PrivateZone": True}}
    route53.create_hosted_zone(Name=ISSUER, CallerReference="theirs", **here)
    refuse(route53, "GetHostedZone", "AccessDenied", when=bool)

    assert issuer_zones.apply(route53, vpc, SHOP, [f"https://{ISSUER}"], dry=False) == []
    assert list(issuer_zones.remove(route53, vpc)) == []


def deny_implicitly(iam: Any, when: Callable[[Parameters], bool]) -> None:
    """Turn the simulator's answers for the matching resources into implicit denials."""

    def answer(parsed: Parameters, **_: object) -> None:
        for result in filter(when, parsed["EvaluationResults"]):
            result["EvalDecision"] = "implicitDeny"

    iam.meta.events.register("after-call.iam.SimulatePrincipalPolicy", answer)


def test_an_administrator_is_not_refused_for_a_resource_type_that_the_simulator_lacks(
    account: Account,
) -> None:
    deny_implicitly(account.iam, lambda result: "elastic-ip" in result["EvalResourceName"])

    found = caller.Simulation(account.iam, CALLER, SHOP, WISH).run(["ec2:AllocateAddress", "ec2:CreateVpc"])

    assert found == {"ec2:AllocateAddress": None, "ec2:CreateVpc": True}


def test_actions_that_iam_does_not_simulate_together_are_still_checked(account: Account) -> None:
    def is_mixed(params: Parameters) -> bool:
        return "ResourceArns" in params and len(params["ActionNames"]) > 1

    deny_implicitly(account.iam, lambda result: result["EvalResourceName"] == "*")
    refuse(account.iam, "SimulatePrincipalPolicy", "InvalidInput", when=is_mixed)

    found = caller.Simulation(account.iam, CALLER, SHOP, WISH).run(["iam:PassRole", "iam:TagRole"])

    assert found == {"iam:PassRole": True, "iam:TagRole": True}
