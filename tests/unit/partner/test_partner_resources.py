"""The peering, the witness and the hosted zone: either cluster creates them, and each removes its part."""

from __future__ import annotations

import json

import pytest
from tests.unit.partner.clusters import WITNESS

pytestmark = pytest.mark.slow

NAME = "shop.db.internal"


@pytest.fixture
def connected(shop, standby):
    assert standby.step("connect")["changed"]
    assert shop.step("connect")["changed"]
    return shop, standby


def peering_states(cluster):
    return [
        one["Status"]["Code"]
        for one in cluster.ec2.describe_vpc_peering_connections()["VpcPeeringConnections"]
    ]


def test_both_clusters_route_through_one_peering_and_share_one_witness(lab, connected):
    shop, standby = connected

    assert peering_states(shop) == ["active"]
    assert (
        shop.route_to(standby)["VpcPeeringConnectionId"] == standby.route_to(shop)["VpcPeeringConnectionId"]
    )
    assert lab.client("dynamodb", region=WITNESS).list_tables()["TableNames"] == [
        "primacy-witness-shop.shop-dr"
    ]
    assert [cluster.step("connect") for cluster in connected] == [{"changed": False}] * 2


@pytest.mark.parametrize("step", ["connect", "name"])
def test_check_mode_says_whether_a_step_is_due_and_does_not_take_it(shop, standby, step):
    files = shop.files()

    assert shop.step(step, name=NAME, dry=True)["changed"]
    assert (peering_states(shop), shop.files()) == ([], files)
    assert shop.step(step, name=NAME)["changed"]
    standby.step(step, name=NAME)
    assert not shop.step(step, name=NAME, dry=True)["changed"]


def test_a_request_that_an_interrupted_run_left_is_accepted_by_the_other_cluster(shop, standby):
    standby.ec2.create_vpc_peering_connection(VpcId=standby.vpc, PeerVpcId=shop.vpc, PeerRegion=shop.region)
    shop.step("connect")
    assert (peering_states(shop), shop.route_to(standby)["State"]) == (["active"], "active")


def test_a_deleted_peering_is_replaced(connected):
    shop, standby = connected
    old = shop.route_to(standby)["VpcPeeringConnectionId"]
    shop.ec2.delete_vpc_peering_connection(VpcPeeringConnectionId=old)

    assert shop.step("connect")["changed"]
    assert shop.route_to(standby)["VpcPeeringConnectionId"] != old


@pytest.mark.guard
@pytest.mark.parametrize("order", [1, -1])
def test_the_witness_stays_until_the_second_cluster_has_left(lab, connected, order):
    first, second = connected[::order]
    dynamodb = lab.client("dynamodb", region=WITNESS)

    first.step("teardown")
    assert (len(dynamodb.list_tables()["TableNames"]), first.route_to(second)) == (1, {})
    assert "active" not in peering_states(first)

    second.step("teardown")
    assert (dynamodb.list_tables()["TableNames"], second.route_to(first)) == ([], {})


@pytest.mark.guard
def test_a_peering_of_the_users_is_used_and_kept(shop, standby):
    made = shop.ec2.create_vpc_peering_connection(
        VpcId=shop.vpc, PeerVpcId=standby.vpc, PeerRegion=standby.region
    )
    name = made["VpcPeeringConnection"]["VpcPeeringConnectionId"]
    standby.ec2.accept_vpc_peering_connection(VpcPeeringConnectionId=name)

    shop.step("connect")
    shop.step("teardown")

    assert (peering_states(shop), shop.route_to(standby)["VpcPeeringConnectionId"]) == (["active"], name)


@pytest.mark.parametrize(("client_cidrs", "left"), [([], []), (["10.2.0.0/16"], [5432])])
def test_the_partners_ingress_rules_are_revoked_unless_its_network_is_a_client_network(
    connected, client_cidrs, left
):
    shop, _ = connected
    group = shop.ec2.create_security_group(GroupName="shop-db", Description="nodes", VpcId=shop.vpc)[
        "GroupId"
    ]
    shop.ec2.create_tags(Resources=[group], Tags=[{"Key": "primacy:cluster", "Value": "shop"}])
    for port in (5432, 5433, 8009):
        ranges = [{"CidrIp": "10.1.0.0/16"}, {"CidrIp": "10.2.0.0/16"}]
        rule = {"IpProtocol": "tcp", "FromPort": port, "ToPort": port, "IpRanges": ranges}
        shop.ec2.authorize_security_group_ingress(GroupId=group, IpPermissions=[rule])

    shop.step("teardown", client_cidrs=client_cidrs)

    rules = shop.ec2.describe_security_groups(GroupIds=[group])["SecurityGroups"][0]["IpPermissions"]
    found = sorted((one["CidrIp"], rule["FromPort"]) for rule in rules for one in rule["IpRanges"])
    assert found == [("10.1.0.0/16", p) for p in (5432, 5433, 8009)] + [("10.2.0.0/16", p) for p in left]


@pytest.mark.guard
def test_both_clusters_share_one_hosted_zone_that_is_deleted_with_the_last(lab, shop, standby):
    route53 = lab.client("route53")
    assert [cluster.step("name", name=NAME)["changed"] for cluster in (shop, standby, shop)] == [
        True,
        True,
        False,
    ]
    (zone,) = {json.loads(cluster.files()["writer-dns.json"])["zone_id"] for cluster in (shop, standby)}
    record = {"Name": NAME, "Type": "A", "TTL": 5, "ResourceRecords": [{"Value": "10.1.11.4"}]}
    route53.change_resource_record_sets(
        HostedZoneId=zone, ChangeBatch={"Changes": [{"Action": "UPSERT", "ResourceRecordSet": record}]}
    )
    shop.state = "detached"
    assert f"shop-dr also uses the name {NAME}" in shop.refusal("leave", name=NAME)

    standby.step("name")
    assert [vpc["VPCId"] for vpc in route53.get_hosted_zone(Id=zone)["VPCs"]] == [shop.vpc]
    assert shop.step("leave", name=NAME)["changed"]

    shop.step("name")
    assert route53.list_hosted_zones()["HostedZones"] == []
