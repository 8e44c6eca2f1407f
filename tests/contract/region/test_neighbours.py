"""Zone, peering and witness beside other pairs, copies and things of the user's, on the lab's API."""

# ruff: noqa: F811  # the fixtures are imported
from __future__ import annotations

import functools
import json
import shutil
import uuid

import pytest

from primacy.controller import aws, partner
from primacy.controller.ownership import services
from primacy.controller.ownership.guard import Taken, is_foreign
from primacy.controller.partner import network, witness
from primacy_base.common.ownership import Owner, tag_list, tags_from
from tests.unit.partner.clusters import WITNESS, Cluster
from tests.unit.partner.conftest import lab, new, shop, standby  # noqa: F401  # fixtures

NAME = "shop.db.internal"


@pytest.fixture(autouse=True)
def _few_clients(monkeypatch):
    """Building a client costs more than a call."""
    monkeypatch.setattr(aws.boto3, "client", functools.cache(aws.boto3.client))


def beside(lab, first, name):
    """Return another cluster with a node in the VPC of `first`, and a route table of its own."""
    made = Cluster(lab, first.root.parent, name, first.region, first.number)
    made.vpc, made.subnet = first.vpc, first.subnet
    made.table = first.ec2.create_route_table(VpcId=first.vpc)["RouteTable"]["RouteTableId"]
    made.launch("db1")
    return made


def second_pair(lab, shop, standby):
    pair = beside(lab, shop, "crm"), beside(lab, standby, "crm-dr")
    for one, other in (pair, pair[::-1]):
        one.names(other)
        own, theirs = (cluster.own | {"vpc_id": cluster.vpc} for cluster in (one, other))
        one.write("pair.json", json.dumps({"own": own, "partner": theirs}))
    return pair


def zones(lab):
    return [zone["Name"] for zone in lab.client("route53").list_hosted_zones()["HostedZones"]]


def make_zone(lab, cluster, reference, *, is_recorded):
    vpc = {"VPCRegion": cluster.region, "VPCId": cluster.vpc}
    made = lab.client("route53").create_hosted_zone(
        Name=NAME, VPC=vpc, CallerReference=reference, HostedZoneConfig={"PrivateZone": True}
    )
    zone = made["HostedZone"]["Id"].rpartition("/")[2]
    if is_recorded:
        cluster.write("writer-dns.json", json.dumps({"name": NAME, "zone_id": zone, "vpc": vpc}))


def is_active(cluster):
    found = cluster.ec2.describe_vpc_peering_connections()["VpcPeeringConnections"]
    return "active" in [one["Status"]["Code"] for one in found]


@pytest.mark.guard
def test_a_copy_is_refused_the_name_and_never_deletes_its_zone(lab, shop):
    staging = beside(lab, shop, "staging")
    shop.step("name", name=NAME)
    owner, request = Owner("staging", shop.region), {"writer_name": NAME, "vpc_id": shop.vpc}
    (zone,) = services.resources(lab.client, owner, request | {"secrets_dir": str(staging.root)})
    assert is_foreign(zone, owner)
    assert "ResourceTaken" in staging.refusal("name", name=NAME)

    staging.root.mkdir()
    shutil.copy(shop.root / "writer-dns.json", staging.root)
    assert "ResourceTaken" in staging.refusal("name", name=NAME)
    staging.step("name", name="staging.db.internal")
    assert len(zones(lab)) == 2
    staging.step("name")

    assert zones(lab) == [f"{NAME}."]
    shop.step("name")
    assert zones(lab) == []


def test_a_zone_gets_more_tags_than_route_53_takes_in_one_call(lab, shop, monkeypatch):
    custom = {f"key{number}": "value" for number in range(12)}
    monkeypatch.setenv("PRIMACY_TAGS", json.dumps(custom))

    shop.step("name", name=NAME)

    zone = json.loads((shop.root / "writer-dns.json").read_text())["zone_id"]
    found = lab.client("route53").list_tags_for_resource(ResourceType="hostedzone", ResourceId=zone)
    assert tags_from(found["ResourceTagSet"]["Tags"]) == Owner("shop", shop.region, custom).shared_tags()


def test_a_released_zone_is_tagged_and_outlives_a_released_copy(lab, shop):
    make_zone(lab, shop, f"primacy-{uuid.uuid4()}", is_recorded=True)
    staging = beside(lab, shop, "staging")
    assert "ResourceTaken" in staging.refusal("name", name=NAME)
    staging.write("writer-dns.json", shop.files()["writer-dns.json"])

    assert "warning" in staging.step("name")

    assert [shop.step("name", name=NAME)["changed"] for _ in range(2)] == [True, False]
    staging.write("writer-dns.json", shop.files()["writer-dns.json"])
    assert "used by 'shop'" in staging.refusal("name", name=NAME)


@pytest.mark.guard
def test_a_zone_of_the_users_is_refused_and_one_that_a_crash_left_untagged_is_ours(lab, shop, standby):
    make_zone(lab, standby, "terraform", is_recorded=False)
    assert "ResourceTaken" in standby.refusal("name", name=NAME)

    make_zone(lab, shop, "primacy-shop.eu-central-1.0", is_recorded=False)
    shop.step("name", name=NAME)
    shop.step("name")

    assert len(zones(lab)) == 1


@pytest.mark.guard
def test_the_last_pair_deletes_the_peering_and_the_shared_route(lab, shop, standby):
    crm, crm_dr = second_pair(lab, shop, standby)
    for cluster in (standby, shop, crm_dr):
        cluster.step("connect")
    crm.step("connect", tables=[crm.table, shop.table])

    for cluster in (crm, crm_dr):
        cluster.step("teardown")
    assert (is_active(shop), shop.route_to(standby)["State"], crm.route_to(crm_dr)) == (True, "active", {})
    assert (standby.route_to(shop)["State"], crm_dr.route_to(crm)) == ("active", {})

    for cluster in (shop, standby):
        cluster.step("teardown")
    assert (is_active(shop), shop.route_to(standby), standby.route_to(shop)) == (False, {}, {})


@pytest.mark.guard
@pytest.mark.parametrize("dependent", ["released pair", "route of the user's", "nothing"])
def test_a_released_peering_goes_only_if_nothing_else_depends_on_it(shop, standby, dependent):
    ec2, cidr = shop.ec2, standby.own["network"]
    tags = [{"ResourceType": "vpc-peering-connection", "Tags": tag_list({"primacy:pair": "shop+shop-dr"})}]
    made = ec2.create_vpc_peering_connection(
        VpcId=shop.vpc, PeerVpcId=standby.vpc, PeerRegion=standby.region, TagSpecifications=tags
    )
    named = {"VpcPeeringConnectionId": made["VpcPeeringConnection"]["VpcPeeringConnectionId"]}
    standby.ec2.accept_vpc_peering_connection(**named)
    ec2.create_route(RouteTableId=shop.table, DestinationCidrBlock=cidr, **named)
    if dependent == "released pair":
        group = ec2.create_security_group(GroupName="crm-db", Description="nodes", VpcId=shop.vpc)["GroupId"]
        ec2.create_tags(Resources=[group], Tags=tag_list({"primacy:cluster": "crm"}))
        ec2.authorize_security_group_ingress(
            GroupId=group, IpProtocol="tcp", FromPort=5433, ToPort=5433, CidrIp=cidr
        )
    elif dependent != "nothing":
        table = ec2.create_route_table(VpcId=shop.vpc)["RouteTable"]["RouteTableId"]
        ec2.create_route(RouteTableId=table, DestinationCidrBlock=cidr, **named)

    shop.step("teardown", named=[shop.table])

    assert is_active(shop) == (dependent != "nothing")
    assert bool(shop.route_to(standby)) == (dependent == "released pair")


def test_a_covering_route_is_refused_until_the_inventory_chooses(shop, standby):
    gateway = shop.ec2.create_transit_gateway()["TransitGateway"]["TransitGatewayId"]
    shop.ec2.create_route(
        RouteTableId=shop.table, DestinationCidrBlock="10.0.0.0/8", TransitGatewayId=gateway
    )
    shop.ec2.associate_route_table(RouteTableId=shop.table, SubnetId=shop.subnet)

    assert gateway in shop.refusal("check", named=[shop.subnet])
    assert gateway in shop.refusal("connect")
    shop.step("connect", partner=shop.named | {"via": "gateway"})
    assert (is_active(shop), shop.route_to(standby)) == (False, {})
    shop.step("connect", partner=shop.named | {"via": "peering"})
    assert shop.route_to(standby)["State"] == "active"
    assert shop.step("connect") == {"changed": False}


@pytest.mark.parametrize(
    ("destination", "target", "is_refused"),
    [
        ("0.0.0.0/0", {"TransitGatewayId": "tgw-1"}, True),
        ("10.0.0.0/8", {"GatewayId": "vgw-1"}, True),
        ("10.0.0.0/8", {"NetworkInterfaceId": "eni-1"}, True),
        ("0.0.0.0/0", {"NetworkInterfaceId": "eni-1"}, False),
        ("0.0.0.0/0", {"NatGatewayId": "nat-1"}, False),
        ("0.0.0.0/0", {"GatewayId": "igw-1"}, False),
        ("172.16.0.0/12", {"TransitGatewayId": "tgw-1"}, False),
    ],
)
def test_egress_is_no_route_to_the_partner(destination, target, is_refused):
    table = {
        "RouteTableId": "rtb-1",
        "Routes": [{"DestinationCidrBlock": destination, "State": "active"} | target],
    }

    if is_refused:
        with pytest.raises(partner.Refused):
            network.unrouted([table], "10.2.0.0/16", "")
    else:
        assert network.unrouted([table], "10.2.0.0/16", "") == [table]


@pytest.mark.guard
def test_a_pair_of_the_same_names_in_other_regions_never_shares_the_witness(lab, tmp_path, shop, standby):
    dynamodb, ours = (
        lab.client("dynamodb", region=WITNESS),
        (Owner("shop", shop.region), Owner("shop-dr", standby.region)),
    )
    theirs = Owner("shop", "eu-west-3"), Owner("shop-dr", "eu-south-1")
    witness.use(dynamodb, *ours)
    with pytest.raises(Taken):
        witness.use(dynamodb, *theirs)
    assert witness.leave(dynamodb, *theirs) == []

    arn = dynamodb.describe_table(TableName=witness.table_name("shop", "shop-dr"))["Table"]["TableArn"]
    dynamodb.tag_resource(
        ResourceArn=arn, Tags=tag_list({"primacy:used-by:shop": "true"})
    )  # as a release did
    namesake = Cluster(lab, tmp_path / "other", "shop", "eu-west-3", 3)
    namesake.names(Cluster(lab, tmp_path / "other", "shop-dr", "eu-south-1", 4))
    assert "ResourceTaken" in namesake.refusal("check")

    shop.step("connect")
    assert tags_from(dynamodb.list_tags_of_resource(ResourceArn=arn)["Tags"]) == ours[0].user_tag()
