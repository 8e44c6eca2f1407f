"""Checks that turn observations into errors with an object, a value and a remedy. Pure.

Each returns no errors if the check passes. A failure to observe is reported by the caller, not here.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from failover_agent.core.model import Holder, LeadsTo, LeaseItem, Member, Unknown
from failover_agent.errors import (
    AgentError,
    CertificateUnfit,
    ClocksApart,
    ClusterNameTaken,
    CommitsUnprotected,
    DiskNearlyFull,
    ForeignDataDirectory,
    GateDisturbed,
    LeaseMissing,
    PacemakerSilent,
    PacemakerUnable,
    RouteTableMissing,
    SourceDestCheckOn,
    UnitDown,
    VipInsideVpc,
    VipRouteMissing,
)

# A Date header has 1 s resolution, plus latency. AWS tolerates five minutes of skew; our logs do not.
CLOCKS_APART_S = 5.0
CERTIFICATE_DAYS = 14.0
DISK_FREE_SHARE = 0.10
DAY_S = 86400.0

Errors = tuple[AgentError, ...]


@dataclass(frozen=True, slots=True)
class TableSeen:
    """A route table of the VPC, as EC2 shows it."""

    id: str
    vpc_cidrs: tuple[str, ...]  # destinations of its `local` routes
    targets: Mapping[str, str]  # destination → interface id, "" for anything else
    blackholes: frozenset[str] = frozenset()  # destinations

    def target_of(self, vip: str) -> str:
        """Return the interface that the virtual IP's own route points to; empty if there is none."""
        return self.targets.get(str(ipaddress.ip_network(vip)), "")


def source_dest_check(interface_id: str, on: bool) -> Errors:
    if not on:
        return ()
    return (
        SourceDestCheckOn.about(
            f"source/destination check of {interface_id}",
            value="on",
            expected="off",
            hint=f"aws ec2 modify-network-interface-attribute --network-interface-id {interface_id}"
            " --no-source-dest-check, or run `primacy apply` on the controller.",
        ),
    )


def tables_exist(wanted: Collection[str], seen: Collection[TableSeen]) -> Errors:
    """Check that every configured route table exists, and that at least one is configured."""
    missing = sorted(set(wanted) - {table.id for table in seen})
    if not wanted:
        return (_no_table("ec2.route_table_ids", "empty"),)
    return tuple(map(table_missing, missing))


def table_missing(table_id: str) -> RouteTableMissing:
    return _no_table(f"route table {table_id}", "there is no such table")


def _no_table(about: str, value: str) -> RouteTableMissing:
    return RouteTableMissing.about(
        about,
        value=value,
        expected="the private route tables of this VPC",
        hint=RouteTableMissing.remedy,
    )


TARGETS = {
    "primary": "the interface of the lease holder",
    "reader": "the interface of a standby, or of the primary if no standby is healthy",
    "pool": "the interface of a node whose pooler is healthy",
}


def route(
    name: str, vip: str, table: TableSeen, interfaces: Mapping[str, str], leads_to: LeadsTo = "primary"
) -> Errors:
    """Check a virtual IP's route in one table. `interfaces`: the members' known interfaces, by name."""
    destination = str(ipaddress.ip_network(vip))
    target = table.targets.get(destination)
    if target is None:
        value = "there is no such route"
    elif destination in table.blackholes:
        value = f"a blackhole ({target or 'no interface'})"
    elif interfaces and target not in interfaces.values():
        value = f"points to {target or 'no interface'}, which is not a cluster node"
    else:
        return ()

    expected = TARGETS[leads_to]
    if interfaces:
        members = ", ".join(f"{member} ({interface})" for member, interface in sorted(interfaces.items()))
        expected += f", one of {members}"
    return (
        VipRouteMissing.about(
            f"route {destination} of endpoint {name} in {table.id}",
            value=value,
            expected=expected,
            hint="The primary repairs it within seconds. If the error persists, run `primacy doctor`, and"
            " `journalctl -u failover-agent | grep routing` on the primary.",
        ),
    )


def vip_outside(name: str, vip: str, tables: Iterable[TableSeen]) -> Errors:
    """Check that the virtual IP is outside the VPC: AWS routes addresses inside it locally."""
    address = ipaddress.ip_address(vip)
    cidrs = sorted({cidr for table in tables for cidr in table.vpc_cidrs})
    inside = [cidr for cidr in cidrs if _holds(cidr, address)]
    if not inside:
        return ()
    return (
        VipInsideVpc.about(
            f"virtual address {vip} of endpoint {name}",
            value=f"inside the VPC's network {', '.join(inside)}",
            expected=f"an address outside {', '.join(cidrs)}",
            hint="Set an address that no connected network uses, such as 172.16.52.1, in primacy_endpoints,"
            " then run `primacy apply` on the controller.",
        ),
    )


def _holds(cidr: str, address: ipaddress.IPv4Address | ipaddress.IPv6Address) -> bool:
    network = ipaddress.ip_network(cidr)
    return network.version == address.version and address in network


def lease_present(cluster: str, item: LeaseItem | None, fresh: bool) -> Errors:
    """Check that the lease item exists. `fresh`: this node has no data and may create a new cluster."""
    if item is not None or fresh:
        return ()
    return (
        LeaseMissing.about(
            f"lease item of cluster {cluster}",
            value="not in the table",
            expected="one item with the sort key 'lease'",
            hint="The agents wait for an operator. Follow the steps in `primacy explain LeaseMissing`.",
        ),
    )


def holder_is_ours(item: LeaseItem, members: Iterable[Member]) -> Errors:
    """Check that the holder and all candidates are our nodes; if not, two clusters share the item."""
    ours = {member.name: member.instance_id for member in members}
    strangers = [name for name in item.may_claim if name not in ours]
    if item.holder is not None and ours.get(item.holder.name) != item.holder.instance_id:
        strangers.insert(0, _holder(item.holder))
    if not strangers:
        return ()
    return (
        ClusterNameTaken.about(
            f"lease of cluster {item.cluster}",
            value=f"{', '.join(strangers)} at epoch {item.epoch}, system"
            f" {item.system_identifier or 'not initialized'}",
            expected="one of " + ", ".join(f"{name} ({machine})" for name, machine in sorted(ours.items())),
            hint="If a node's instance was replaced, run `primacy apply` on the controller so that every"
            " node learns its ID. Otherwise two clusters share this name and table:"
            " `primacy explain ClusterNameTaken`.",
        ),
    )


def _holder(holder: Holder) -> str:
    return f"{holder.name} ({holder.instance_id})"


def data_is_ours(where: str, system_identifier: str, item: LeaseItem | None) -> Errors:
    """Check the data directory's system identifier against the lease's, once the lease has one."""
    if item is None or not item.system_identifier or system_identifier in ("", item.system_identifier):
        return ()
    return (
        ForeignDataDirectory.about(
            f"data directory {where}",
            value=f"system {system_identifier}",
            expected=f"system {item.system_identifier} of the lease of {item.cluster}",
            hint="Attach the right volume. If this data is not needed, move the directory aside: the node"
            " then clones the primary.",
        ),
    )


def clocks(here: str, there: str, offset_s: float) -> Errors:
    """Check the clock skew. `offset_s`: how far the clock of `there` is ahead."""
    if abs(offset_s) <= CLOCKS_APART_S:
        return ()
    return (
        ClocksApart.about(
            f"clock of {here} against {there}",
            value=f"{there} is {abs(offset_s):.0f} s {'ahead' if offset_s > 0 else 'behind'}",
            expected=f"at most {CLOCKS_APART_S:g} s apart",
            hint="Check `timedatectl` on both: chrony must be running, with 169.254.169.123 as its source on"
            " EC2. The lease is not affected, but certificates and log timestamps are.",
        ),
    )


def certificate(path: str, now: float, not_before: float, not_after: float) -> Errors:
    days = (not_after - now) / DAY_S
    if now < not_before:
        value = f"valid only in {(not_before - now) / DAY_S:.1f} days"
    elif days < 0:
        value = f"expired {-days:.1f} days ago"
    elif days < CERTIFICATE_DAYS:
        value = f"expires in {days:.1f} days"
    else:
        return ()
    return (certificate_unfit(path, value),)


def certificate_unfit(path: str, value: str) -> CertificateUnfit:
    return CertificateUnfit.about(
        f"certificate {path}",
        value=value,
        expected=f"signed by this cluster's CA, matching its key, valid for {CERTIFICATE_DAYS:g} more days",
        hint="Run `primacy apply` on the controller to issue new certificates; if the CA's own expires, run"
        " `primacy rotate authority`. If the date looks wrong, check the clock.",
    )


def unprotected_commits(mode: str, settings: Sequence[str]) -> Errors:
    """Report settings that let a failover lose acknowledged commits in a synchronous mode (S8)."""
    if mode == "async" or not settings:
        return ()
    error = CommitsUnprotected.about(
        "synchronous_commit",
        value="; ".join(settings),
        expected=f"on or remote_apply in mode {mode}",
        hint="Unless a failover may lose these commits, run ALTER ROLE (or DATABASE) … RESET"
        " synchronous_commit; it applies to new sessions. If a file sets it, see `primacy explain"
        " CommitsUnprotected`.",
    )
    return (error,)


def disk(path: str, free_bytes: int, size_bytes: int) -> Errors:
    if free_bytes >= size_bytes * DISK_FREE_SHARE:
        return ()
    return (
        DiskNearlyFull.about(
            f"volume of {path}",
            value=f"{free_bytes / 2**20:.0f} MiB of {size_bytes / 2**20:.0f} MiB free",
            expected=f"at least {DISK_FREE_SHARE:.0%} free",
            hint="Enlarge the volume, or remove the `*.kept-*` and `diverged/*` directories next to the data"
            " directory if you no longer need them. A full disk stops PostgreSQL.",
        ),
    )


def gate(intact: bool) -> Errors:
    if intact:
        return ()
    return (
        GateDisturbed.about(
            "nftables table inet failover_gate",
            value="missing, or different from the output of `failoverctl gate-table`",
            expected="unmodified",
            hint="The agent restores it in the closed state: check `systemctl status failover-agent`. Find"
            " out what ran `nft flush ruleset` or restarted nftables.service.",
        ),
    )


def unit(name: str, state: str, wanted: Collection[str] = ("active",)) -> Errors:
    if state in wanted:
        return ()
    return (
        UnitDown.about(
            f"unit {name}",
            value=state or "unknown to systemd",
            expected=" or ".join(wanted),
            hint=f"See `systemctl status {name}` and `journalctl -u {name}`.",
        ),
    )


@dataclass(frozen=True, slots=True)
class PacemakerSeen:
    """Pacemaker's view of the cluster."""

    has_quorum: bool
    hands_off: bool  # maintenance mode
    fences: bool  # stonith-enabled
    away: tuple[str, ...]  # offline nodes
    fence_devices: int  # running
    left_by_moves: tuple[str, ...]  # ids of constraints


def pacemaker_is_able(seen: PacemakerSeen | Unknown, item: LeaseItem) -> Errors:
    """Report anything that would keep Pacemaker from replacing a failed primary, or move a healthy one."""
    if isinstance(seen, Unknown):
        return (
            PacemakerSilent.about(
                "Pacemaker on this node",
                value=seen.why,
                expected="a response, because Pacemaker controls failover",
                hint="Run `systemctl start corosync pacemaker`. To do without it: `primacy config stack"
                " agents`.",
            ),
        )
    found = []
    if not seen.has_quorum:
        found.append(("has no quorum", "a majority", f"Start {', '.join(seen.away) or 'the other nodes'}."))
    if seen.hands_off and not item.paused:
        hint = "Unless maintenance is in progress, run `primacy resume`."
        found.append(("is in maintenance mode and will not fail over", "normal operation", hint))
    if not seen.fences or not seen.fence_devices:
        value = "has no running fence device" if seen.fences else "may not fence (stonith-enabled is false)"
        found.append(
            (
                value,
                "fencing before each promotion",
                "Run `primacy apply` on the controller, then `crm_mon -1` here.",
            )
        )
    if seen.left_by_moves:
        value = f"has constraints left by an earlier move: {', '.join(seen.left_by_moves)}"
        hint = "Run `crm_resource --clear --resource postgresql-clone` here."
        found.append((value, "none, as they move the primary again", hint))
    return tuple(
        PacemakerUnable.about("Pacemaker", value=value, expected=expected, hint=hint)
        for value, expected, hint in found
    )
