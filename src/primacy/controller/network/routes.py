"""The routes to a cluster's instances, in route tables that outlive it."""

from __future__ import annotations

from collections.abc import Collection

from primacy.controller.network.dependents import Dependents
from primacy.controller.network.vpc import INSTANCE, TABLE, targets


def cut_off(found: Dependents) -> list[str]:
    """Return the others whose egress goes through the cluster's NAT instances, with the route table."""
    ours = [one for one in found.vpc.all(INSTANCE) if one.is_from(found.owner)]
    users = (u for one in ours if one.tags.get("primacy:role") == "nat" for u in found.users_of(one))
    return sorted(
        {
            f"the {user}"
            + ("" if user.kind == TABLE else f" (route table {found.vpc.table_of(user['SubnetId']).id})")
            for user in users
        }
    )


def delete(
    found: Dependents, named: Collection[str], virtual_ips: Collection[str], *, check: bool
) -> list[tuple[str, str]]:
    """Delete the routes to the cluster's instances, and return each one's table and destination.

    After the instances are terminated, when no agent can recreate a route, this finds the virtual IPs'
    blackhole routes. A neighbour may use the same addresses in other tables, which are left alone.
    """
    instances = [one for one in found.vpc.all(INSTANCE) if one.is_from(found.owner)]
    ours = {one.id for one in instances}
    ours |= {link["NetworkInterfaceId"] for one in instances for link in one["NetworkInterfaces"]}
    others = {one.id for one in found.vpc.all(INSTANCE)} - ours
    virtual = {f"{address}/32" for address in virtual_ips}
    routes = [
        (table.id, route["DestinationCidrBlock"])
        for table in found.vpc.all(TABLE)
        for route in table["Routes"]
        if "DestinationCidrBlock" in route
        if ours & targets(route)
        or (
            route["DestinationCidrBlock"] in virtual
            and route["State"] == "blackhole"
            and not others & targets(route)
            and (table.id in named or found.is_managed(table))
        )
    ]
    for table_id, destination in () if check else routes:
        found.vpc.ec2.delete_route(RouteTableId=table_id, DestinationCidrBlock=destination)
    return routes
