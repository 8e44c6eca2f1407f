"""Reads what a replacement depends on: the inventory's settings, EC2's instances and the agents' status.

It also works for a cluster that has no instance left.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from primacy.cli.cluster import inventory_files
from primacy.cli.cluster.choose import status_on
from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.console.errors import Failure, Unreachable
from primacy.controller import aws, instance_store, read_cluster
from primacy.controller.replacement import host_of, zone_of
from primacy_base.common.cluster_status import ClusterStatus, MemberStatus
from primacy_base.common.ownership import ROLE, tag_of
from primacy_base.hosts import healthy
from primacy_base.inventory import defaults, derived, features, replicas, zones

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import InstanceTypeDef

VARIABLES = (
    *features.VARIABLES,
    *("primacy_cluster", "primacy_region", "primacy_store_table", "primacy_azs", "primacy_avoid_azs"),
    *("primacy_node_count", "primacy_app_host", "primacy_monitoring", "primacy_instance_types"),
    *("primacy_data_volume_gib", "postgresql_data_mount", "primacy_secrets_dir"),
    *("primacy_lose_unlogged_rows", "update_lose_logical_slots"),
)
VOTING_UNITS = {"db": "corosync", "quorum": "corosync-qnetd"}  # under Pacemaker, by role


@dataclass(frozen=True, slots=True)
class Settings:
    """The inventory's `VARIABLES`."""

    values: Mapping[str, Any]
    extra: Sequence[str] = ()  # ansible-playbook's -e options, which `values` includes

    @classmethod
    def read(cls, cluster: Cluster, extra: Sequence[str]) -> Settings:
        settings = cls(inventory_files.variables(cluster.inventory, VARIABLES, extra), extra)
        if not all(map(settings.get, ("primacy_cluster", "primacy_region", "primacy_azs"))):
            hint = "Name the cluster's inventory with -i or ANSIBLE_INVENTORY."
            raise Failure("NotConfigured", "primacy_cluster, primacy_region or primacy_azs is not set", hint)
        return settings

    def get(self, name: str) -> Any:
        value = self.values.get(name)
        return defaults.literals().get(name) if value is None else value

    def has(self, feature: str) -> bool:
        return feature in features.declared(self.values)

    @property
    def name(self) -> str:
        return str(self.get("primacy_cluster"))

    @property
    def region(self) -> str:
        return str(self.get("primacy_region"))

    @property
    def store_table(self) -> str:
        return str(self.get("primacy_store_table"))

    @property
    def secrets_dir(self) -> Path:
        return Path(self.get("primacy_secrets_dir") or "").expanduser()

    @property
    def avoided_zones(self) -> list[str]:
        return list(zones.avoided(self.get("primacy_avoid_azs")))

    @property
    def usable_zones(self) -> list[str]:
        return [zone for zone in self.get("primacy_azs") if zone not in self.avoided_zones]


@dataclass(frozen=True, slots=True)
class Survey:
    """The cluster at one moment."""

    settings: Settings
    ec2: EC2Client
    instances: Mapping[str, InstanceTypeDef]  # by host
    answering: frozenset[str]  # the hosts that SSH reaches
    informant: str  # the node that gave the status: the primary, if it answers
    status: ClusterStatus | None
    voting: frozenset[str] = frozenset()  # the answering hosts whose `VOTING_UNITS` run

    @property
    def primary(self) -> str:
        """The node that serves as primary or standby leader; empty if none is known to."""
        if not self.status or any(healthy.problems(self.status, [], routed=False)):
            return ""
        return self.status["holder"]

    @property
    def members(self) -> dict[str, MemberStatus]:
        return {member["name"]: member for member in self.status["members"]} if self.status else {}

    @property
    def on_instance_store(self) -> bool:
        """True if the nodes' data is on instance store. Their tags count, whatever the inventory says."""
        is_declared = self.settings.has("instance-store")
        return is_declared or any(map(instance_store.holds_data, self.instances.values()))

    @property
    def node_zones(self) -> dict[str, str]:
        return {name: zone_of(self.instances[name]) for name in self.with_role("db") if name.startswith("db")}

    @property
    def voters(self) -> list[str]:
        """The hosts that should vote under Pacemaker. A quorum host of the user's stands in for quorum1."""
        nodes = [name for name in self.planned() if name.startswith("db")]
        quorum_host = min(self.with_role("quorum"), default="quorum1")  # as pacemaker_quorum_address chooses
        return [*nodes, quorum_host] if len(nodes) == 2 else nodes

    def with_role(self, role: str) -> list[str]:
        return [name for name, one in self.instances.items() if tag_of(one, ROLE) == role]

    def is_healthy(self, node: str) -> bool:
        return node in self.members and self.members[node]["state"] in healthy.HEALTHY

    def planned(self) -> dict[str, str]:
        """Return the role of each host that site.yml launches if it is missing."""
        settings = self.settings
        count = int(settings.get("primacy_node_count"))
        first = self._first_number("db")
        roles = {f"db{number}": "db" for number in range(first, first + count)}

        most_replicas = replicas.policy(settings.get("primacy_replicas"))["max"]
        first = self._first_number("read")
        roles |= {f"read{number}": "db" for number in range(first, first + most_replicas)}

        if settings.get("primacy_egress") == "nat-instances":
            used = [zone for zone in settings.usable_zones if zone in self.node_zones.values()]
            roles |= {f"nat-{zone[-1]}": "nat" for zone in used}
        has_host = {
            "app": features.is_true(settings.get("primacy_app_host")),
            "mon": "prometheus" in str(settings.get("primacy_monitoring")).lower(),
            "quorum": settings.has("pacemaker")
            and count == 2
            and set(self.with_role("quorum")) <= {"quorum1"},
        }
        return roles | {f"{role}1": role for role, has in has_host.items() if has}

    def _first_number(self, prefix: str) -> int:
        """Return 1, or 201 in the second generation. Old releases' replicas begin with 1 in any."""
        for start in (prefix, "db"):
            numbers = [name.removeprefix(start) for name in self.with_role("db")]
            for number in filter(str.isdigit, numbers):
                return int(number) // 100 * 100 + 1

        generation = derived.recorded_generation(self.settings.secrets_dir)
        return 1 if generation == 1 else generation * 100 + 1


def take_survey(cluster: Cluster, settings: Settings) -> Survey:
    """Ask EC2, and then all hosts at once, except those in avoided zones."""
    ec2 = aws.client("ec2", settings.region)
    instances = {host_of(one): one for one in read_cluster.instances(ec2, settings.name) if host_of(one)}
    cluster.close()  # a name may have passed to another instance
    cluster.reload()

    has_nodes = any(tag_of(one, ROLE) == "db" for one in instances.values())
    expected = {name for name, one in instances.items() if should_answer(one, settings)}
    hosts = [host for host in cluster.hosts if host.name in expected] if has_nodes else []
    outcomes = cluster.on_each(hosts, lambda host: _ask(cluster, host))
    answers = {host.name: outcome for host, outcome in outcomes if not isinstance(outcome, Failure)}

    statuses = {name: status for name, status in answers.items() if status}
    ranks = {name: (status["epoch"] or 0, status["holder"] == name) for name, status in statuses.items()}
    informant = max(sorted(ranks), key=ranks.__getitem__, default="")
    answering = [host for host in hosts if host.name in answers]
    voting = _voting(cluster, answering) if settings.has("pacemaker") else frozenset()
    return Survey(settings, ec2, instances, frozenset(answers), informant, statuses.get(informant), voting)


def _voting(cluster: Cluster, hosts: Sequence[Host]) -> frozenset[str]:
    """SSH proves no vote: a replacement may have stopped a host's Corosync, or not yet set it up."""
    outcomes = cluster.on_each(
        [host for host in hosts if host.group in VOTING_UNITS],
        lambda host: cluster.run(host, ["systemctl", "is-active", VOTING_UNITS[host.group]]),
    )
    return frozenset(host.name for host, done in outcomes if not isinstance(done, Failure) and done.ok)


def should_answer(instance: InstanceTypeDef, settings: Settings) -> bool:
    return instance["State"]["Name"] == "running" and zone_of(instance) not in settings.avoided_zones


def _ask(cluster: Cluster, host: Host) -> ClusterStatus | None:
    """Return the status of the host's agent, if one answers. Raises Unreachable."""
    try:
        cluster.run(host, ["true"])
    except Unreachable:  # one dropped tunnel does not make a host dead
        cluster.run(host, ["true"])

    if host.group == "db":
        with contextlib.suppress(Failure):
            return status_on(cluster, host)
    return None
