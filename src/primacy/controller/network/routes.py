"""The routes to a cluster's instances, in route tables that outlive it."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from primacy.controller.network.dependents import Dependents
from primacy.controller.network.vpc import INSTANCE, TABLE, targets


def cut_off(dependents: Dependents) -> list[str]:
    """Return the others whose egress goes through the cluster's NAT instances, with the route table."""
    ours = [one for one in dependents.vpc.all(INSTANCE) if one.is_from(dependents.owner)]
    nat_instances = [one for one in ours if one.tags.get("primacy:role") == "nat"]

    users = set()
    for nat in nat_instances:
        for user in dependents.users_of(nat):
            if user.kind == TABLE:
                users.add(f"the {user}")
            else:
                users.add(f"the {user} (route table {dependents.vpc.table_of(user['SubnetId']).id})")
    return sorted(users)


def delete(
    dependents: Dependents, named: Collection[str], virtual_ips: Collection[str], *, dry: bool
) -> list[tuple[str, str]]:
    """Delete the routes to the cluster's instances, and return each one's table and destination.

    After the instances are terminated, when no agent can recreate a route, this finds the virtual IPs'
    blackhole routes. A neighbour may use the same addresses in other tables, which are left alone.
    """
    routes = list(_routes_of_cluster(dependents, named, virtual_ips))
    if not dry:
        for table_id, destination in routes:
            dependents.vpc.ec2.delete_route(RouteTableId=table_id, DestinationCidrBlock=destination)
    return routes


def _routes_of_cluster(
    dependents: Dependents, named: Collection[str], virtual_ips: Collection[str]
) -> Iterator[tuple[str, str]]:
    vpc = dependents.vpc
    instances = [one for one in vpc.all(INSTANCE) if one.is_from(dependents.owner)]
    ours = {one.id for one in instances}
    ours |= {link["NetworkInterfaceId"] for one in instances for link in one["NetworkInterfaces"]}
    others = {one.id for one in vpc.all(INSTANCE)} - ours
    virtual = {f"{address}/32" for address in virtual_ips}

    for table in vpc.all(TABLE):
        for route in table["Routes"]:
            destination = route.get("DestinationCidrBlock")
            if not destination:
                continue

            # A stopped neighbour's route is a blackhole too, but still names its instance.
            is_orphan = (
                destination in virtual and route["State"] == "blackhole" and not others & targets(route)
            )
            is_our_orphan = is_orphan and (table.id in named or dependents.is_managed(table))
            if ours & targets(route) or is_our_orphan:
                yield table.id, destination
