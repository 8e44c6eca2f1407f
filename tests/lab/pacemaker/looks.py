"""What Pacemaker and the agents show of a cluster on lab hosts."""

from __future__ import annotations

import re

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for

SOON_S = 180.0


def shown(cluster: Cluster, node: str, check: bool = True) -> str:
    return cluster.lab.execute(node, "crm_mon", "--one-shot", check=check)


def wait_until_agreed(cluster: Cluster) -> str:
    """The cluster is whole, and Pacemaker sees it as it is. Its primary."""
    nodes = set(cluster.nodes())

    def agreed() -> str | None:
        primary = str(cluster.wait_until_healthy(len(nodes))["holder"])
        roles = dict(re.findall(r"(Promoted|Unpromoted): \[ (.*) \]", shown(cluster, primary, check=False)))
        wanted = {"Promoted": primary, "Unpromoted": " ".join(sorted(nodes - {primary}))}
        return primary if roles == wanted else None

    return wait_for("Pacemaker to agree with the agents", agreed, SOON_S, every_s=1)


def serving(cluster: Cluster) -> list[str]:
    """The nodes that accept a connection as a primary. A standby may be stopped or restarting."""
    return [n for n in cluster.lab.running("db") if cluster.try_query(n, "select pg_is_in_recovery()") == "f"]


def why_no_primary(cluster: Cluster, node: str) -> str:
    """Waits until `node` tells people that nobody has taken over."""

    def told() -> str | None:
        problems = (cluster.status_of(node) or {}).get("problems", ())
        return next((str(p["value"]) for p in problems if p["error"] == "NoPrimary"), None)

    return wait_for(f"{node} to say that there is no primary", told, SOON_S, every_s=1)


def runs_postgresql(cluster: Cluster, node: str) -> bool:
    return bool(cluster.lab.processes(node, "-x", "postgres"))


def promotions(cluster: Cluster, node: str, since: float) -> list[str]:
    """The lines in which the node's Pacemaker logs the result of an attempt to promote it."""
    journal = cluster.journal(node, since, unit="pacemaker")
    return re.findall(f"Result of promote operation for postgresql on {node}: .*", journal)
