"""The alerts and metrics of a pair of clusters, and of the writer's DNS name."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from prometheus_client.core import GaugeMetricFamily, InfoMetricFamily, Metric

from primacy.node.monitor.alerts.alert import Alert
from primacy.node.monitor.alerts.conditions import Condition, Finding, Findings, Json, Seen, needs, reported
from primacy_base.common.units import duration, size

PAIRED = ("writer", "standby", "taking over")
GAUGES = (
    ("term", "partner_term", "The pair's term, which rises whenever the other cluster becomes the writer"),
    ("reachable", "partner_reachable", "1 if an agent of the partner answers this node"),
    ("streaming", "partner_streaming", "1 while the standby leader streams from the writer's primary"),
    ("lag_bytes", "partner_lag_bytes", "WAL of the writer that the standby leader has not replayed"),
    ("lag_s", "partner_lag_seconds", "How far the standby leader's replay is behind the writer"),
    ("witness_reachable", "witness_reachable", "1 if the witness answers this node"),
    ("permission_s", "write_permission_seconds", "Time until the writer's write permission expires"),
)


def metrics(partner: Json | None) -> Iterator[Metric]:
    """Yield what is known of the pair; nothing without a partner."""
    if not partner:
        return
    labels = {"partner": partner["cluster"], "partner_region": partner["region"], "state": partner["state"]}
    yield InfoMetricFamily("primacy_partner", "The partner, and this cluster's state in the pair", labels)
    facts = {**partner, "witness_reachable": {"reachable": 1, "unreachable": 0}.get(partner["witness"])}
    for key, name, meaning in GAUGES:
        if facts[key] is not None:
            yield GaugeMetricFamily(f"primacy_{name}", meaning, value=float(facts[key]))


def _in_state(*states: str) -> Callable[[Callable[[Seen, Json, float], Findings]], Condition]:
    """Pass the partner to a condition while this cluster is in one of `states`. A replica takes no part."""

    def decorate(check: Callable[[Seen, Json, float], Findings]) -> Condition:
        def condition(seen: Seen, threshold: float) -> Findings:
            if seen.partner is None:
                return None
            applies = seen.partner.get("state") in states and seen.me not in seen.replicas
            return check(seen, seen.partner, threshold) if applies else []

        return condition

    return decorate


def _unreachable(seen: Seen, partner: Json, _: float) -> Findings:
    lasting = f" for {duration(partner['silent_s'])}" if partner["silent_s"] else ""
    detail = f"no agent of {partner['cluster']} in {partner['region']} has answered {seen.me}{lasting}"
    return [] if partner["reachable"] else [Finding("", detail)]


@_in_state(*PAIRED)
def _witness_unreachable(seen: Seen, partner: Json, _: float) -> Findings:
    detail = f"the witness does not answer {seen.me}"
    return [Finding("", detail)] if partner["witness"] == "unreachable" else []


@_in_state("writer")
def _no_write_permission(seen: Seen, partner: Json, _: float) -> Findings:
    expired = partner["permission_s"] is not None and partner["permission_s"] <= 0
    detail = f"{seen.me} cannot confirm that term {partner['term']} is still the latest"
    return [Finding("", detail)] if expired else []


@_in_state("writer", "standby")
def _not_streaming(_seen: Seen, partner: Json, _: float) -> Findings:
    if partner.get("first_copy"):
        return []
    if partner["streaming"] is None:  # a standby cluster reports its missing leader as `no-primary`
        is_leaderless = partner["state"] == "writer" and partner["reachable"]
        return [Finding("", f"{partner['cluster']} has no standby leader")] if is_leaderless else None
    detail = f"the standby cluster receives no WAL from {partner['writer']}"
    return [] if partner["streaming"] else [Finding("", detail)]


@_in_state("writer", "standby")
def _lag(_seen: Seen, partner: Json, limit_s: float) -> Findings:
    if partner["lag_s"] is None:
        return None
    wal = f" and {size(partner['lag_bytes'])} of WAL" if partner["lag_bytes"] else ""
    detail = f"the standby cluster is {duration(partner['lag_s'])}{wal} behind {partner['writer']}"
    return [Finding("", detail)] if partner["lag_s"] > limit_s else []


@needs("writer_dns")
def _writer_dns_failing(seen: Seen, problem: str, _: float) -> Findings:
    return [Finding(seen.me, problem)] if problem else []


ALERTS = (
    Alert(
        "source-promoted",
        "critical",
        "The source of a physical migration has a primary again, so both sides may accept writes",
        "Keep the clients from the source at once. Then run `primacy explain SourcePromoted`.",
        "a-migration-is-stalled",
        reported("SourcePromoted"),
        for_s=5,  # one look may span a `back` and the source's promotion
    ),
    Alert(
        "detach-incomplete",
        "critical",
        "A detach from a lost partner was interrupted, and neither cluster accepts writes",
        "Run `primacy region detach --partner-is-gone` again.",
        "the-partner-or-the-witness-is-unreachable",
        reported("DetachIncomplete"),
        for_s=60,  # longer than the command takes
    ),
    Alert(
        "slot-given-up",
        "warning",
        "A replication slot was given up to protect the volume, and its consumer may have to start over",
        "Run `primacy status --node NODE`. Bring the consumer back, or grow the volumes.",
        "the-standby-cluster-lags",
        reported("SlotGivenUp"),
    ),
    Alert(
        "writer-dns-failing",
        "warning",
        "The primary cannot check or change the writer's DNS name, which may point to another node",
        "Check the node's egress and IAM role. Meanwhile, clients can connect by a list of all nodes.",
        "clients-cannot-connect",
        _writer_dns_failing,
        for_s=30,
    ),
    Alert(
        "no-write-permission",
        "critical",
        "The writer reaches neither its partner nor the witness, and has stopped serving",
        "Repair the peering or the egress. Writes resume as soon as either answers.",
        "the-partner-or-the-witness-is-unreachable",
        _no_write_permission,
        for_s=10,
        shared=True,
    ),
    Alert(
        "writer-unreachable",
        "critical",
        "The standby cluster cannot reach the writer",
        "Check the writer's region and the peering. If the region is lost: `primacy region takeover`.",
        "a-region-is-lost",
        _in_state("standby")(_unreachable),
        for_s=30,
        shared=True,
    ),
    Alert(
        "partner-unreachable",
        "warning",
        "The writer cannot reach its standby cluster",
        "Check the partner's instances and the peering. Until then, writes depend on the witness.",
        "the-partner-or-the-witness-is-unreachable",
        _in_state("writer")(_unreachable),
        for_s=30,
        shared=True,
    ),
    Alert(
        "witness-unreachable",
        "warning",
        "The witness is unreachable, so no takeover is possible",
        "Run `primacy doctor`, and check the egress. Until then, writes depend on the partner.",
        "the-partner-or-the-witness-is-unreachable",
        _witness_unreachable,
        for_s=60,
        shared=True,
    ),
    Alert(
        "partner-not-streaming",
        "warning",
        "The standby cluster is not streaming from the writer",
        "Wait if its standby leader is being rewound or cloned. Otherwise, run `primacy doctor --node NODE`.",
        "the-standby-cluster-lags",
        _not_streaming,
        for_s=60,
        shared=True,
    ),
    Alert(
        "partner-lag",
        "warning",
        "The standby cluster is behind the writer",
        "Look for long queries or a slow volume on the standby leader, and check the peering.",
        "the-standby-cluster-lags",
        _lag,
        for_s=30,
        threshold=30,
        unit="s",
        shared=True,
    ),
)
