"""Creates the VPC endpoints that the nodes lack. Others' endpoints are used, and never changed."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING

from primacy.controller import diff
from primacy.controller.aws import once_visible
from primacy.controller.network.vpc import SUBNET, Part, Vpc, tagged
from primacy_base.common.ownership import Owner

if TYPE_CHECKING:
    from mypy_boto3_ec2.type_defs import CreateVpcEndpointRequestTypeDef

GATEWAY_SERVICES = ("dynamodb", "s3")
USABLE = ("pending", "available")

Change = tuple[str, Callable[[], object]]


def usable(vpc: Vpc, endpoint_type: str, service: str) -> list[Part]:
    return [one for one in vpc.endpoints(endpoint_type, service) if one.state in USABLE]


def gateway_changes(vpc: Vpc, owner: Owner, tables: Sequence[str]) -> Iterator[Change]:
    """EC2 allows one gateway endpoint per service and route table, so ours serves only the other tables."""
    for service in GATEWAY_SERVICES:
        found = usable(vpc, "Gateway", service)
        missing = sorted(set(tables) - {table for one in found for table in one["RouteTableIds"]})
        ours = [one.id for one in found if one.is_from(owner)]
        if missing and ours:
            diff.change(f"VPC endpoint {ours[0]} for {service}", "route tables", [], missing)
            add = partial(vpc.ec2.modify_vpc_endpoint, VpcEndpointId=ours[0], AddRouteTableIds=missing)
            yield service, partial(once_visible, add)
        elif missing:
            yield (
                service,
                _creation(
                    vpc,
                    owner,
                    service,
                    {"VpcId": vpc.id, "VpcEndpointType": "Gateway", "RouteTableIds": missing},
                ),
            )


def interface_changes(
    vpc: Vpc, owner: Owner, services: Sequence[str], subnets: Sequence[str], group: str
) -> Iterator[Change]:
    """Private DNS serves the whole VPC, so one endpoint per service is enough. Ours grows into new zones."""
    placed: CreateVpcEndpointRequestTypeDef = {
        "VpcId": vpc.id,
        "VpcEndpointType": "Interface",
        "SubnetIds": subnets,
        "SecurityGroupIds": [group],
        "PrivateDnsEnabled": True,
    }
    for service in services:
        if not (found := usable(vpc, "Interface", service)):
            yield service, _creation(vpc, owner, service, placed)
        for ours in (one for one in found if one.is_from(owner) and one.state == "available"):
            if missing := _in_other_zones(vpc, subnets, ours["SubnetIds"]):
                diff.change(f"VPC endpoint {ours.id} for {service}", "subnets", [], missing)
                add = partial(vpc.ec2.modify_vpc_endpoint, VpcEndpointId=ours.id, AddSubnetIds=missing)
                yield service, partial(once_visible, add)


def _in_other_zones(vpc: Vpc, wanted: Sequence[str], present: Sequence[str]) -> list[str]:
    """Return the wanted subnets that an endpoint can add: EC2 allows it one per Availability Zone."""
    zones = {one.id: one["AvailabilityZone"] for one in vpc.all(SUBNET)}
    return [one for one in wanted if zones.get(one) not in map(zones.get, present)]


def _creation(
    vpc: Vpc, owner: Owner, service: str, placed: CreateVpcEndpointRequestTypeDef
) -> Callable[[], object]:
    diff.creation(f"VPC endpoint {owner.cluster}-{service}")
    request = placed.copy()
    request["ServiceName"] = vpc.service_name(service)
    request["TagSpecifications"] = tagged("vpc-endpoint", owner, f"{owner.cluster}-{service}")
    return lambda: once_visible(vpc.ec2.create_vpc_endpoint, **request)
