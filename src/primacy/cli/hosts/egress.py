"""Routes around a NAT instance while it is stopped or replaced, but never to one that does not forward."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

from primacy.cli.cluster import host_program
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console.errors import Failure, Unreachable
from primacy.controller import nat_routes
from primacy_base.hosts import nat

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client

CHECK_S = nat.BOOT_S + 60


def move_away(cluster: Cluster, ec2: EC2Client, host: str, answering: Collection[str]) -> list[str]:
    """Move the host's routes, and return their tables. Refuses to stop the last of several that forwards."""
    others = [one.name for one in cluster.hosts if one.group == "nat" and one.name in {*answering} - {host}]
    faults = {name: fault for name in others if (fault := _fault_of(cluster, name))}
    substitutes = [name for name in others if name not in faults]
    if faults and not substitutes and host in answering and not _fault_of(cluster, host):
        raise faults[others[0]]
    return nat_routes.move_away(ec2, cluster.name, host, substitutes)


def move_back(cluster: Cluster, ec2: EC2Client, host: str, moved: Collection[str]) -> None:
    if fault := _fault_of(cluster, host, has_booted=True):
        raise fault
    nat_routes.move_back(ec2, cluster.name, host, moved)


def _fault_of(cluster: Cluster, host: str, *, has_booted: bool = False) -> Failure | None:
    try:
        host_program.run(cluster, host, nat.require_forwarding, CHECK_S, host=host, has_booted=has_booted)
    except Unreachable:  # it may only lack our SSH key
        return None
    except Failure as failure:
        return failure
    return None
