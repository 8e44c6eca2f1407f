"""docs/reference/metrics.md, from what an agent answers at `/metrics`."""

from __future__ import annotations

from prometheus_client.parser import text_string_to_metric_families

from failover_agent.adapters.http import metrics
from failover_agent.core.backup.archiving import Archiving
from failover_agent.core.model import NodeReport, Server, ServerState, SyncProgress
from manual.table import table

PAGE = """\
# Metrics

What an agent shows of its own node at `/metrics`. How to collect them, and which to alert on:
[monitoring](../how-to/monitoring.md).

"""


def page() -> str:
    # A primary that archives, and whose commits wait for standbys, has all that there are.
    server = Server(ServerState.PRIMARY, "7", 1, 100, 100, False)
    report = NodeReport("db1", "a", "i-1", server, 1, True, sync=SyncProgress(), archiving=Archiving("", 1))
    families = text_string_to_metric_families(metrics.text(report).decode())
    rows = ((f"`{_name(f.name, f.type)}`", f.type, f"{f.documentation}.") for f in families)
    return PAGE + table(("name", "type", "meaning"), rows)


def _name(family: str, kind: str) -> str:
    """As a query must spell it."""
    return f"{family}_total" if kind == "counter" else family
