"""Instead of NAT instances: NAT gateways, or an interface endpoint. Both are made, used and removed."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from tests.unit.roles.region import Region, empty_region

from ec2_lab.model import API_ADDRESS
from primacy.controller.network.vpc import Vpc

pytestmark = [pytest.mark.playbook, pytest.mark.needs("ssh-keygen")]

ZONES = ["eu-central-1a", "eu-central-1b"]
# Nodes in the first zone alone; the second one goes out through it.
WISH: dict[str, Any] = {
    "primacy_egress": "nat-gateway",
    "primacy_azs": ZONES,
    "primacy_node_count": 1,
    "primacy_vpc_cidr": "10.7.0.0/16",
    "primacy_private_cidrs": ["10.7.11.0/24", "10.7.12.0/24"],
    "primacy_public_cidrs": ["10.7.1.0/24", "10.7.2.0/24"],
    "primacy_tags": {"team": "payments"},
    "provision_needless_groups": [],
    "provision_standing": {"instances": []},
}


def vpc(region: Region) -> str:
    ours = [{"Name": "tag:primacy:cluster", "Values": ["primacy"]}]
    (found,) = region.ec2.describe_vpcs(Filters=ours)["Vpcs"]
    return str(found["VpcId"])


def left(region: Region) -> list[object]:
    """What costs money."""
    gateways = region.ec2.describe_nat_gateways()["NatGateways"]
    endpoints = region.ec2.describe_vpc_endpoints()["VpcEndpoints"]
    return [
        *(gateway for gateway in gateways if gateway["State"] != "deleted"),
        *(endpoint for endpoint in endpoints if endpoint["State"] != "deleted"),
        *region.ec2.describe_addresses()["Addresses"],
    ]


def test_a_nat_gateway_and_an_interface_endpoint_are_routed_and_removed_completely(tmp_path: Path) -> None:
    with empty_region(tmp_path) as region:
        region.play(
            "provision",
            "before",
            "network",
            "nat_gateways",
            "interface_endpoint",
            "routes",
            "endpoints",
            **WISH,
        )

        (gateway,) = region.ec2.describe_nat_gateways()["NatGateways"]
        public = gateway["NatGatewayAddresses"][0]["PublicIp"]
        tables = [t for t in region.lab.wires.network.tables if t.vpc_id == vpc(region)]
        routes = [{r.destination: (r.kind.value, r.target) for r in table.routes} for table in tables]
        egresses = [found["0.0.0.0/0"] for found in routes if "0.0.0.0/0" in found]
        assert sorted(kind for kind, _ in egresses) == ["internet", "nat", "nat"]
        assert {target for kind, target in egresses if kind == "nat"} == {public}
        assert {found[f"{API_ADDRESS}/32"] for found in routes} == {("service", "api")}
        ours = [part for part in Vpc(region.ec2, vpc(region)).all() if part.creator]
        assert {(part.tags["team"], part.tags["primacy:region"]) for part in ours} == {
            ("payments", "eu-central-1")
        }
        assert region.asked("CreateTags") == [], "the creating calls have the tags"

        region.play("teardown", "network", teardown_vpc_id=vpc(region))

        assert left(region) == []
        assert [found["VpcId"] for found in region.ec2.describe_vpcs()["Vpcs"]] == [region.lab.vpc]
