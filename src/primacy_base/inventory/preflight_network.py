"""The role preflight's rules for names, endpoints and the network.

Each takes `preflight__settings` of roles/preflight/vars/main.yml, and yields every problem.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from ipaddress import IPv4Network
from itertools import combinations
from typing import Any

from ..common.errors import Failure
from .preflight import listed, network_ids

Settings = Mapping[str, Any]
Problems = Iterator[Failure]

LINK_LOCAL = IPv4Network("169.254.0.0/16")
BALANCER_SERVICES = {"reader": "balancer", "writer": "writer-balancer"}
LISTINGS = {"vpc": "vpcs", "subnet": "subnets", "rtb": "route-tables"}
CHANGE_CIDRS = "change primacy_private_cidrs or primacy_public_cidrs."


def names(given: Settings) -> Problems:
    """The cluster's name is the lease's partition key, and part of tags and of resources' names."""
    if not re.match("[a-z0-9][a-z0-9-]{0,39}$", str(given["cluster"])):
        yield Failure(
            "BadClusterName",
            f"primacy_cluster is '{given['cluster']}'; expected 1 to 40 lowercase letters, digits and"
            " hyphens, not starting with a hyphen.",
            "give each cluster of an account its own name; they can share the lease table. The same name in"
            " another region needs its own primacy_iam_prefix.",
        )

    services = [BALANCER_SERVICES[side] for side in given["balancers"]]
    for name in (str(one["name"]) for one in given["endpoints"]):
        if not re.match("[a-z0-9][a-z0-9-]{0,62}$", name):
            yield Failure(
                "BadEndpointName",
                f"primacy_endpoints contains the name '{name}'; expected lowercase letters, digits and"
                " hyphens.",
                "the first endpoint is usually called writer.",
            )
        if name in services:
            yield Failure(
                "EndpointTwice",
                f"primacy_endpoints has the name '{name}', which a load balancer has in pg_service.conf.",
                "rename the endpoint.",
            )

    for key in ("name", "vip"):
        values = [str(one[key]) for one in given["endpoints"]]
        if len({*values}) < len(values):
            message = f"primacy_endpoints has the {key}s {listed(values)}."
            yield Failure("EndpointTwice", message, f"two endpoints cannot share one {key}.")


def endpoint_nodes(given: Settings) -> Problems:
    for endpoint in (one for one in given["endpoints"] if "nodes" in one):
        nodes, target = list(endpoint["nodes"]), endpoint.get("target", "primary")
        if target == "primary" or not nodes or len({*nodes} & {*given["nodes"]}) < len(nodes):
            yield Failure(
                "EndpointNodesUnfit",
                f"the endpoint '{endpoint['name']}' (target '{target}') lists the nodes [{listed(nodes)}];"
                f" the cluster has {listed(sorted(given['nodes']))}.",
                "list some of these, each once, or remove `nodes`. An endpoint for the primary takes no"
                " `nodes`: it follows the primary.",
            )


def existing_resources(given: Settings) -> Problems:
    """Check only the form; the program preflight checks that the resources exist and are suitable."""
    network = given["network"]
    private, public, tables = (list(network[key]) for key in ("private_ids", "public_ids", "table_ids"))
    for one in network_ids(network["vpc_id"], private=private, public=public, route_tables=tables):
        if not re.match(one["kind"] + "-[0-9a-f]{8,}$", one["id"]):
            yield Failure(
                "BadId",
                f"{one['setting']} contains '{one['id']}', expected an ID that starts with {one['kind']}-.",
                f"aws ec2 describe-{LISTINGS[one['kind']]} lists the IDs.",
            )

    if network["vpc_id"] == "" and (named := private + public + tables):
        yield Failure(
            "VpcNotNamed",
            f"the inventory names {listed(named)}, but primacy_vpc_id is not set.",
            "set primacy_vpc_id to the VPC that contains them.",
        )

    for ids in (private, public):
        if ids and not len(ids) == len({*ids}) == len(given["zones"]):
            yield Failure(
                "SubnetsNotPerZone",
                f"found {len({*ids})} distinct subnets ({listed(ids)}) for {len(given['zones'])} zones.",
                "list one subnet per zone, in the order of primacy_azs, or none.",
            )


def zones(given: Settings) -> Problems:
    network, azs, needed = given["network"], list(given["zones"]), min(2, given["node_count"])
    if len({*azs}) < max(len(azs), needed):
        yield Failure(
            "TooFewZones",
            f"primacy_azs has {len({*azs})} distinct zones ({listed(azs)}), but {given['node_count']} nodes"
            f" need {needed}.",
            "list different zones, each once; nodes in the same zone fail together.",
        )

    creates_public = network["needs_public_subnets"] and not network["public_ids"]
    wanted = ((not network["private_ids"]) + bool(creates_public)) * len(azs)
    if len(network["subnet_cidrs"]) != wanted:
        yield Failure(
            "SubnetsMissing",
            f"primacy_private_cidrs and primacy_public_cidrs contain {len(network['subnet_cidrs'])} CIDR"
            f" blocks, but {len(azs)} zones need {wanted}.",
            "list one of each per zone, in the order of primacy_azs.",
        )


def _is_network(value: object) -> bool:
    """True for an IPv4 address, or a CIDR block without host bits."""
    try:
        IPv4Network(str(value))
    except ValueError:
        return False
    return bool(re.match(r"\d+\.\d+\.\d+\.\d+(/\d+)?$", str(value)))


def addresses(given: Settings) -> Problems:
    cidr, subnets = given["network"]["cidr"], list(given["network"]["subnet_cidrs"])
    written = (cidr, *subnets, *(one["vip"] for one in given["endpoints"]))
    if malformed := [one for one in written if not _is_network(one)]:
        for one in malformed:
            message = f"'{one}' is not an IPv4 address or CIDR block."
            yield Failure("BadNetwork", message, "use the form 10.0.0.0/16, without host bits.")
        return

    vpc = IPv4Network(cidr)
    for subnet in (one for one in subnets if not IPv4Network(one).subnet_of(vpc)):
        message = f"the subnet {subnet} is not inside the VPC's CIDR block {cidr}."
        yield Failure("SubnetOutsideVpc", message, CHANGE_CIDRS)
    clashes = [f"{a} and {b}" for a, b in combinations(subnets, 2) if IPv4Network(a).overlaps(IPv4Network(b))]
    if clashes:
        yield Failure("SubnetsOverlap", f"{'; '.join(clashes)} overlap.", CHANGE_CIDRS)

    # AWS routes addresses inside the VPC's CIDR block locally. Only an address outside it can be moved with a
    # route, and "169.254.168.0/22 … [is] not forwarded" (Amazon VPC User Guide, "Subnet route tables").
    for endpoint in given["endpoints"]:
        has = f"the endpoint '{endpoint['name']}' has the address {endpoint['vip']}"
        if IPv4Network(endpoint["vip"]).overlaps(vpc):
            yield Failure(
                "VirtualIpInsideVpc",
                f"{has}, which is inside the VPC's CIDR block {cidr}.",
                "choose an address that neither the VPC nor a connected network uses, such as 172.16.52.1.",
            )
        if IPv4Network(endpoint["vip"]).overlaps(LINK_LOCAL):
            yield Failure(
                "VirtualIpNotForwarded",
                f"{has}, which is link-local ({LINK_LOCAL}).",
                "choose a private address outside the VPC, 172.16.52.1 for example.",
            )


def network_problems(given: Settings) -> list[str]:
    rules = (names, endpoint_nodes, existing_resources, zones, addresses)
    return [str(problem) for rule in rules for problem in rule(given)]
