"""The VPC peering of a pair. Either cluster creates it, and each changes only its own routes and rules."""

from __future__ import annotations

from collections.abc import Sequence
from ipaddress import ip_network
from typing import TYPE_CHECKING, Any, Final

from botocore.exceptions import ClientError

from primacy.controller.aws import code_of, where
from primacy.controller.partner import Refused, peering
from primacy.controller.partner.description import Description
from primacy.controller.partner.peering import Side
from primacy.controller.read_cluster import instances
from primacy_base.common.ownership import tag_list, tag_of
from primacy_base.common.wait import poll

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import (
        IpPermissionTypeDef,
        RouteTableTypeDef,
        RouteTypeDef,
        VpcPeeringConnectionTypeDef,
    )

ALIVE = ["initiating-request", "pending-acceptance", "provisioning", "active"]
ACTIVE_WITHIN_S = 120
GATEWAYS: Final = ("TransitGatewayId", "CoreNetworkArn", "LocalGatewayId", "GatewayId", "NetworkInterfaceId")


def nodes(ec2: EC2Client, cluster: str) -> dict[str, Any]:
    """Return the cluster's `members` without its replicas, and their `vpc_id`."""
    found = [
        one
        for one in instances(ec2, cluster)
        if tag_of(one, "primacy:role") == "db" and not tag_of(one, "Name").startswith("read")
    ]
    members = [
        {
            "name": tag_of(one, "Name"),
            "address": one["PrivateIpAddress"],
            "az": one["Placement"]["AvailabilityZone"],
            "instance_id": one["InstanceId"],
        }
        for one in found
    ]
    return {"members": members, "vpc_id": found[0]["VpcId"] if found else ""}


def peerings(ec2: EC2Client, vpc_id: str, other_vpc_id: str) -> list[VpcPeeringConnectionTypeDef]:
    """Return the peering connections between two VPCs, whichever of them asked."""
    return [
        one
        for requester, accepter in ((vpc_id, other_vpc_id), (other_vpc_id, vpc_id))
        for one in ec2.describe_vpc_peering_connections(
            Filters=[
                {"Name": "requester-vpc-info.vpc-id", "Values": [requester]},
                {"Name": "accepter-vpc-info.vpc-id", "Values": [accepter]},
                {"Name": "status-code", "Values": ALIVE},
            ]
        )["VpcPeeringConnections"]
    ]


def named_tables(ec2: EC2Client, named: Sequence[str]) -> list[RouteTableTypeDef]:
    """Return these route tables, and those that these subnets use."""

    def tables(**filters: list[str]) -> list[RouteTableTypeDef]:
        narrowed = [where(name, *values) for name, values in filters.items()]
        return list(ec2.describe_route_tables(Filters=narrowed)["RouteTables"])

    subnets, ids = ([one for one in named if one.startswith(kind)] for kind in ("subnet-", "rtb-"))
    found = tables(**{"route-table-id": ids}) if ids else []
    found += tables(**{"association.subnet-id": subnets}) if subnets else []
    if rest := set(subnets) - {one.get("SubnetId") for table in found for one in table["Associations"]}:
        by_id = [where("subnet-id", *sorted(rest))]
        for subnet in ec2.describe_subnets(Filters=by_id)["Subnets"][:1]:
            found += tables(**{"vpc-id": [subnet["VpcId"]], "association.main": ["true"]})
    return found


def unrouted(tables: Sequence[RouteTableTypeDef], cidr: str, via: str) -> list[RouteTableTypeDef]:
    """Return the tables that need a route to the peering. Raises Refused if `via` has yet to choose.

    A working route for exactly this network is kept, whatever its target. A wider one to a gateway may or
    may not reach the partner, and a route to the peering would bypass it, and any firewall behind it.
    """
    lacking = [table for table in tables if _route(table, cidr).get("State") != "active"]
    for table in lacking:
        name = table["RouteTableId"]
        (wider, gateway) = _covering(table, cidr)
        if gateway and not via:
            raise Refused(
                f"the route table {name} sends {wider}, and so the partner's {cidr}, to {gateway}",
                "in both inventories, add `via: gateway` to primacy_partner if that reaches the partner, or"
                " `via: peering` to bypass it for all subnets of that table",
            )
        if via == "gateway" and (not gateway or _route(table, cidr)):
            raise Refused(
                f"primacy_partner has `via: gateway`, but the route table {name} cannot reach {cidr}",
                "add a working route, or write `via: peering`",
            )
    return [] if via == "gateway" else lacking


def _covering(table: RouteTableTypeDef, cidr: str) -> tuple[str, str]:
    """Return the destination and the gateway of the narrowest route that contains the network, if any."""
    routes = {
        ip_network(route["DestinationCidrBlock"]): route
        for route in table["Routes"]
        if route.get("State") == "active" and route.get("DestinationCidrBlock")
    }
    wider = [
        one for one in routes if one.overlaps(ip_network(cidr)) and one.prefixlen < ip_network(cidr).prefixlen
    ]
    if not wider:
        return "", ""
    narrowest = max(wider, key=lambda one: one.prefixlen)
    kind, target = next(((k, routes[narrowest][k]) for k in GATEWAYS if routes[narrowest].get(k)), ("", ""))
    is_egress = target.startswith("igw-") or (kind == "NetworkInterfaceId" and narrowest.prefixlen == 0)
    return str(narrowest), "" if is_egress else target


def connect(near: Side, far: Side, cidr: str, tables: Sequence[str], via: str = "") -> list[str]:
    """Route the partner's network in these tables, and return what changed. Raises Refused."""
    ec2 = near.ec2
    found = ec2.describe_route_tables(RouteTableIds=list(tables))["RouteTables"]
    lacking = unrouted(found, cidr, via)
    alive = next(iter(peerings(ec2, near.vpc_id, far.vpc_id)), None)
    name = _peer(near, far, alive) if lacking else (alive or {}).get("VpcPeeringConnectionId", "")
    routed = [t for t in found if t in lacking or _route(t, cidr).get("VpcPeeringConnectionId") == name]
    # The tags come first, so that an interrupted run leaves no route that seems to be somebody else's.
    is_tagged = routed and peering.record_use(near, far, name, [table["RouteTableId"] for table in routed])
    for table in lacking:
        (ec2.replace_route if _route(table, cidr) else ec2.create_route)(
            RouteTableId=table["RouteTableId"], DestinationCidrBlock=cidr, VpcPeeringConnectionId=name
        )
    return [table["RouteTableId"] for table in lacking] + [name] * bool(is_tagged)


def _route(table: RouteTableTypeDef, cidr: str) -> RouteTypeDef:
    found = [route for route in table["Routes"] if route.get("DestinationCidrBlock") == cidr]
    return found[0] if found else {}


def _peer(near: Side, far: Side, found: VpcPeeringConnectionTypeDef | None) -> str:
    """Return the ID of an active peering connection, after requesting and accepting one if necessary."""
    ec2 = near.ec2
    tags = tag_list(near.owner.shared_tags() | peering.MARK)
    found = (
        found
        or ec2.create_vpc_peering_connection(
            VpcId=near.vpc_id,
            PeerVpcId=far.vpc_id,
            PeerRegion=far.owner.region,
            TagSpecifications=[{"ResourceType": "vpc-peering-connection", "Tags": tags}],
        )["VpcPeeringConnection"]
    )
    name = str(found["VpcPeeringConnectionId"])
    status = found["Status"]
    accepter = ec2 if found["AccepterVpcInfo"]["VpcId"] == near.vpc_id else far.ec2
    for _ in poll(ACTIVE_WITHIN_S, 1):
        try:
            if status["Code"] == "pending-acceptance":
                accepter.accept_vpc_peering_connection(VpcPeeringConnectionId=name)
            response = ec2.describe_vpc_peering_connections(VpcPeeringConnectionIds=[name])
            status = response["VpcPeeringConnections"][0]["Status"]
        except ClientError as error:  # each region learns of a change a little later
            if not code_of(error).endswith(("NotFound", "InvalidStateTransition")):
                raise
        if status["Code"] == "active":
            return name
        if status["Code"] not in ALIVE:
            break
    raise Refused(
        f"the peering connection {name} is {status['Code']}: {status.get('Message', '')}",
        "check that no CIDR block of one VPC overlaps one of the other, and run this again",
    )


def revoke(near: Side, own: Description, cidr: str, client_cidrs: Sequence[str]) -> list[str]:
    """Delete the partner's rules from the nodes' security group. Returns its ID if there were any."""
    ec2 = near.ec2
    changed = []
    of_nodes = {own["equal"][f"failover_agent_{kind}_port"] for kind in ("replication", "peer")}
    for group in near.security_groups():
        if group["GroupName"] != f"{own['cluster']}-db" or not near.owns(group):
            continue

        rules: list[IpPermissionTypeDef] = [
            {
                "IpProtocol": "tcp",
                "FromPort": rule["FromPort"],
                "ToPort": rule["ToPort"],
                "IpRanges": [{"CidrIp": cidr}],
            }
            for rule in group["IpPermissions"]
            if rule["IpProtocol"] == "tcp" and any(one["CidrIp"] == cidr for one in rule["IpRanges"])
            if cidr not in client_cidrs or str(rule["FromPort"]) in of_nodes
        ]

        if rules:
            ec2.revoke_security_group_ingress(GroupId=group["GroupId"], IpPermissions=rules)
            changed.append(group["GroupId"])
    return changed


def disconnect(near: Side, far: Side, cidr: str, named: Sequence[str]) -> tuple[list[str], str]:
    """Leave the peering, and delete our routes to one that is gone. Returns what changed, and what stays."""
    ids = [table["RouteTableId"] for table in named_tables(near.ec2, named)]
    alive = [one["VpcPeeringConnectionId"] for one in peerings(near.ec2, near.vpc_id, far.vpc_id)]
    changed, why = peering.leave(near, far, alive[0], cidr, ids) if alive else ([], "")

    for table in near.route_tables():
        if _has_our_dead_route(near, table, cidr, alive, ids):
            near.ec2.delete_route(RouteTableId=table["RouteTableId"], DestinationCidrBlock=cidr)
            changed.append(table["RouteTableId"])
    return changed, why and f"The peering connection {alive[0]} was kept, because {why}."


def _has_our_dead_route(
    near: Side, table: RouteTableTypeDef, cidr: str, alive: Sequence[str], named: Sequence[str]
) -> bool:
    """True if the table's route to the partner is the pair's, and leads to a peering that is gone."""
    route = _route(table, cidr)
    target = route.get("VpcPeeringConnectionId")
    if not target or route["State"] != "blackhole" or target in alive:
        return False

    name = table["RouteTableId"]
    tags = near.tags(target)  # AWS forgets a deleted peering after two hours
    is_named = name in named and (not tags or peering.is_primacys(tags))
    return near.owns(table) or is_named or peering.ROUTE + name in tags
