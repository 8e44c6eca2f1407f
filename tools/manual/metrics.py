"""docs/reference/metrics.md, from the metrics of the agent, the backups and the pool watch."""

from __future__ import annotations

from prometheus_client.parser import text_string_to_metric_families

from failover_agent.adapters.http import metrics
from failover_agent.backup import record
from failover_agent.core.backup.archiving import Archiving
from failover_agent.core.model import NodeReport, Server, ServerState, SyncProgress
from failover_agent.pool_watch import waiting
from manual.table import table

PAGE = """\
# Metrics

[Monitoring](../how-to/monitoring.md) explains how to collect them and which to alert on.
"""


def page() -> str:
    # A primary that archives WAL and has synchronous standbys exposes every metric.
    server = Server(ServerState.PRIMARY, "7", 1, 100, 100, False)
    report = NodeReport("db1", "a", "i-1", server, 1, True, sync=SyncProgress(), archiving=Archiving("", 1))
    checks = (record.CHECKED.format(kind=k, what=what, ended=0, failed=0) for k, what in record.WHAT.items())
    sources = {
        "Agent, at `/metrics`": metrics.text(report).decode(),
        "Backups, in a file for node_exporter": record.TEXT.format(last=0, failures=0, gap=0)
        + "".join(checks),
        "Poolers, in a file for node_exporter": waiting.TEXT.format(waiting=0)
        + waiting.EXPIRY_TEXT.format(at=0),
    }
    return PAGE + "".join(f"\n## {title}\n\n{_table(text)}" for title, text in sources.items())


def _table(exposition: str) -> str:
    rows = (
        (f"`{f.name}{'_total' if f.type == 'counter' else ''}`", f.type, f"{f.documentation}.")
        for f in text_string_to_metric_families(exposition)
    )
    return table(("name", "type", "meaning"), rows)
