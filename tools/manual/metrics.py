"""docs/reference/metrics.md, from the metrics of the agent, the monitor, the backups and the pool watch."""

from __future__ import annotations

import ast
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from prometheus_client import core
from prometheus_client.parser import text_string_to_metric_families

from failover_agent.adapters.http import metrics
from failover_agent.core.backup.archiving import Archiving
from failover_agent.core.model import NodeReport, Server, ServerState, SyncProgress
from manual.table import table
from primacy.node import monitor
from primacy.node.backup import record
from primacy.node.monitor import metrics as joined
from primacy.node.monitor.alerts import partner
from primacy_base.hosts.pool_watch import waiting
from primacy_base.hosts.update import pending as updates

PAGE = """\
# Metrics

The monitor's `/metrics` has all of these. [Monitoring](../how-to/monitoring.md) explains how to collect them,
and [Alerts](alerts.md) lists the values of `primacy_alert`. A value that is unknown is absent.
"""
PARTNER_FIELDS = ("cluster", "region", "state", *(key for key, _, _ in partner.GAUGES))


def page() -> str:
    # A primary that archives WAL and has synchronous standbys exposes every metric.
    server = Server(ServerState.PRIMARY, "7", 1, 100, 100, False)
    report = NodeReport("db1", "a", "i-1", server, 1, True, sync=SyncProgress(), archiving=Archiving("", 1))
    report = replace(report, staleness_s=0)  # except this one of a standby
    checks = (record.CHECKED.format(kind=k, what=what, ended=0, failed=0) for k, what in record.WHAT.items())
    sources = {
        "Agent, also at its own `/metrics`": metrics.text(report).decode(),
        "Monitor": joined.exposition({"agent": [], "monitor": list(_of_the_monitor())}).decode(),
        "Backups, also in a file for node_exporter": record.TEXT.format(last=0, failures=0, gap=0)
        + "".join(checks),
        "Poolers, also in a file for node_exporter": waiting.TEXT.format(waiting=0)
        + waiting.EXPIRY_TEXT.format(at=0),
        "Updates, also in a file for node_exporter": updates.exposition(
            defaultdict(list, first_checked_at=0)
        ),
    }
    return PAGE + "".join(f"\n## {title}\n\n{_table(text)}" for title, text in sources.items())


def _of_the_monitor() -> Iterator[core.Metric]:
    """Yield every family. Parts that need a running monitor are read from their source."""
    yield from joined.of_database({"volumes": {}, "postgres": defaultdict(int, slots=[], pending_restart=[])})
    yield from partner.metrics(dict.fromkeys(PARTNER_FIELDS, "0") | {"witness": "reachable"})
    for path in sorted(Path(monitor.__file__).parent.rglob("*.py")):
        for node in ast.walk(ast.parse(path.read_text())):
            match node:
                case ast.Call(ast.Name(kind), [ast.Constant(str(name)), ast.Constant(str(meaning)), *_]):
                    if kind.endswith("MetricFamily"):
                        yield getattr(core, kind)(name, meaning)
                    elif kind == "gauge":
                        yield core.GaugeMetricFamily(name, meaning)


def _table(exposition: str) -> str:
    rows = (
        (f"`{f.name}{'_total' if f.type == 'counter' else ''}`", f.type, f"{f.documentation}.")
        for f in text_string_to_metric_families(exposition)
    )
    return table(("name", "type", "meaning"), rows)
