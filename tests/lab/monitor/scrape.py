"""Reads the metrics of a node's monitor, by name and label values."""

from prometheus_client.parser import text_string_to_metric_families

from rehearsal.cluster import Cluster
from tests.lab.monitor import troubles


def metrics(cluster: Cluster, node: str) -> dict[tuple[str, ...], float]:
    read = "from primacy.node.monitor.client import *; print(read_socket(SOCKET,'/metrics',30)[1].decode())"
    families = text_string_to_metric_families(cluster.lab.execute(node, troubles.PYTHON, "-c", read))
    return {(s.name, *s.labels.values()): s.value for family in families for s in family.samples}
