"""The deletion of IAM roles and of the issuers' hosted zones spares what others have made or use."""

from __future__ import annotations

import json

import pytest
from tests.contract.provisioning.governed import TRUST, Account, account

from primacy.controller import aws, delete_iam_roles
from primacy.controller.network import issuer_zones
from primacy.controller.network.vpc import Vpc

__all__ = ["account"]
pytestmark = pytest.mark.guard

REGION = "eu-central-1"


def test_a_role_goes_without_its_neighbour_and_the_users_policy(account: Account, monkeypatch):
    iam = account.iam
    monkeypatch.setattr(aws, "client", lambda *_: iam)
    theirs = account.policy("audit")
    account.roles("shop-db")
    iam.attach_role_policy(RoleName="shop-db", PolicyArn=theirs)
    iam.create_role(RoleName="shop-db-eu", AssumeRolePolicyDocument=json.dumps(TRUST))

    def roles_after(dry):
        delete_iam_roles.main(REGION, ["shop-db", "shop-mon"], dry)
        return {role["RoleName"] for role in iam.list_roles()["Roles"]}

    assert roles_after(dry=True) == {"shop-db", "shop-db-eu"}
    assert roles_after(dry=False) == {"shop-db-eu"}
    assert iam.get_policy(PolicyArn=theirs)


def test_only_an_issuers_zone_that_primacy_made_and_nobody_else_uses_is_deleted(account: Account):
    route53 = account.lab.client("route53")
    other_vpc = account.ec2.create_vpc(CidrBlock="10.1.0.0/16")["Vpc"]["VpcId"]

    def zone(name, reference=issuer_zones.REFERENCE, vpc=account.lab.vpc, records=("",)):
        zone_id = route53.create_hosted_zone(
            Name=name,
            VPC=aws.zone_vpc(REGION, vpc),
            CallerReference=reference + name,
            HostedZoneConfig={"PrivateZone": True},
        )["HostedZone"]["Id"]
        for prefix in records:
            record = {
                "Name": prefix + name,
                "Type": "A",
                "TTL": 1,
                "ResourceRecords": [{"Value": "10.0.0.1"}],
            }
            batch = {"Changes": [{"Action": "CREATE", "ResourceRecordSet": record}]}
            route53.change_resource_record_sets(HostedZoneId=zone_id, ChangeBatch=batch)
        return zone_id

    shared = zone("shared.tokens.sts.global.api.aws.")
    route53.associate_vpc_with_hosted_zone(HostedZoneId=shared, VPC=aws.zone_vpc(REGION, other_vpc))
    kept = {
        shared,
        zone("theirs.tokens.sts.global.api.aws.", reference="terraform-"),
        zone("extended.tokens.sts.global.api.aws.", records=("", "www.")),
        zone("elsewhere.tokens.sts.global.api.aws.", vpc=other_vpc),
        zone("db.shop.internal."),
    }
    zone("ours.tokens.sts.global.api.aws.")

    list(issuer_zones.remove(route53, Vpc(account.ec2, account.lab.vpc)))

    assert {one["Id"] for one in route53.list_hosted_zones()["HostedZones"]} == kept
    assert all(
        len(route53.list_resource_record_sets(HostedZoneId=one)["ResourceRecordSets"]) > 2 for one in kept
    )
