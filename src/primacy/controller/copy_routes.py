"""Keeps the routes to other networks that were added to a copy's route tables, which a refresh deletes."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from botocore.exceptions import ClientError

from primacy.controller import aws
from primacy_base.common.files import write_durably
from primacy_base.common.ownership import CLUSTER, tag_of

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client

FILE = "added-routes.json"  # in the copy's secrets directory, until they exist again
DESTINATIONS = ("DestinationCidrBlock", "DestinationIpv6CidrBlock", "DestinationPrefixListId")
# The playbooks and agents route only to gateways for egress, to endpoints, and to the cluster's instances.
TARGETS = ("VpcPeeringConnectionId", "TransitGatewayId", "CoreNetworkArn", "LocalGatewayId")


@dataclass(frozen=True, slots=True)
class Route:
    """A route of the table with this tag Name, as the arguments of CreateRoute."""

    table: str
    arguments: dict[str, str]

    def __str__(self) -> str:
        return f"{' to '.join(self.arguments.values())} in {self.table}"


def added(ec2: EC2Client, cluster: str) -> list[Route]:
    """Return the routes of the cluster's tables that are not its own."""
    instances = aws.instances(ec2, Filters=[aws.where(f"tag:{CLUSTER}", cluster)])
    own_instances = {one["InstanceId"] for one in instances}

    routes = []
    for name, table in _tables(ec2, cluster).items():
        for route in table["Routes"]:
            target = _foreign_target(route, own_instances)
            if target and route.get("Origin") != "EnableVgwRoutePropagation":
                arguments = {key: route[key] for key in (*DESTINATIONS, target) if key in route}
                routes.append(Route(name, arguments))
    return routes


def remember(directory: Path, routes: Sequence[Route]) -> None:
    """Add to those of an interrupted refresh."""
    if routes:
        all_routes = [*routes, *(one for one in _remembered(directory) if one not in routes)]
        directory.mkdir(mode=0o700, exist_ok=True)
        write_durably(directory / FILE, json.dumps([asdict(one) for one in all_routes]))


def restore(ec2: EC2Client, cluster: str, directory: Path) -> list[str]:
    """Create the remembered routes again. Returns a sentence for each one that EC2 refuses."""
    remembered = _remembered(directory)
    if not remembered:
        return []

    tables = _tables(ec2, cluster)
    existing = added(ec2, cluster)
    lost = []
    for route in remembered:
        if route in existing:
            continue
        if route.table not in tables:
            lost.append(f"the route {route} is lost: that table no longer exists")
            continue
        request: Any = {"RouteTableId": tables[route.table]["RouteTableId"], **route.arguments}
        try:
            ec2.create_route(**request)
        except ClientError as error:
            lost.append(f"the route {route} is lost: {error}")

    (directory / FILE).unlink()  # last, so that the next run repeats an interrupted one
    return lost


def _remembered(directory: Path) -> list[Route]:
    file = directory / FILE
    return [Route(**one) for one in json.loads(file.read_text())] if file.is_file() else []


def _tables(ec2: EC2Client, cluster: str) -> dict[str, Any]:
    pages = ec2.get_paginator("describe_route_tables").paginate(
        Filters=[aws.where(f"tag:{CLUSTER}", cluster)]
    )
    return {tag_of(table, "Name"): table for page in pages for table in page["RouteTables"]}


def _foreign_target(route: Any, own_instances: set[str]) -> str:
    """Return the field with the route's target, or "" if the route is the cluster's own."""
    if route.get("GatewayId", "").startswith("vgw-"):
        return "GatewayId"
    is_live_interface = "NetworkInterfaceId" in route and route.get("State") == "active"
    if is_live_interface and route.get("InstanceId") not in own_instances:
        return "NetworkInterfaceId"
    return next((key for key in TARGETS if route.get(key)), "")
