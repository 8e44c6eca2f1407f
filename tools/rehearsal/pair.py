"""Two lab clusters in two regions that name each other as partners."""

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from ec2_lab.model import REGIONS
from primacy_base.common.cluster_status import ClusterStatus
from rehearsal import dead_ends
from rehearsal.cluster import ORDER_S, Cluster, ClusterSpec, Say, is_healthy
from rehearsal.errors import BuildFailed
from rehearsal.lab import Lab
from rehearsal.waiting import wait_for

NAMES = dict(zip(REGIONS, ("primacy", "primacy-dr"), strict=True))  # as in inventory/lab and lab-partner
WITNESS_REGION = "eu-north-1"
EGRESS = {"primacy_egress": "nat-gateway"}  # it needs no hosts
ROUND_TRIP_S = 0.07
SETTLE_S = 300.0


@dataclass(frozen=True, slots=True)
class Pair:
    first: Cluster  # it has the data before the pair is built
    second: Cluster

    @classmethod
    def in_lab(cls, name: str) -> Pair:
        labs = (Lab(name, region) for region in REGIONS)
        return cls(*(Cluster(lab, inventory=lab.inventory) for lab in labs))

    @property
    def both(self) -> tuple[Cluster, Cluster]:
        return self.first, self.second

    def other(self, cluster: Cluster) -> Cluster:
        return self.second if cluster == self.first else self.first

    def spec_of(self, cluster: Cluster, spec: ClusterSpec) -> ClusterSpec:
        """Return `spec` with the variables that name the cluster's partner."""
        far = self.other(cluster)
        secrets = "{{ primacy_secrets_dir | dirname }}/" + far.lab.secrets.name
        partner = {"cluster": name_of(far), "region": far.lab.region, "secrets_dir": secrets}
        paired = {"primacy_partner": partner, "primacy_witness_region": WITNESS_REGION}
        return replace(spec, variables={**spec.variables, **paired})

    def join(self, spec: ClusterSpec, say: Say, logs: Path) -> None:
        """Build the second cluster as the partner of the running first one."""
        first, second = self.both
        runs = ((first, "provision.yml"), (second, "site.yml"), (first, "site.yml"), (second, "site.yml"))
        for number, (cluster, playbook) in enumerate(runs, start=1):
            log = logs / f"{cluster.lab.name}-pair-{number}.log"
            cluster.play(playbook, self.spec_of(cluster, spec), say, log)

    def fault(self, *words: str) -> None:
        """Inject a fault between the regions, as in `fault("peering", "down")`."""
        self.first.lab.fault(*words)

    def wait_until_healthy(self, nodes: int, writer: Cluster | None = None) -> tuple[Cluster, Cluster]:
        """Wait until all nodes stream, across the peering too. Returns the writer and the standby cluster."""

        def healthy() -> tuple[Cluster, Cluster] | None:
            seen = {cluster: cluster.status() for cluster in self.both}
            for one in (writer,) if writer else self.both:
                ours, theirs = seen[one], seen[self.other(one)]
                if ours and theirs and _writes(ours, nodes) and follows(theirs, nodes):
                    return one, self.other(one)
            return None

        checks = [cluster.needs(nodes) for cluster in self.both]

        def check() -> None:
            for one in checks:
                one()

        return wait_for("a writer and a standby cluster that streams from it", healthy, SETTLE_S, 0.5, check)

    def switch_over(self, to: Cluster) -> dict[str, Any]:
        """Request a switchover until it is accepted: a standby leader that has just started is refused."""

        def accepted() -> dict[str, Any] | None:
            try:
                return region(to, "switchover", "--to", name_of(to), "--yes", "--reason", "a rehearsal")
            except BuildFailed as refused:
                dead_ends.retry_after(refused)
                return None

        return wait_for(f"a switchover to {name_of(to)} to be accepted", accepted, ORDER_S, 1, to.needs())


def name_of(cluster: Cluster) -> str:
    return NAMES[cluster.lab.region]


def region(cluster: Cluster, *words: str, check: bool = True) -> dict[str, Any]:
    """Run `failoverctl region` on a running node, and return its JSON. Raises BuildFailed."""
    command = ("failoverctl", "region", *words, "--json")
    said = cluster.lab.execute(cluster.lab.running("db")[0], *command, timeout_s=ORDER_S, check=check)
    found: dict[str, Any] = json.loads(said)
    return found


def partner(cluster: Cluster) -> dict[str, Any]:
    """Return the `partner` of the cluster's status; empty while no agent responds."""
    status = cluster.status()
    return dict(status.get("partner") or {}) if status else {}


def holder(cluster: Cluster) -> str:
    """Return the primary or the standby leader, waiting for one if necessary."""

    def found() -> str | None:
        status = cluster.status()
        return status["holder"] if status else None

    return wait_for("a holder", found, SETTLE_S, check=cluster.needs())


def follows(status: ClusterStatus, nodes: int) -> bool:
    """True if this is a standby cluster whose nodes all stream."""
    states = [member["state"] for member in status["members"] if not member.get("replica")]
    return _is(status, "standby") and states == ["streaming"] * nodes


def _writes(status: ClusterStatus, nodes: int) -> bool:
    return _is(status, "writer") and is_healthy(status, nodes)


def _is(status: ClusterStatus, state: str) -> bool:
    if not (seen := status.get("partner")):
        return False
    return seen["state"] == state and bool(seen["streaming"]) and seen["witness"] != "unreachable"
