"""Joins the metrics of all of a node's sources into one valid exposition, and exports the monitor's own."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path

from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.parser import text_string_to_metric_families

from primacy.node.monitor.alerts.table import ALERTS
from primacy.node.monitor.context import gauge
from primacy.node.monitor.pair import Json
from primacy_base.hosts.update import pending as updates

Families = Sequence[Metric] | None  # None: the source is silent or damaged

_POSTGRES = (
    ("connections", "connections", "Client connections"),
    ("max_connections", "max_connections", "The setting max_connections"),
    ("xid_age", "xid_age", "Age of the oldest unfrozen transaction ID in any database"),
    ("multixact_age", "multixact_age", "Age of the oldest multixact ID in any database"),
    ("replay_lag_s", "replay_lag_seconds", "How far a standby's replay is behind, including its delay"),
    ("replay_lag_bytes", "replay_lag_bytes", "WAL that a standby has received but not replayed"),
)
_SLOT = (
    ("active", "1 while the replication slot is in use"),
    ("retained_bytes", "WAL that the replication slot retains"),
    ("lost", "1 if WAL that the replication slot needs has been removed"),
)
_VOLUME = (("free_bytes", "Free space on the data or root volume"), ("size_bytes", "Size of the volume"))


def parse(text: bytes | None) -> Families:
    """Parse an exposition of our own metrics. Anything that Prometheus might reject makes it None."""
    if text is None or (text and not text.endswith(b"\n")):
        return None
    try:
        families = list(text_string_to_metric_families(text.decode()))
    except (ValueError, IndexError):
        return None
    series = [(s.name, *sorted(s.labels.items())) for family in families for s in family.samples]
    ours = all(family.name.startswith("primacy_") for family in families)
    return families if ours and len(series) == len(set(series)) else None


def read(path: Path) -> Families:
    """Parse a file. A missing one has no metrics: the node may have no pooler or backups."""
    try:
        return parse(path.read_bytes())
    except FileNotFoundError:
        return []
    except OSError:
        return None


def values(families: Families) -> dict[str, float] | None:
    """Return the samples that have no labels, by name."""
    if families is None:
        return None
    return {s.name: s.value for family in families for s in family.samples if not s.labels}


def exposition(sources: Mapping[str, Families]) -> bytes:
    """Render all sources, one of which is `agent`. Of two families with one name, the first is kept."""
    up = GaugeMetricFamily(
        "primacy_agent_up", "1 if the agent answers the monitor", sources["agent"] is not None
    )
    unreadable = {source: families is None for source, families in sources.items()}
    failing = gauge(
        "primacy_monitor_source_failing", "1 if a source of these metrics is unreadable", "source", unreadable
    )
    joined: dict[str, Metric] = {up.name: up, failing.name: failing}
    for families in sources.values():
        for family in families or ():
            joined.setdefault(family.name, family)
    registry = CollectorRegistry()
    registry.register(_Collector(joined.values()))
    return generate_latest(registry)


def of_alerts(raised: Iterable[Json]) -> Iterator[Metric]:
    names = {alert["name"] for alert in raised}
    yield gauge(
        "primacy_alert",
        "1 for each alert that this node's monitor has raised, by name",
        "name",
        {name: name in names for name in ALERTS},
    )


def of_database(facts: Json) -> Iterator[Metric]:
    """Yield the facts that are known. An unknown one is absent, never 0."""
    for key, meaning in _VOLUME:
        by_volume = {name: volume[key] for name, volume in facts["volumes"].items()}
        yield gauge(f"primacy_volume_{key}", meaning, "volume", by_volume)
    if (postgres := facts["postgres"]) is None:
        return
    for key, name, meaning in _POSTGRES:
        if postgres[key] is not None:
            yield GaugeMetricFamily(f"primacy_postgres_{name}", meaning, value=postgres[key])
    pending = len(postgres["pending_restart"])
    yield GaugeMetricFamily(
        "primacy_postgres_pending_restart", "Settings that await a restart", value=pending
    )
    yield CounterMetricFamily(
        "primacy_archive_segments_total",
        "WAL segments that this node has archived since its monitor started",
        value=postgres["archived_segments"],
    )
    for key, meaning in _SLOT:
        yield gauge(f"primacy_slot_{key}", meaning, "slot", {s["name"]: s[key] for s in postgres["slots"]})


def of_updates(due: Json | None) -> Families:
    """Return the metrics of pending updates; there are none before the host's first check."""
    return None if due is None else parse(updates.exposition(due).encode() if due else b"")


class _Collector:
    def __init__(self, families: Iterable[Metric]) -> None:
        self._families = families

    def collect(self) -> Iterable[Metric]:
        return self._families
