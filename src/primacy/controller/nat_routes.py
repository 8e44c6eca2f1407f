"""Move the default routes away from a NAT instance before it stops, and back afterwards.

The caller checks that the new target forwards, with `primacy_base.hosts.nat`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING

from primacy.controller import aws, program, read_cluster, replacement
from primacy_base.common.ownership import ROLE, tag_of

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import InstanceTypeDef, RouteTableTypeDef

EVERYWHERE = "0.0.0.0/0"


def move_away(ec2: EC2Client, cluster: str, host: str, substitutes: Collection[str]) -> list[str]:
    """Point the host's routes to a substitute that is not being replaced, if any. Returns their tables."""
    nats = _nat_instances(ec2, cluster)
    others = (nats[name] for name in sorted(substitutes) if name in nats and name != host)
    substitute = next((one for one in others if not tag_of(one, replacement.STEP)), None)
    if substitute is None:
        return []

    return [_point(ec2, table, substitute) for table in _tables_through(ec2, nats[host])]


def move_back(ec2: EC2Client, cluster: str, host: str, moved: Collection[str] = ()) -> list[str]:
    """Point the `moved` tables to the host, and those of its zone, which an earlier run may have moved.

    A route that uses something else than our NAT instances stays.
    """
    others = _nat_instances(ec2, cluster)
    nat = others.pop(host)
    in_zone = (aws.where("vpc-id", nat["VpcId"]), aws.where("availability-zone", replacement.zone_of(nat)))
    subnets = {subnet["SubnetId"] for subnet in aws.subnets(ec2, *in_zone)}

    def belongs_here(table: RouteTableTypeDef) -> bool:
        is_in_zone = any(link.get("SubnetId") in subnets for link in table["Associations"])
        return is_in_zone or table["RouteTableId"] in moved

    tables = [table for other in others.values() for table in _tables_through(ec2, other)]
    return [_point(ec2, table, nat) for table in tables if belongs_here(table)]


def _nat_instances(ec2: EC2Client, cluster: str) -> dict[str, InstanceTypeDef]:
    instances = read_cluster.instances(ec2, cluster)
    return {replacement.host_of(one): one for one in instances if tag_of(one, ROLE) == "nat"}


def _tables_through(ec2: EC2Client, nat: InstanceTypeDef) -> Iterator[RouteTableTypeDef]:
    for table in aws.route_tables(ec2, aws.where("vpc-id", nat["VpcId"])):
        routes = (route for route in table["Routes"] if route.get("DestinationCidrBlock") == EVERYWHERE)
        if any(route.get("NetworkInterfaceId") == _interface(nat) for route in routes):
            yield table


def _point(ec2: EC2Client, table: RouteTableTypeDef, nat: InstanceTypeDef) -> str:
    table_id = table["RouteTableId"]
    ec2.replace_route(
        RouteTableId=table_id, DestinationCidrBlock=EVERYWHERE, NetworkInterfaceId=_interface(nat)
    )
    return table_id


def _interface(instance: InstanceTypeDef) -> str:
    return instance["NetworkInterfaces"][0]["NetworkInterfaceId"]


@aws.failing_as("AwsCallFailed", "remove the cause, and run this again.")
def main(
    step: str,
    region: str,
    cluster: str,
    host: str,
    substitutes: Collection[str] = (),
    moved: Collection[str] = (),
) -> dict[str, object]:
    ec2 = aws.client("ec2", region)
    if step == "away":
        return {"changed": move_away(ec2, cluster, host, substitutes)}
    return {"changed": move_back(ec2, cluster, host, moved)}


if __name__ == "__main__":
    program.run(main)
