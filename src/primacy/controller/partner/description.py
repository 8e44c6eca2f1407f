"""The description that each cluster of a pair keeps for the other, and the rules that two must satisfy."""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping
from ipaddress import ip_address, ip_network
from typing import Any

from primacy.controller.partner import Refused
from primacy_base.common import wal_senders

Description = Mapping[str, Any]  # `partner__own` in roles/partner/vars/main.yml, with `members` and `vpc_id`

EQUAL = (
    "postgresql_version",
    "postgresql_port",
    "failover_agent_replication_port",
    "failover_agent_peer_port",
    "primacy_witness_region",
)
PAIRED = ("writer", "standby", "detached")
# A hot standby does not start with a lower value than its primary has. These are the defaults.
LIMITS = {
    "max_connections": 200,
    "max_worker_processes": 8,
    "max_prepared_transactions": 0,
    "max_locks_per_transaction": 64,
    # These rise with the larger cluster's size, in both clusters alike.
    **dict.fromkeys(wal_senders.SETTINGS, wal_senders.FOR_FEW_MEMBERS),
}
LIMITS_SINCE_19 = {"max_locks_per_transaction": 128}
SIZES = ("largest_volume_gib", "smallest_volume_gib")  # of the data volumes; older descriptions lack them
SERVICE_ROLES = {
    "primacy_pgbouncer": "primacy_pooler: pgbouncer",
    "primacy_pool_watch": "pgbouncer_pool_mode: transaction",
    "primacy_exporter": "Prometheus (primacy_monitoring or primacy_prometheus_cidrs)",
}


def require_roles(standby: Description, created: Container[str]) -> None:
    """Refuse a service of the standby cluster whose database role the writer has not created."""
    for role in standby["service_roles"]:
        if role not in created:
            raise Refused(
                f"{SERVICE_ROLES[role]} needs the role {role}, which a standby cluster cannot create",
                f"enable it in {standby['partner']} too, and run `primacy -i PARTNER_INVENTORY apply` first",
            )


def as_configured(one: Description) -> dict[str, Any]:
    """Return the part of a description that configures the partner's nodes. Volumes grow at any time."""
    return {key: value for key, value in one.items() if key not in SIZES}


def small_volumes(own: Description, other: Description, state: str) -> str:
    """Describe a standby cluster's data volumes that are smaller than the writer's; empty if none is."""
    writer, standby = (own, other) if state == "writer" else (other, own)
    largest, smallest = writer.get("largest_volume_gib", 0), standby.get("smallest_volume_gib", 0)
    if state not in ("writer", "standby") or not 0 < smallest < largest:
        return ""
    return (
        f"{standby['cluster']} has a data volume of {smallest} GiB, and its writer {writer['cluster']} one of"
        f" {largest} GiB, so it may fill up first. Set primacy_data_volume_gib to {largest} in the inventory"
        f" of {standby['cluster']}, and run `primacy {'-i PARTNER_INVENTORY ' * (state == 'writer')}apply`."
    )


def limits(settings: Mapping[str, Any], version: int | str) -> dict[str, int]:
    """Return the values of LIMITS that these PostgreSQL settings result in."""
    defaults = LIMITS | (LIMITS_SINCE_19 if int(version) >= 19 else {})
    given = {str(name).lower(): value for name, value in settings.items()}
    return {name: int(float(given.get(name, default))) for name, default in defaults.items()}


def problems(own: Description, other: Description, state: str, upgrade: str = "") -> Iterator[Refused]:
    """Yield the reasons against the pair. `state` is this cluster's: writer, standby, or anything else.

    `upgrade` is its part in `primacy upgrade`, which has the standby cluster record its version first. Other
    playbooks compare the version with the running nodes: the record may be of a mere check.
    """
    name = other["cluster"]
    if other["partner"] != own["cluster"]:
        yield Refused(
            f"{name} already has the partner {other['partner']}, and a pair takes no third cluster",
            f"end that pair first, or correct primacy_partner in the inventory of {name}",
        )
        return
    yield from _addresses(own, other)
    has_own_version = upgrade == "standby" if upgrade else bool(own["members"]) and state in PAIRED
    for setting in EQUAL:
        if setting == "postgresql_version" and has_own_version:
            continue
        if own["equal"][setting] != other["equal"][setting]:
            yield Refused(
                f"{setting} is '{own['equal'][setting]}', but '{other['equal'][setting]}' in {name}",
                f"use one value in both inventories. After a change in {name}, run"
                " `primacy -i PARTNER_INVENTORY provision`",
            )
    # Around an upgrade, the two descriptions may be of versions with different defaults.
    our_defaults, their_defaults = (limits({}, one["equal"]["postgresql_version"]) for one in (own, other))
    for setting, value in own["limits"].items():
        theirs = other["limits"][setting]
        if (value, theirs) == (our_defaults[setting], their_defaults[setting]):
            continue
        if (state == "standby" and value < theirs) or (state == "writer" and value > theirs):
            yield Refused(
                f"{setting} is {value}, but {theirs} in {name}, and a standby needs its primary's or more",
                "use one value in both inventories. Raise it in the standby cluster first, and lower it in"
                " the writer first",
            )


def _addresses(own: Description, other: Description) -> Iterator[Refused]:
    if ip_network(own["network"]).overlaps(ip_network(other["network"])):
        yield Refused(
            f"primacy_vpc_cidr {own['network']} overlaps {other['network']} of {other['cluster']}",
            "VPC peering needs distinct networks. Give the new cluster another one",
        )
    for one, two in ((own, other), (other, own)):
        for vip in one["vips"]:
            if (one is own and vip in two["vips"]) or ip_address(vip) in ip_network(two["network"]):
                yield Refused(
                    f"{two['cluster']} uses the address of {one['cluster']}'s virtual IP {vip}",
                    "give each cluster its own virtual IPs, outside both networks",
                )
        for member in one["members"]:
            if ip_address(member["address"]) not in ip_network(one["network"]):
                yield Refused(
                    f"{one['cluster']}.{member['name']} has the address {member['address']}, outside its"
                    f" primacy_vpc_cidr {one['network']}, by which agents recognize a partner's node",
                    "keep the nodes' subnets in that CIDR block",
                )
