"""Delete the routes to one cluster's instances and virtual IPs from a VPC's route tables.

Usage: delete_routes.py REGION CLUSTER VPC_ID VIRTUAL_IP…. Prints [[route table, destination]…].
Before the instances are terminated, it finds the egress routes through them. Afterwards, when no agent can
recreate them, it finds the virtual IPs' blackhole routes. Other blackhole routes are left alone.
"""

from __future__ import annotations

import json
import sys
from typing import Any

import boto3


def delete(ec2: Any, cluster: str, vpc_id: str, virtual_ips: list[str]) -> list[tuple[str, str]]:
    ours = _targets(ec2, cluster)
    virtual = {f"{address}/32" for address in virtual_ips}
    pages = ec2.get_paginator("describe_route_tables").paginate(
        Filters=[{"Name": "vpc-id", "Values": [vpc_id]}]
    )
    found = [
        (table["RouteTableId"], route["DestinationCidrBlock"])
        for page in pages
        for table in page["RouteTables"]
        for route in table["Routes"]
        if "DestinationCidrBlock" in route
        and (
            ours & {route.get(key) for key in ("InstanceId", "NetworkInterfaceId", "NatGatewayId")}
            or (route["DestinationCidrBlock"] in virtual and route["State"] == "blackhole")
        )
    ]
    for table, destination in found:
        ec2.delete_route(RouteTableId=table, DestinationCidrBlock=destination)
    return found


def _targets(ec2: Any, cluster: str) -> set[str]:
    """Return the IDs of the cluster's NAT gateways, instances and network interfaces."""
    tagged = [{"Name": "tag:primacy:cluster", "Values": [cluster]}]
    found = {
        gateway["NatGatewayId"]
        for page in ec2.get_paginator("describe_nat_gateways").paginate(Filter=tagged)
        for gateway in page["NatGateways"]
    }
    for page in ec2.get_paginator("describe_instances").paginate(Filters=tagged):
        for instance in (i for group in page["Reservations"] for i in group["Instances"]):
            found |= {instance["InstanceId"]}
            found |= {interface["NetworkInterfaceId"] for interface in instance["NetworkInterfaces"]}
    return found


if __name__ == "__main__":
    region, cluster, vpc_id, *virtual_ips = sys.argv[1:]
    print(json.dumps(delete(boto3.client("ec2", region_name=region), cluster, vpc_id, virtual_ips)))
