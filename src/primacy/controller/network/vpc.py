"""Lists what is in a VPC, and reads from the tags which cluster created a resource and which use it."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Any, Literal

from primacy.controller import aws, threads
from primacy.controller.aws import items, where
from primacy_base.common.ownership import CLUSTER, REGION, USER, Owner, Standing, Tags, tag_list, tags_from

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.literals import ResourceTypeType
    from mypy_boto3_ec2.type_defs import FilterTypeDef, TagSpecificationTypeDef

EVERYWHERE = "0.0.0.0/0"
# On a resource that its creator's teardown had to keep. The last cluster that uses it may delete it.
ABANDONED = "primacy:abandoned"

VPC = "VPC"
SUBNET = "subnet"
TABLE = "route table"
ACL = "network ACL"
GROUP = "security group"
GATEWAY = "internet gateway"
NAT = "NAT gateway"
ADDRESS = "Elastic IP address"
ENDPOINT = "VPC endpoint"
CONNECT = "Instance Connect Endpoint"
INSTANCE = "instance"
INTERFACE = "network interface"
PEERING = "peering connection"

DnsAttribute = Literal["enableDnsSupport", "enableDnsHostnames"]

# By kind: the field with its ID.
_IDS = {
    VPC: "VpcId",
    SUBNET: "SubnetId",
    TABLE: "RouteTableId",
    ACL: "NetworkAclId",
    GROUP: "GroupId",
    GATEWAY: "InternetGatewayId",
    NAT: "NatGatewayId",
    ADDRESS: "AllocationId",
    ENDPOINT: "VpcEndpointId",
    CONNECT: "InstanceConnectEndpointId",
    INSTANCE: "InstanceId",
    INTERFACE: "NetworkInterfaceId",
    PEERING: "VpcPeeringConnectionId",
}
_GONE = ("deleted", "delete-complete", "terminated")
_PEERED = ["initiating-request", "pending-acceptance", "provisioning", "active"]
_TARGETS = ("NatGatewayId", "GatewayId", "InstanceId", "NetworkInterfaceId")


@dataclass(frozen=True)
class Part:
    """A resource in a VPC, with EC2's description of it."""

    kind: str
    id: str
    fields: Mapping[str, Any] = field(compare=False, repr=False)

    def __getitem__(self, name: str) -> Any:
        return self.fields[name]

    def __str__(self) -> str:
        of = f" of the cluster '{self.creator}'" if self.creator else ""
        return f"{self.kind} {self.id}{of}"

    @cached_property
    def tags(self) -> Tags:
        return tags_from(self.fields.get("Tags") or self.fields.get("TagSet"))

    @property
    def creator(self) -> str:
        return self.tags.get(CLUSTER, "")

    @property
    def creator_tags(self) -> Tags:
        """The tags without the records of other users. The creator needs no record to be a user."""
        return {key: value for key, value in self.tags.items() if not key.startswith(USER)}

    @property
    def is_released(self) -> bool:
        """True if its cluster has last been provisioned by a release that records no use."""
        return bool(self.creator) and REGION not in self.tags

    @property
    def state(self) -> str:
        state = self.fields.get("State", "")
        return str(state["Name"] if isinstance(state, dict) else state).lower()

    def is_from(self, owner: Owner) -> bool:
        return owner.standing(self.creator_tags) is Standing.OURS


def listed(ec2: EC2Client, kind: str, filters: Mapping[str, Iterable[str]]) -> list[Part]:
    """Return the resources of a kind that match the filters, without deleted ones."""
    id_field = _IDS[kind]
    found = _describe(ec2, kind, [where(by, *values) for by, values in filters.items()])
    parts = [Part(kind, one[id_field], one) for one in found if id_field in one]
    return [part for part in parts if part.state not in _GONE]


def _describe(ec2: EC2Client, kind: str, filters: list[FilterTypeDef]) -> Sequence[Mapping[str, Any]]:
    paginator = ec2.get_paginator
    calls: dict[str, Callable[[], Sequence[Mapping[str, Any]]]] = {
        VPC: lambda: aws.vpcs(ec2, *filters),
        SUBNET: lambda: aws.subnets(ec2, *filters),
        TABLE: lambda: aws.route_tables(ec2, *filters),
        GROUP: lambda: aws.security_groups(ec2, *filters),
        INSTANCE: lambda: aws.instances(ec2, Filters=filters),
        INTERFACE: lambda: aws.network_interfaces(ec2, *filters),
        ADDRESS: lambda: ec2.describe_addresses(Filters=filters)["Addresses"],
        ACL: lambda: items(
            paginator("describe_network_acls").paginate(Filters=filters), lambda page: page["NetworkAcls"]
        ),
        GATEWAY: lambda: items(
            paginator("describe_internet_gateways").paginate(Filters=filters),
            lambda page: page["InternetGateways"],
        ),
        NAT: lambda: items(
            paginator("describe_nat_gateways").paginate(Filters=filters), lambda page: page["NatGateways"]
        ),
        ENDPOINT: lambda: items(
            paginator("describe_vpc_endpoints").paginate(Filters=filters), lambda page: page["VpcEndpoints"]
        ),
        CONNECT: lambda: items(
            paginator("describe_instance_connect_endpoints").paginate(Filters=filters),
            lambda page: page["InstanceConnectEndpoints"],
        ),
        PEERING: lambda: items(
            paginator("describe_vpc_peering_connections").paginate(Filters=filters),
            lambda page: page["VpcPeeringConnections"],
        ),
    }
    return calls[kind]()


def is_dns_on(ec2: EC2Client, vpc_id: str, attribute: DnsAttribute) -> bool:
    found = ec2.describe_vpc_attribute(VpcId=vpc_id, Attribute=attribute)
    return found["EnableDnsSupport" if attribute == "enableDnsSupport" else "EnableDnsHostnames"]["Value"]


def created_by(ec2: EC2Client, kind: str, owner: Owner) -> list[Part]:
    """Return the cluster's resources of a kind in the whole region."""
    return [part for part in listed(ec2, kind, {f"tag:{CLUSTER}": [owner.cluster]}) if part.is_from(owner)]


class Vpc:
    """The contents of a VPC. Each kind is listed once, when it is first needed."""

    def __init__(self, ec2: EC2Client, vpc_id: str) -> None:
        self.ec2 = ec2
        self.id = vpc_id
        self._parts: dict[str, list[Part]] = {}

    @classmethod
    def of_cluster(cls, ec2: EC2Client, owner: Owner, named_id: str) -> Vpc | None:
        """Return the VPC that the inventory names, or else the cluster's own, if it exists."""
        ids = [named_id] if named_id else [vpc.id for vpc in created_by(ec2, VPC, owner)]
        return cls(ec2, ids[0]) if ids else None

    def all(self, *kinds: str) -> list[Part]:
        """Return the resources of these kinds, or of every kind. Addresses are those of the region."""
        missing = [kind for kind in kinds or _IDS if kind not in self._parts]
        for stage in ([one for one in missing if one != CONNECT], [one for one in missing if one == CONNECT]):
            self._parts.update(zip(stage, threads.each(self._list, stage), strict=True))  # see `_list`
        return [part for kind in kinds or _IDS for part in self._parts[kind]]

    def _list(self, kind: str) -> list[Part]:
        if kind == PEERING:
            sides = [f"{side}-vpc-info.vpc-id" for side in ("requester", "accepter")]
            return [
                p for by in sides for p in listed(self.ec2, kind, {by: [self.id], "status-code": _PEERED})
            ]
        # A cluster creates an endpoint after its security group. The interface stands for any other one.
        if kind == CONNECT and not any(
            g.creator and g["GroupName"].endswith("-connect") for g in self.all(GROUP)
        ):
            return []
        by = "attachment.vpc-id" if kind == GATEWAY else "vpc-id"
        return listed(self.ec2, kind, {} if kind == ADDRESS else {by: [self.id]})

    def blocks(self) -> list[str]:
        """Return the VPC's IPv4 CIDR blocks."""
        links = [link for vpc in self.all(VPC) for link in vpc["CidrBlockAssociationSet"]]
        return [link["CidrBlock"] for link in links if link["CidrBlockState"]["State"] == "associated"]

    def table_of(self, subnet_id: str) -> Part:
        """Return the subnet's route table, which is the main one unless another is associated."""
        links = [(link, table) for table in self.all(TABLE) for link in table["Associations"]]
        own = [table for link, table in links if link.get("SubnetId") == subnet_id]
        return (own or [table for link, table in links if link.get("Main")])[0]

    def has_egress(self, subnet_id: str) -> bool:
        routes = self.table_of(subnet_id)["Routes"]
        return any(r.get("DestinationCidrBlock") == EVERYWHERE and r["State"] == "active" for r in routes)

    def endpoints(self, endpoint_type: str, service: str = "") -> list[Part]:
        """Return the Gateway or Interface endpoints, for all services or for one such as `s3`."""
        found = [one for one in self.all(ENDPOINT) if one["VpcEndpointType"] == endpoint_type]
        return [one for one in found if not service or one["ServiceName"] == self.service_name(service)]

    def service_name(self, service: str) -> str:
        return f"com.amazonaws.{self.ec2.meta.region_name}.{service}"


def targets(route: Mapping[str, Any]) -> set[str]:
    """Return the IDs that a route points to. One to an instance also names its interface."""
    return {route[key] for key in _TARGETS if route.get(key)}


def contains(outer: str, inner: str) -> bool:
    return ipaddress.IPv4Network(inner).subnet_of(ipaddress.IPv4Network(outer))


def tagged(resource_type: ResourceTypeType, owner: Owner, name: str = "") -> list[TagSpecificationTypeDef]:
    """Return the TagSpecifications with which a cluster creates a resource."""
    tags = {**owner.tags(), **({"Name": name} if name else {})}
    return [{"ResourceType": resource_type, "Tags": tag_list(tags)}]
