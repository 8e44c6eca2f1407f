"""A teardown deletes only the cluster's own network, and keeps what others need until the last has left."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest
from moto.core.utils import utcnow

from primacy.controller.network import removal
from primacy.controller.network.vpc import (
    ADDRESS,
    CONNECT,
    ENDPOINT,
    EVERYWHERE,
    GATEWAY,
    GROUP,
    NAT,
    SUBNET,
    TABLE,
    VPC,
    Vpc,
)
from tests.contract.provisioning.neighbours import ZONE, Cluster, contents, their_vpc
from tests.contract.provisioning.network_lab import ec2, lab
from tests.unit.ec2_lab.api_lab import VIP, Lab

__all__ = ["ec2", "lab"]


def paths(cluster: Cluster) -> tuple[object, ...]:
    """Return the routes of the cluster's nodes, and the gateways and endpoints of its VPC."""
    vpc = Vpc(cluster.ec2, cluster.vpc)
    return vpc.table_of(cluster.private)["Routes"], vpc.all(ENDPOINT, NAT, ADDRESS, GATEWAY, CONNECT)


def instance(shop: Cluster) -> str:
    name, _ = shop.lab.run("theirs", SubnetId=shop.private)
    shop.lab.until_state(name, "running")
    return name


def subnet(shop: Cluster) -> str:
    made = shop.ec2.create_subnet(VpcId=shop.vpc, CidrBlock="10.7.50.0/24", AvailabilityZone=ZONE)
    return str(made["Subnet"]["SubnetId"])


def endpoint(shop: Cluster) -> str:
    service = {"ServiceName": "com.amazonaws.eu-central-1.ecr.api", "VpcEndpointType": "Interface"}
    made = shop.ec2.create_vpc_endpoint(VpcId=shop.vpc, SubnetIds=[shop.private], **service)
    return str(made["VpcEndpoint"]["VpcEndpointId"])


def peering(shop: Cluster) -> str:
    made = shop.ec2.create_vpc_peering_connection(VpcId=shop.lab.vpc, PeerVpcId=shop.vpc)
    return str(made["VpcPeeringConnection"]["VpcPeeringConnectionId"])


def table(shop: Cluster) -> str:
    name = str(shop.ec2.create_route_table(VpcId=shop.vpc)["RouteTable"]["RouteTableId"])
    shop.ec2.create_route(RouteTableId=name, DestinationCidrBlock=EVERYWHERE, **shop.egress)
    return name


def group(shop: Cluster) -> str:
    name = str(shop.ec2.create_security_group(GroupName="web", Description="web", VpcId=shop.vpc)["GroupId"])
    rule = {"IpProtocol": "-1", "UserIdGroupPairs": [{"GroupId": shop.groups["db"]}]}
    shop.ec2.authorize_security_group_egress(GroupId=name, IpPermissions=[rule])
    return name


@pytest.mark.guard
@pytest.mark.parametrize(
    ("theirs", "kept"),
    [
        (instance, [VPC, SUBNET, TABLE, ENDPOINT, NAT, ADDRESS, GATEWAY]),
        (subnet, [VPC]),
        (endpoint, [VPC, SUBNET, TABLE]),
        (peering, [VPC]),
        (table, [VPC, SUBNET, TABLE, NAT, ADDRESS, GATEWAY]),
        (group, [VPC, GROUP]),
    ],
)
def test_resources_that_a_foreign_one_in_the_clusters_vpc_needs_are_kept_and_named(
    lab: Lab, ec2: Any, theirs: Callable[[Cluster], str], kept: list[str]
) -> None:
    shop = Cluster(lab, ec2, "shop").build()
    name = theirs(shop)
    was = contents(ec2, shop.vpc)[name]

    assert shop.tear_down() == sorted(kept)

    assert contents(ec2, shop.vpc)[name] == was
    assert all(any(name in why for why in one["needed_by"]) for one in shop.outcome["kept"])
    left = {part.id for part in Vpc(ec2, shop.vpc).all() if part.creator}
    assert left == {one["id"] for one in shop.outcome["kept"]}
    assert not shop.step("remove")["changed"]


@pytest.mark.guard
@pytest.mark.parametrize("way_out", ["nat-gateway", "endpoints"])
@pytest.mark.parametrize("released", ["", "shop", "crm"])
def test_a_neighbour_keeps_its_paths_and_removes_them_as_the_last_user(
    lab: Lab, ec2: Any, way_out: str, released: str
) -> None:
    named = their_vpc(ec2)
    empty = contents(ec2, named["vpc"])
    shop = Cluster(lab, ec2, "shop", way_out, is_released=released == "shop", **named).build(connect=True)
    crm = Cluster(lab, ec2, "crm", way_out, is_released=released == "crm", **named).build(connect=True)
    was = paths(crm)

    assert {ENDPOINT, CONNECT} <= set(shop.tear_down())
    assert paths(crm) == was

    assert crm.tear_down() == []
    assert contents(ec2, crm.vpc) == empty


@pytest.mark.guard
@pytest.mark.parametrize("way_out", ["nat-gateway", "endpoints"])
def test_teardown_of_a_second_cluster_leaves_the_first_unchanged(lab: Lab, ec2: Any, way_out: str) -> None:
    shop = Cluster(lab, ec2, "shop", way_out).build(connect=True)
    was = contents(ec2, shop.vpc)

    crm = Cluster(lab, ec2, "crm", way_out, shop.vpc, shop.private, custom_tags={"team": "sales"})
    crm.build(connect=True)
    assert all(crm.owner.uses(part.tags) for part in Vpc(ec2, shop.vpc).all(ENDPOINT, NAT, CONNECT))

    assert crm.tear_down() == []
    assert contents(ec2, shop.vpc) == was


@pytest.mark.guard
@pytest.mark.parametrize("way_out", ["nat-gateway", "endpoints"])
def test_a_vpc_that_a_neighbour_names_is_deleted_by_its_creators_next_teardown(
    lab: Lab, ec2: Any, way_out: str
) -> None:
    shop = Cluster(lab, ec2, "shop", way_out).build()
    crm = Cluster(lab, ec2, "crm", way_out, shop.vpc, shop.private).build()
    was = paths(crm)

    assert VPC in shop.tear_down()
    assert paths(crm) == was
    assert crm.tear_down() == []
    assert (paths(crm)[1], crm.outcome["left_by"]) == ([], ["shop"])

    assert shop.tear_down() == []
    assert [vpc["VpcId"] for vpc in ec2.describe_vpcs()["Vpcs"]] == [lab.vpc]


def test_the_last_user_finishes_after_a_crash_that_followed_the_nat_gateways_deletion(
    lab: Lab, ec2: Any
) -> None:
    named = their_vpc(ec2)
    empty = contents(ec2, named["vpc"])
    shop, crm = (Cluster(lab, ec2, name, **named).build() for name in ("shop", "crm"))
    shop.tear_down()

    def crash(**_: object) -> None:
        raise InterruptedError

    ec2.meta.events.register("before-call.ec2.ReleaseAddress", crash)
    with pytest.raises(InterruptedError):
        crm.tear_down()
    ec2.meta.events.unregister("before-call.ec2.ReleaseAddress", crash)

    assert crm.tear_down() == []
    assert contents(ec2, crm.vpc) == empty


@pytest.mark.guard
def test_a_rebuilt_cluster_keeps_the_resources_that_it_had_left_to_a_neighbour(lab: Lab, ec2: Any) -> None:
    named = their_vpc(ec2)
    shop, crm = (Cluster(lab, ec2, name, **named).build() for name in ("shop", "crm"))
    shop.tear_down()
    was = paths(shop.build())

    crm.tear_down()

    assert paths(shop) == was


@pytest.mark.guard
def test_endpoints_are_kept_for_a_host_launched_later_in_a_named_subnet(lab: Lab, ec2: Any) -> None:
    named = their_vpc(ec2)
    shop = Cluster(lab, ec2, "shop", "endpoints", **named).build()
    instance(shop)

    assert shop.tear_down() == sorted([ENDPOINT, GROUP])


@pytest.mark.parametrize("way_out", ["nat-instances", "nat-gateway", "endpoints"])
def test_no_resource_is_kept_for_a_host_that_predates_the_cluster(lab: Lab, ec2: Any, way_out: str) -> None:
    named = their_vpc(ec2)
    shop = Cluster(lab, ec2, "shop", way_out, **named)
    lab.api.engine.backend.get_instance(instance(shop)).launch_time = utcnow() - timedelta(days=1)
    was = contents(ec2, shop.vpc)
    shop.build()

    assert shop.step("cut-off")["cut_off"] == []
    assert shop.tear_down() == []
    assert contents(ec2, shop.vpc) == was


@pytest.mark.guard
@pytest.mark.parametrize(
    "theirs",
    [instance, table, lambda s: Cluster(s.lab, s.ec2, "crm", vpc=s.vpc, private=s.private).build().node],
)
def test_foreign_hosts_behind_the_nat_instances_are_named(
    lab: Lab, ec2: Any, theirs: Callable[[Cluster], str]
) -> None:
    shop = Cluster(lab, ec2, "shop", "nat-instances").build()
    assert shop.step("cut-off")["cut_off"] == []

    name = theirs(shop)

    assert [name in one for one in shop.step("cut-off")["cut_off"]] == [True]


@pytest.mark.guard
def test_the_route_of_a_stopped_neighbour_with_the_same_virtual_ip_stays(lab: Lab, ec2: Any) -> None:
    shop = Cluster(lab, ec2, "shop", "endpoints", **their_vpc(ec2)).build()
    crm = Cluster(lab, ec2, "crm", "endpoints", shop.vpc)
    crm.private = crm.subnet("10.7.12.0/24")[0]
    crm.is_released = True
    for cluster in (shop, crm.build()):
        ec2.create_route(
            RouteTableId=cluster.table, DestinationCidrBlock=VIP, NetworkInterfaceId=cluster.interface
        )
    ec2.stop_instances(InstanceIds=[crm.node])
    ec2.terminate_instances(InstanceIds=[shop.node])
    lab.until_state(crm.node, "stopped")
    lab.until_state(shop.node, "terminated")

    assert shop.step("routes", virtual_ips=[VIP.removesuffix("/32")])["deleted"] == [(shop.table, VIP)]


@pytest.mark.guard
def test_a_dependency_that_only_ec2_reports_keeps_the_vpc(
    lab: Lab, ec2: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(removal, "RELEASED_WITHIN_S", 0)
    shop = Cluster(lab, ec2, "shop").build()
    vpn = ec2.create_vpn_gateway(Type="ipsec.1")["VpnGateway"]["VpnGatewayId"]
    ec2.attach_vpn_gateway(VpnGatewayId=vpn, VpcId=shop.vpc)

    assert shop.tear_down() == [VPC]


@pytest.mark.guard
def test_check_mode_deletes_nothing(lab: Lab, ec2: Any) -> None:
    shop = Cluster(lab, ec2, "shop", "nat-instances").build()
    was = contents(ec2, shop.vpc)

    assert shop.step("routes", virtual_ips=[], dry=True)["changed"]
    assert f"VPC {shop.vpc}" in shop.step("remove", dry=True)["deleted"]
    assert contents(ec2, shop.vpc) == was


def destinations(ec2: Any, vpc_id: str, table_id: str) -> set[str]:
    (listed,) = (one for one in Vpc(ec2, vpc_id).all(TABLE) if one.id == table_id)
    return {route.get("DestinationCidrBlock") for route in listed["Routes"]}


@pytest.mark.guard
def test_a_kept_nat_gateway_keeps_only_the_routes_that_others_need(lab: Lab, ec2: Any) -> None:
    shop = Cluster(lab, ec2, "shop", **their_vpc(ec2)).build()
    theirs = table(shop)

    assert NAT in shop.tear_down()

    assert EVERYWHERE in destinations(ec2, shop.vpc, theirs)
    assert EVERYWHERE not in destinations(ec2, shop.vpc, shop.table)


@pytest.mark.guard
def test_a_kept_table_loses_only_the_routes_to_deleted_interfaces(lab: Lab, ec2: Any) -> None:
    shop = Cluster(lab, ec2, "shop").build()
    stopped = instance(shop)
    deleted = ec2.create_network_interface(SubnetId=shop.private)["NetworkInterface"]["NetworkInterfaceId"]
    ec2.create_route(RouteTableId=shop.table, DestinationCidrBlock=VIP, NetworkInterfaceId=deleted)
    ec2.create_route(RouteTableId=shop.table, DestinationCidrBlock="192.168.0.0/24", InstanceId=stopped)
    ec2.delete_network_interface(NetworkInterfaceId=deleted)
    ec2.stop_instances(InstanceIds=[stopped])
    lab.until_state(stopped, "stopped")
    before = destinations(ec2, shop.vpc, shop.table)

    shop.tear_down()

    assert before - destinations(ec2, shop.vpc, shop.table) == {VIP}


@pytest.mark.guard
def test_an_issuers_zone_lasts_as_long_as_its_endpoint(lab: Lab, ec2: Any) -> None:
    named = their_vpc(ec2)
    shop, crm = (Cluster(lab, ec2, name, "endpoints", **named).build() for name in ("shop", "crm"))
    wanted = {"services": ["sts-oidc"], "issuers": ["https://a.tokens.sts.global.api.aws"]}
    shop.step("interface-endpoints", subnets=[shop.private], group=shop.groups["api"], **wanted)
    route53 = lab.client("route53")

    shop.tear_down()
    assert len(route53.list_hosted_zones()["HostedZones"]) == 1

    crm.tear_down()
    assert route53.list_hosted_zones()["HostedZones"] == []


def test_a_dry_run_finds_an_issuers_record_that_points_elsewhere(lab: Lab, ec2: Any) -> None:
    def changed(dry: bool) -> list[str]:
        wanted = {"services": ["sts-oidc"], "issuers": ["https://a.tokens.sts.global.api.aws"], "dry": dry}
        return list(
            shop.step("interface-endpoints", subnets=[shop.private], group=shop.groups["api"], **wanted)[
                "zones"
            ]
        )

    shop = Cluster(lab, ec2, "shop", "endpoints", **their_vpc(ec2)).build()
    (name,) = changed(dry=False)
    assert changed(dry=True) == []

    route53 = lab.client("route53")
    zone = route53.list_hosted_zones()["HostedZones"][0]["Id"]
    alias = {"DNSName": "former.example.", "HostedZoneId": "Z1", "EvaluateTargetHealth": False}
    change = {"Action": "UPSERT", "ResourceRecordSet": {"Name": name, "Type": "A", "AliasTarget": alias}}
    route53.change_resource_record_sets(HostedZoneId=zone, ChangeBatch={"Changes": [change]})

    assert [changed(dry) for dry in (True, False, True)] == [[name], [name], []]
