"""The VPC peering of a pair. Either cluster creates it, and each changes only its own routes and rules."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Any

from botocore.exceptions import ClientError

from primacy.controller.read_cluster import instances, tag
from primacy.partner import Refused
from primacy.partner.description import Description

TAG = "primacy:pair"
ALIVE = ["initiating-request", "pending-acceptance", "provisioning", "active"]
ACTIVE_WITHIN_S = 120


def pair_name(own: Description, other: Description) -> str:
    return "+".join(sorted((own["cluster"], other["cluster"])))


def nodes(ec2: Any, cluster: str) -> dict[str, Any]:
    """Return the cluster's `members` without its replicas, and their `vpc_id`."""
    found = [
        one
        for one in instances(ec2, cluster)
        if tag(one, "primacy:role") == "db" and not tag(one, "Name").startswith("read")
    ]
    members = [
        {
            "name": tag(one, "Name"),
            "address": one["PrivateIpAddress"],
            "az": one["Placement"]["AvailabilityZone"],
            "instance_id": one["InstanceId"],
        }
        for one in found
    ]
    return {"members": members, "vpc_id": found[0]["VpcId"] if found else ""}


def peerings(ec2: Any, vpc_id: str, other_vpc_id: str) -> list[dict[str, Any]]:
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


def connect(ec2: Any, far_ec2: Any, own: Description, other: Description, tables: Sequence[str]) -> list[str]:
    """Route the partner's network in these tables, and return what changed.

    A working route is kept, also one through a transit gateway or a peering connection of the user's.
    """
    found = ec2.describe_route_tables(RouteTableIds=list(tables))["RouteTables"]
    routes = {table["RouteTableId"]: _route(table, other["network"]) for table in found}
    changed = [table for table, route in routes.items() if route.get("State") != "active"]
    peering = _peer(ec2, far_ec2, own, other) if changed else ""
    for table in changed:
        (ec2.replace_route if routes[table] else ec2.create_route)(
            RouteTableId=table, DestinationCidrBlock=other["network"], VpcPeeringConnectionId=peering
        )
    return changed


def _route(table: dict[str, Any], cidr: str) -> dict[str, Any]:
    return next((route for route in table["Routes"] if route.get("DestinationCidrBlock") == cidr), {})


def _peer(ec2: Any, far_ec2: Any, own: Description, other: Description) -> str:
    """Return the ID of an active peering connection, after requesting and accepting one if necessary."""
    tags = [{"Key": TAG, "Value": pair_name(own, other)}]
    peering = (
        next(iter(peerings(ec2, own["vpc_id"], other["vpc_id"])), None)
        or ec2.create_vpc_peering_connection(
            VpcId=own["vpc_id"],
            PeerVpcId=other["vpc_id"],
            PeerRegion=other["region"],
            TagSpecifications=[{"ResourceType": "vpc-peering-connection", "Tags": tags}],
        )["VpcPeeringConnection"]
    )
    name, status = str(peering["VpcPeeringConnectionId"]), peering["Status"]
    accepter = ec2 if peering["AccepterVpcInfo"]["VpcId"] == own["vpc_id"] else far_ec2
    deadline = time.monotonic() + ACTIVE_WITHIN_S
    while status["Code"] != "active":
        if status["Code"] not in ALIVE or time.monotonic() > deadline:
            raise Refused(
                f"the peering connection {name} is {status['Code']}: {status.get('Message', '')}",
                "check that no CIDR block of one VPC overlaps one of the other, and run this again",
            )
        try:
            if status["Code"] == "pending-acceptance":
                accepter.accept_vpc_peering_connection(VpcPeeringConnectionId=name)
            (peering,) = ec2.describe_vpc_peering_connections(VpcPeeringConnectionIds=[name])[
                "VpcPeeringConnections"
            ]
            status = peering["Status"]
        except ClientError as error:  # each region learns of a change a little later
            if not error.response["Error"]["Code"].endswith(("NotFound", "InvalidStateTransition")):
                raise
        time.sleep(0 if status["Code"] == "active" else 1)
    if accepter is far_ec2 and tag(peering, TAG):  # tags are per region
        far_ec2.create_tags(Resources=[name], Tags=tags)
    return name


def disconnect(ec2: Any, own: Description, other: Description, client_cidrs: Sequence[str]) -> list[str]:
    """Delete the partner's security group rules, and Primacy's peering with its routes. Returns their IDs."""
    in_vpc, cidr, changed = {"Name": "vpc-id", "Values": [own["vpc_id"]]}, other["network"], []
    named = {"Name": "group-name", "Values": [f"{own['cluster']}-db"]}
    of_nodes = {own["equal"][f"failover_agent_{kind}_port"] for kind in ("replication", "peer")}
    for group in ec2.describe_security_groups(Filters=[in_vpc, named])["SecurityGroups"]:
        rules = [
            {key: rule[key] for key in ("IpProtocol", "FromPort", "ToPort")}
            | {"IpRanges": [{"CidrIp": cidr}]}
            for rule in group["IpPermissions"]
            if rule["IpProtocol"] == "tcp" and any(one["CidrIp"] == cidr for one in rule["IpRanges"])
            if cidr not in client_cidrs or str(rule["FromPort"]) in of_nodes
        ]
        if rules:
            ec2.revoke_security_group_ingress(GroupId=group["GroupId"], IpPermissions=rules)
            changed.append(group["GroupId"])
    alive = peerings(ec2, own["vpc_id"], other["vpc_id"])
    users = {one["VpcPeeringConnectionId"] for one in alive if not tag(one, TAG)}
    for table in ec2.describe_route_tables(Filters=[in_vpc])["RouteTables"]:
        if _route(table, cidr).get("VpcPeeringConnectionId") not in (None, *users):
            ec2.delete_route(RouteTableId=table["RouteTableId"], DestinationCidrBlock=cidr)
            changed.append(table["RouteTableId"])
    for name in {one["VpcPeeringConnectionId"] for one in alive} - users:
        ec2.delete_vpc_peering_connection(VpcPeeringConnectionId=name)
        changed.append(name)
    return changed
