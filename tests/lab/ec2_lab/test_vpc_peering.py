"""Packet-level tests of VPC peering: what a connection carries, and the faults between regions."""

from __future__ import annotations

import time
from collections.abc import Iterator
from dataclasses import replace

import pytest

from ec2_lab.model import (
    DYNAMODB_ADDRESS,
    WITNESS_ADDRESS,
    Direction,
    Interface,
    Network,
    Peering,
    RegionFaults,
    Route,
    RouteTable,
    SecurityGroup,
    Subnet,
    TargetKind,
)

from .vpc_world import (
    ADDRESSES,
    CIDR,
    NAT_PUBLIC,
    NETWORK,
    OUT,
    PORT,
    VIP,
    VPC,
    Spot,
    World,
    echo,
    gets_no_echo,
    open_to_all,
    rule,
    service,
    to,
    with_interface,
    with_routes,
)

pytestmark = pytest.mark.lab

DB1, DB2, FAR, FAR_CIDR = ADDRESSES["db1"], ADDRESSES["db2"], "10.1.11.10", "10.1.0.0/16"
INTERFACE = Interface(
    "eni-0000000000000f1", "i-f1", "vpc-02", "subnet-f", "02:00:00:00:00:f1", (FAR,), "", True, ("sg-far",)
)
FROM_SUBNET_A = rule(Direction.INGRESS, "tcp", PORT, cidrs=("10.0.11.0/24",))


def peered(*back: str) -> Network:
    """Return the network with a second VPC, which routes the destinations `back` to the connection."""
    routes = tuple(Route(destination, TargetKind.PEERING, "pcx-1") for destination in back)
    both = replace(
        NETWORK,
        vpc_cidrs=(*NETWORK.vpc_cidrs, ("vpc-02", (FAR_CIDR,))),
        subnets=(*NETWORK.subnets, Subnet("subnet-f", "vpc-02", "10.1.11.0/24", "rtb-f", region="eu-west-1")),
        tables=(*NETWORK.tables, RouteTable("rtb-f", "vpc-02", routes)),
        groups=(*NETWORK.groups, SecurityGroup("sg-far", "vpc-02", (FROM_SUBNET_A, OUT))),
        interfaces=(*NETWORK.interfaces, INTERFACE),
        peerings=(Peering("pcx-1", (VPC, "vpc-02")),),
    )
    there = Route(FAR_CIDR, TargetKind.PEERING, "pcx-1")
    return with_routes(with_routes(both, "rtb-a", there), "rtb-b", there)


@pytest.fixture(params=[0.0, 0.07], ids=["direct", "delayed"])
def faults(request: pytest.FixtureRequest) -> RegionFaults:
    return RegionFaults(round_trip_s=request.param)


@pytest.fixture
def far(world: World, faults: RegionFaults) -> Iterator[Spot]:
    world.apply(peered(CIDR))
    world.vpc.disturb(faults)
    spot = Spot("far", world.vpc.plug(INTERFACE, prefix_length=24, gateway="10.1.11.1"))
    spot.serve()
    yield spot
    spot.close()
    world.vpc.unplug(INTERFACE.eni_id)
    world.vpc.disturb(RegionFaults())


def test_peers_talk_if_both_have_a_route_and_the_security_group_allows(world: World, far: Spot) -> None:
    assert world["db1"].ask(FAR) == f"far {DB1}"
    assert world["db2"].gets_no_answer(FAR)
    assert far.gets_no_answer(DB1)

    world.apply(peered())
    assert world["db1"].gets_no_answer(FAR)


def test_a_connection_carries_neither_virtual_ips_nor_the_peers_gateways(world: World, far: Spot) -> None:
    network = with_routes(open_to_all(peered("0.0.0.0/0")), "rtb-a", to("db1"), service())
    world.apply(with_interface(network, "db1", source_dest_check=False))
    world["db1"].run("ip", "address", "replace", f"{VIP}/32", "dev", "lo")

    assert far.ask(DB1) == f"db1 {FAR}"
    assert world["app1"].ask(VIP).startswith("db1")
    assert far.gets_no_answer(VIP)
    assert far.hears_nothing(world["db1"], FAR, source=VIP)
    assert far.gets_no_answer(DYNAMODB_ADDRESS, 80)


def test_a_cut_stops_established_connections_only_between_the_vpcs(
    world: World, far: Spot, faults: RegionFaults
) -> None:
    with world["db1"].dial(FAR) as connection:
        connection.recv(100)
        began = time.monotonic()
        assert echo(connection) == "ping"
        assert time.monotonic() - began >= faults.round_trip_s

        world.vpc.disturb(replace(faults, peering_down=True))
        assert gets_no_echo(connection)
        assert world["db1"].ask(DB2) == f"db2 {DB1}"

    world.vpc.disturb(faults)
    assert world["db1"].ask(FAR) == f"far {DB1}"


def test_the_witness_is_reached_through_nat_and_lost_by_region(world: World) -> None:
    world.apply(with_routes(NETWORK, "rtb-a", service()))
    world.vpc.disturb(RegionFaults(without_witness=frozenset({"eu-west-1"})))
    assert world["db1"].ask(WITNESS_ADDRESS, 80) == f"internet {NAT_PUBLIC}"

    world.vpc.disturb(RegionFaults(without_witness=frozenset({"eu-central-1"})))
    assert world["db1"].gets_no_answer(WITNESS_ADDRESS, 80)
    assert world["db1"].ask(DYNAMODB_ADDRESS, 80) == f"internet {DB1}"
    world.vpc.disturb(RegionFaults())
