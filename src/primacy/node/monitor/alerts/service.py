"""The alerts on a primary that runs, but serves its clients badly. Pure.

One bad link does not tell which of its ends is sick. So a node is named when all that test it agree.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping

from primacy.node.monitor import pair
from primacy.node.monitor.alerts.alert import Alert
from primacy.node.monitor.alerts.conditions import (
    Finding,
    Findings,
    Json,
    Seen,
    answers_only_heartbeats,
    needs,
    on_this_node,
)
from primacy_base.common.cluster_status import ClusterStatus, MemberStatus

SLOW_STORE_S = 0.5  # DynamoDB normally answers within milliseconds


def writer_connections_failing(seen: Seen, limit_s: float) -> Findings:
    return _connections_failing(seen, limit_s, of_poolers=False)


def pooler_connections_failing(seen: Seen, limit_s: float) -> Findings:
    return _connections_failing(seen, limit_s, of_poolers=True)


def _connections_failing(seen: Seen, limit_s: float, *, of_poolers: bool) -> Findings:
    if seen.cluster is None or _is_silent_holder(seen.cluster):
        return None
    if not pair.head(seen.cluster):  # `no-primary` reports it
        return []

    by_target: dict[tuple[str, str], dict[str, Json]] = defaultdict(dict)
    for observer, results in sorted(seen.connections.items()):
        for result in results:
            if result["pooler"] == of_poolers:
                by_target[result["node"], result["place"]][observer] = result

    return [
        Finding(node, f"new connections to {place} {_outcomes(results)}", place)
        for (node, place), results in by_target.items()
        if all(result["error"] or result["slowest_s"] > limit_s for result in results.values())
    ]


def _outcomes(results: Mapping[str, Json]) -> str:
    def outcome(result: Json) -> str:
        return result["error"].lower() or f"{result['slowest_s']:.1f} s"

    return ", ".join(f"from {observer}: {outcome(result)}" for observer, result in results.items())


def _is_silent_holder(cluster: ClusterStatus) -> bool:
    return any(m["name"] == cluster.get("holder") and m["state"] == "silent" for m in cluster["members"])


@needs("cluster")
def network_unreliable(seen: Seen, cluster: ClusterStatus, percent: float) -> Findings:
    """Judge the holder's links. A member that answers no heartbeat at all raises `node-down` instead."""
    if _is_silent_holder(cluster):
        return None

    linked = [member for member in cluster["members"] if member.get("heartbeat_loss", 1) < 1]
    faults = {member["name"]: fault for member in linked if (fault := _fault(seen, member, percent))}
    if not faults or len(faults) < len(linked):
        return [Finding(name, f"{cluster['holder']}'s link to {name}: {why}") for name, why in faults.items()]

    holder = cluster["holder"]
    detail = "; ".join(f"{holder}'s link to {name}: {why}" for name, why in faults.items())
    return [Finding(holder if len(faults) > 1 else "", detail)]


def _fault(seen: Seen, member: MemberStatus, percent: float) -> str:
    lost = 100 * member["heartbeat_loss"]
    if lost > percent:
        return f"{lost:.0f} % of heartbeats are lost"
    return "heartbeats pass, but requests do not" if answers_only_heartbeats(seen, member) else ""


@needs("status")
def commits_unreplicated(seen: Seen, status: ClusterStatus, _: float) -> Findings:
    others = [m["name"] for m in status["members"] if m["name"] != seen.me and not m.get("replica")]
    sync = status["sync"]
    if not sync or not others or pair.head(status) != seen.me or pair.is_standby_cluster(status):
        return []
    return on_this_node(seen, sync["k"] == 0, f"commits wait for none of {', '.join(others)}")


@needs("store_s")
def dynamodb_slow(seen: Seen, took_s: float, limit_s: float) -> Findings:
    return on_this_node(seen, took_s > limit_s, f"a read of the lease took {took_s:.1f} s")


ALERTS = (
    Alert(
        "writer-connections-failing",
        "critical",
        "New connections to the writer endpoint fail or are slow",
        "Check the route in `primacy status`. If it is right, run `primacy switchover` or, if that fails,"
        " `primacy failover --force`.",
        "the-primary-is-sick",
        writer_connections_failing,
        for_s=30,
        threshold=1,  # a lost SYN costs this much
        unit="s",
        shared=True,
    ),
    Alert(
        "pooler-connections-failing",
        "warning",
        "New connections to the pooler fail or are slow",
        "If clients are waiting, close idle ones or enlarge the pool. Otherwise restart the node's pooler.",
        "clients-wait-for-the-pooler",
        pooler_connections_failing,
        for_s=30,
        threshold=1,
        unit="s",
        shared=True,
    ),
    Alert(
        "network-unreliable",
        "warning",
        "A node's network loses packets",
        "If it is the primary, run `primacy switchover` or, if that fails, `primacy failover --force`. Then"
        " check its network, or stop and start it.",
        "the-primary-is-sick",
        network_unreliable,
        for_s=30,
        threshold=10,
        unit="%",
        shared=True,
    ),
    Alert(
        "commits-unreplicated",
        "warning",
        "The primary commits without a standby, so no node could take over without loss",
        "Bring a standby back. If the standbys run and reach each other, move the primary.",
        "the-primary-commits-alone",
        commits_unreplicated,
        for_s=30,
    ),
    Alert(
        "dynamodb-slow",
        "warning",
        "DynamoDB answers slowly, which delays a failover",
        "Keep all nodes running. If only one node reports it, check that node's network and load.",
        "dynamodb-is-unreachable",
        dynamodb_slow,
        for_s=60,
        threshold=SLOW_STORE_S,
        unit="s",
    ),
)
