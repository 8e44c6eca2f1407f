"""Draws conclusions from what the tasks of a playbook have registered."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any

Values = Mapping[str, Any]
NAMED_USERS = 3  # of a resource that was kept


def primaries_with_clients(hosts: Sequence[str], statuses: Sequence[str | None]) -> list[str]:
    """Return the hosts that call themselves primary in their own `failoverctl status --json`.

    Another node's view may be out of date. A generation without the clients does not count.
    """
    primaries = []
    for host, output in zip(hosts, statuses, strict=True):
        if not output or not output.startswith("{"):
            continue

        status = json.loads(output)
        is_primary = any(one["name"] == host and one["state"] == "running" for one in status["members"])
        if is_primary and status.get("clients", True):
            primaries.append(host)
    return primaries


def kept_network_lines(outcome: Values) -> list[str]:
    """Return the sentences about the parts of the network that a teardown has left."""
    lines = []
    for resource in outcome["kept"]:
        users = ", ".join(resource["needed_by"][:NAMED_USERS])
        more = " and others" if len(resource["needed_by"]) > NAMED_USERS else ""
        lines.append(f"The {resource['kind']} {resource['id']} was kept for {users}{more}.")

    if lines:
        lines.append(
            "HINT: the last cluster that uses a gateway or an endpoint deletes it."
            " For the rest, repeat the command when they are gone."
        )

    return lines + [
        f"The inventory names a network that is left of the cluster '{cluster}'."
        " HINT: to delete it, run `primacy -i ITS_INVENTORY teardown` again."
        for cluster in outcome["left_by"]
    ]


def differing_packages(own: Values, nodes: Sequence[str], hostvars: Values) -> list[str]:
    """Return a phrase for each package of which a node with the same Debian would get another version."""
    phrases = []
    for node in nodes:
        other = hostvars[node].get("update__found", {})
        if other.get("release", "") != own["release"]:
            continue

        for name, theirs in other["packages"].items():
            ours = own["packages"].get(name, theirs)
            if ours["version"] != theirs["version"]:
                phrases.append(f"{node} would get {name} {ours['version']} and {theirs['version']}")
    return phrases


def own_system_identifiers(recorded: str | None, restored: Values, repository: Values) -> list[Any]:
    """Return the system identifiers whose backups this cluster may continue.

    A restored cluster may continue only the repository that it reads: in any other, the same timeline IDs
    mean different WAL. `restored` and `repository` each have a bucket and a cluster.
    """
    identifiers = [recorded]
    is_same_repository = all(restored.get(key) == repository[key] for key in ("bucket", "cluster"))
    if is_same_repository and int(restored["generation"]) < 2:  # later generations have stanzas of their own
        identifiers.append(restored["system_identifier"])
    return [identifier for identifier in identifiers if identifier]


def tables_by_subnet(route_tables: Sequence[Values]) -> dict[str, str]:
    """Return the ID of each subnet's route table, and under `main` that of all other subnets."""
    return {
        "main" if association["main"] else association.get("subnet_id", "gateway"): table["id"]
        for table in route_tables
        for association in table["associations"]
    }


def zones_with_default_route(
    route_tables: Sequence[Values], zones: Sequence[str], subnet_ids: Sequence[str] | None
) -> list[str]:
    """Return the zones whose existing private subnet has an active default route."""
    routed = {
        table["id"]
        for table in route_tables
        for route in table["routes"]
        if route.get("destination_cidr_block") == "0.0.0.0/0" and route["state"] == "active"
    }
    tables = tables_by_subnet(route_tables)
    subnets = zip(zones, subnet_ids or (), strict=False)
    return [zone for zone, subnet in subnets if tables.get(subnet, tables.get("main")) in routed]
