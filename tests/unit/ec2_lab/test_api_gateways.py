"""NAT gateways and interface endpoints follow EC2's documented lifecycle."""

from __future__ import annotations

import ipaddress
import math
from typing import Any

import pytest
from botocore.exceptions import ClientError
from tests.unit.ec2_lab.api_lab import Lab

from ec2_lab.api import moto_gateways
from ec2_lab.model import API_ADDRESS

EVERYWHERE = "0.0.0.0/0"
EC2 = "com.amazonaws.eu-central-1.ec2"


@pytest.fixture(autouse=True)
def held(monkeypatch: pytest.MonkeyPatch) -> None:
    """A gateway is `pending` or `deleting` until the test asks for `settled`, however slow the machine is."""
    monkeypatch.setattr(moto_gateways, "CHANGING_S", math.inf)


def settled(lab: Lab, gateway_id: str) -> str:
    moto_gateways.CHANGING_S = 0.0
    return state(lab, gateway_id)


def gateway(lab: Lab) -> dict[str, Any]:
    ec2 = lab.client("ec2")
    allocation = ec2.allocate_address(Domain="vpc")["AllocationId"]
    tags = [{"ResourceType": "natgateway", "Tags": [{"Key": "team", "Value": "a"}]}]
    made: dict[str, Any] = ec2.create_nat_gateway(
        SubnetId=lab.subnet, AllocationId=allocation, TagSpecifications=tags
    )["NatGateway"]
    assert made["State"] == "pending"
    return made


def state(lab: Lab, gateway_id: str) -> str:
    (found,) = lab.client("ec2").describe_nat_gateways(NatGatewayIds=[gateway_id])["NatGateways"]
    return str(found["State"])


def refused(call: Any, **wish: object) -> str:
    with pytest.raises(ClientError) as error:
        call(**wish)
    return str(error.value.response["Error"]["Code"])


def test_a_nat_gateway_holds_address_subnet_and_internet_gateway_until_it_is_gone(lab: Lab) -> None:
    ec2 = lab.client("ec2")
    way_out = ec2.create_internet_gateway()["InternetGateway"]["InternetGatewayId"]
    ec2.attach_internet_gateway(InternetGatewayId=way_out, VpcId=lab.vpc)
    made = gateway(lab)
    address = made["NatGatewayAddresses"][0]
    assert settled(lab, made["NatGatewayId"]) == "available"
    ec2.create_route(
        RouteTableId=lab.table, DestinationCidrBlock=EVERYWHERE, NatGatewayId=made["NatGatewayId"]
    )
    assert lab.kernel_routes()[EVERYWHERE] == ("nat", address["PublicIp"])
    assert not ipaddress.IPv4Address(address["PublicIp"]).is_loopback, "the kernel would not route it"

    by_tag = {"Filter": [{"Name": "tag:team", "Values": ["b"]}]}
    assert ec2.describe_nat_gateways(**by_tag)["NatGateways"] == []
    moto_gateways.CHANGING_S = math.inf
    ec2.delete_nat_gateway(NatGatewayId=made["NatGatewayId"])

    assert state(lab, made["NatGatewayId"]) == "deleting"
    assert lab.kernel_routes()[EVERYWHERE][0] == "blackhole"
    assert refused(ec2.release_address, AllocationId=address["AllocationId"]) == "InvalidIPAddress.InUse"
    assert refused(ec2.detach_internet_gateway, InternetGatewayId=way_out, VpcId=lab.vpc) == (
        "DependencyViolation"
    )
    assert refused(ec2.delete_subnet, SubnetId=lab.subnet) == "DependencyViolation"
    assert settled(lab, made["NatGatewayId"]) == "deleted"
    ec2.release_address(AllocationId=address["AllocationId"])
    ec2.detach_internet_gateway(InternetGatewayId=way_out, VpcId=lab.vpc)


def test_a_nat_gateway_without_an_internet_gateway_fails_after_it_was_made(lab: Lab) -> None:
    made = gateway(lab)["NatGatewayId"]

    assert settled(lab, made) == "failed"

    (found,) = lab.client("ec2").describe_nat_gateways(NatGatewayIds=[made])["NatGateways"]
    assert found["FailureCode"] == "Gateway.NotAttached"


def test_an_interface_endpoint_leads_the_api_s_address_into_the_vpc_while_it_is_there(lab: Lab) -> None:
    ec2 = lab.client("ec2")
    group = ec2.create_security_group(GroupName="api", Description="api", VpcId=lab.vpc)["GroupId"]
    wish = {
        "VpcId": lab.vpc,
        "VpcEndpointType": "Interface",
        "ServiceName": EC2,
        "SubnetIds": [lab.subnet],
        "SecurityGroupIds": [group],
    }
    assert refused(ec2.create_vpc_endpoint, **wish) == "InvalidParameter"
    ec2.modify_vpc_attribute(VpcId=lab.vpc, EnableDnsHostnames={"Value": True})

    made = ec2.create_vpc_endpoint(**wish)["VpcEndpoint"]

    assert lab.kernel_routes()[f"{API_ADDRESS}/32"] == ("service", "api")
    (interface,) = ec2.describe_network_interfaces(NetworkInterfaceIds=made["NetworkInterfaceIds"])[
        "NetworkInterfaces"
    ]
    assert interface["PrivateIpAddress"].startswith("10.0.11.")
    ec2.delete_vpc_endpoints(VpcEndpointIds=[made["VpcEndpointId"]])
    assert f"{API_ADDRESS}/32" not in lab.kernel_routes()
    ec2.delete_subnet(SubnetId=lab.subnet)


def test_the_tags_of_a_nat_gateway_are_found_by_its_resource_type(lab: Lab) -> None:
    gateway(lab)

    found = lab.client("ec2").describe_tags(Filters=[{"Name": "resource-type", "Values": ["natgateway"]}])

    assert [tag["Key"] for tag in found["Tags"]] == ["team"]
