"""Lists what is in a VPC, and reads from the tags which cluster created a resource and which use it."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from primacy.common.ownership import CLUSTER, REGION, USER, Owner, Standing, Tags, tag_list, tags_from

EVERYWHERE = "0.0.0.0/0"
# On a resource that its creator's teardown had to keep. The last cluster that uses it may delete it.
ABANDONED = "primacy:abandoned"

VPC, SUBNET, TABLE, ACL, GROUP = "VPC", "subnet", "route table", "network ACL", "security group"
GATEWAY, NAT, ADDRESS = "internet gateway", "NAT gateway", "Elastic IP address"
ENDPOINT, CONNECT = "VPC endpoint", "Instance Connect Endpoint"
INSTANCE, INTERFACE, PEERING = "instance", "network interface", "peering connection"

# By kind: EC2's name for it, and the field with its ID.
_NAMES = {
    VPC: ("vpcs", "VpcId"),
    SUBNET: ("subnets", "SubnetId"),
    TABLE: ("route_tables", "RouteTableId"),
    ACL: ("network_acls", "NetworkAclId"),
    GROUP: ("security_groups", "GroupId"),
    GATEWAY: ("internet_gateways", "InternetGatewayId"),
    NAT: ("nat_gateways", "NatGatewayId"),
    ADDRESS: ("addresses", "AllocationId"),
    ENDPOINT: ("vpc_endpoints", "VpcEndpointId"),
    CONNECT: ("instance_connect_endpoints", "InstanceConnectEndpointId"),
    INSTANCE: ("instances", "InstanceId"),
    INTERFACE: ("network_interfaces", "NetworkInterfaceId"),
    PEERING: ("vpc_peering_connections", "VpcPeeringConnectionId"),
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


def listed(ec2: Any, kind: str, filters: Mapping[str, Iterable[str]]) -> list[Part]:
    """Return the resources of a kind that match the filters, without deleted ones."""
    name, id_field = _NAMES[kind]
    call, key = f"describe_{name}", "Reservations" if kind == INSTANCE else name.title().replace("_", "")
    narrowed = [{"Name": by, "Values": list(values)} for by, values in filters.items()]
    parameters = {"Filter" if kind == NAT else "Filters": narrowed} if narrowed else {}
    pages = (
        ec2.get_paginator(call).paginate(**parameters) if ec2.can_paginate(call) else [getattr(ec2, call)()]
    )
    found = [one for page in pages for one in page[key]]
    if kind == INSTANCE:
        found = [one for reservation in found for one in reservation["Instances"]]
    parts = [Part(kind, one[id_field], one) for one in found if id_field in one]
    return [part for part in parts if part.state not in _GONE]


def created_by(ec2: Any, kind: str, owner: Owner) -> list[Part]:
    """Return the cluster's resources of a kind in the whole region."""
    return [part for part in listed(ec2, kind, {f"tag:{CLUSTER}": [owner.cluster]}) if part.is_from(owner)]


class Vpc:
    """The contents of a VPC. Each kind is listed once, when it is first needed."""

    def __init__(self, ec2: Any, vpc_id: str) -> None:
        self.ec2, self.id = ec2, vpc_id
        self._parts: dict[str, list[Part]] = {}

    @classmethod
    def of_cluster(cls, ec2: Any, owner: Owner, named_id: str) -> Vpc | None:
        """Return the VPC that the inventory names, or else the cluster's own, if it exists."""
        ids = [named_id] if named_id else [vpc.id for vpc in created_by(ec2, VPC, owner)]
        return cls(ec2, ids[0]) if ids else None

    def all(self, *kinds: str) -> list[Part]:
        """Return the resources of these kinds, or of every kind. Addresses are those of the region."""
        for kind in kinds or _NAMES:
            if kind not in self._parts:
                self._parts[kind] = self._list(kind)
        return [part for kind in kinds or _NAMES for part in self._parts[kind]]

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


def tagged(resource_type: str, owner: Owner, name: str = "") -> list[dict[str, Any]]:
    """Return the TagSpecifications with which a cluster creates a resource."""
    tags = {**owner.tags(), **({"Name": name} if name else {})}
    return [{"ResourceType": resource_type, "Tags": tag_list(tags)}]
