"""Records who uses a VPC peering, and removes it with its last user. AWS allows only one between two VPCs.

A peering has separate tags in each region. Both name every cluster that uses it, and each names the route
tables of its own VPC in which a cluster routes to it, because routes have no tags.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from primacy.controller import aws
from primacy.controller.aws import where
from primacy_base.common.ownership import CLUSTER, USER, Owner, Standing, Tags, tag_list, tag_of, tags_from

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import RouteTableTypeDef, RouteTypeDef, SecurityGroupTypeDef

MARK = {"primacy": "peering"}
RELEASED_MARK = "primacy:pair"  # its value names only one of the pairs
ROUTE = "primacy:route:"  # followed by a table's ID; the value is a cluster, or SEVERAL
SEVERAL = "*"
ROUTES_MAX = 25  # of 50 tags; a table without one counts only while the inventory names it


@dataclass(frozen=True, slots=True)
class Side:
    """One cluster of a pair, in its VPC."""

    ec2: EC2Client
    owner: Owner
    vpc_id: str

    def tags(self, peering: str) -> Tags:
        named = [where("vpc-peering-connection-id", peering)]
        found = self.ec2.describe_vpc_peering_connections(Filters=named)["VpcPeeringConnections"]
        return tags_from(found[0].get("Tags")) if found else {}

    def route_tables(self) -> list[RouteTableTypeDef]:
        return aws.route_tables(self.ec2, where("vpc-id", self.vpc_id))

    def security_groups(self) -> list[SecurityGroupTypeDef]:
        return aws.security_groups(self.ec2, where("vpc-id", self.vpc_id))

    def owns(self, resource: RouteTableTypeDef | SecurityGroupTypeDef) -> bool:
        return self.owner.standing(tags_from(resource.get("Tags"))) is Standing.OURS

    def routes_to(self, peering: str) -> list[tuple[RouteTableTypeDef, RouteTypeDef]]:
        """Return each route to the peering, after its table."""
        return [
            (table, route)
            for table in self.route_tables()
            for route in table["Routes"]
            if route.get("VpcPeeringConnectionId") == peering
        ]


def is_primacys(tags: Tags) -> bool:
    return MARK.items() <= tags.items() or RELEASED_MARK in tags


def record_use(near: Side, far: Side, peering: str, tables: Sequence[str]) -> bool:
    """Tag a peering of Primacy's in both regions; the user's own is left as it is. True if it changed."""
    here = near.tags(peering)
    there = far.tags(peering)
    owner = near.owner
    if not (is_primacys(here) or is_primacys(there)):
        return False
    routes = {
        ROUTE + table: owner.cluster if here.get(ROUTE + table, owner.cluster) == owner.cluster else SEVERAL
        for table in tables
    }
    changed = False
    for side, tags, more in ((near, here, routes), (far, there, {})):
        wanted = {**owner.custom_tags, **tags, **MARK, **owner.user_tag()}
        wanted |= dict(list(more.items())[:ROUTES_MAX])
        if missing := {key: value for key, value in wanted.items() if tags.get(key) != value}:
            side.ec2.create_tags(Resources=[peering], Tags=tag_list(missing))
            changed = True
    return changed


def leave(near: Side, far: Side, peering: str, cidr: str, named: Sequence[str]) -> tuple[list[str], str]:
    """Delete the pair's routes to a live peering, and then the peering, unless something else depends on it.

    `named` are the route tables that the inventory names. Returns what changed, and why the peering stays.
    """
    tags = near.tags(peering)
    if not is_primacys(tags):
        return [], "Primacy did not create it"

    pair_tags = {**near.owner.user_tag(), **far.owner.user_tag()}
    other_tags = [key for key, value in tags.items() if pair_tags.get(key) != value]
    recorded_users = {key.removeprefix(USER) for key in other_tags if key.startswith(USER)}
    unrecorded_users = _admitting(near, cidr) - recorded_users
    other_users = recorded_users | unrecorded_users

    # The routes go first: once the peering is deleted, its tags no longer say whose they were.
    cleared_tables = []
    routing_tables = []
    for table, route in near.routes_to(peering):
        name = table["RouteTableId"]
        user = tags.get(ROUTE + name, near.owner.cluster if near.owns(table) or name in named else "")
        is_ours = user == near.owner.cluster and (near.owns(table) or not unrecorded_users)
        is_last_user = bool(user) and not other_users
        if route.get("DestinationCidrBlock") == cidr and (is_ours or is_last_user):
            near.ec2.delete_route(RouteTableId=name, DestinationCidrBlock=cidr)
            cleared_tables.append(name)
        else:
            routing_tables.append(name)

    dependents = sorted(other_users) or routing_tables or _foreign_routes(far, peering)
    if not dependents:
        near.ec2.delete_vpc_peering_connection(VpcPeeringConnectionId=peering)
        return [*cleared_tables, peering], ""

    why_kept = f"it is still used by {', '.join(dependents)}"
    outdated = [key for key in tags if key not in other_tags or key.removeprefix(ROUTE) in cleared_tables]
    if not outdated:
        return cleared_tables, why_kept
    near.ec2.delete_tags(Resources=[peering], Tags=[{"Key": key} for key in outdated])
    return [*cleared_tables, peering], why_kept


def _admitting(side: Side, cidr: str) -> set[str]:
    """Return the other clusters that admit the far network. A released pair left no other sign of its use."""
    return {
        tag_of(group, CLUSTER)
        for group in side.security_groups()
        if any(one["CidrIp"] == cidr for rule in group["IpPermissions"] for one in rule["IpRanges"])
    } - {"", side.owner.cluster}


def _foreign_routes(far: Side, peering: str) -> list[str]:
    """Return the far tables that route to the peering for somebody else. A lost region has none."""
    try:
        tags = far.tags(peering)
        routes = far.routes_to(peering)
    except aws.ERRORS:
        return []
    tables = (table for table, _ in routes if not far.owns(table))
    return [table["RouteTableId"] for table in tables if ROUTE + table["RouteTableId"] not in tags]
