"""Measure the overhead of the agents and the gate: pgbench throughput with both and with neither."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from failover_agent.adapters.linux.gate_table import TABLE
from rehearsal.benchmarks.series import Reading, pair
from rehearsal.clients import load
from rehearsal.cluster import Cluster
from rehearsal.scenarios.faults import frozen_agent
from rehearsal.waiting import wait_for

# Keep the rest of the table: it redirects standbys to PostgreSQL's port, and commits wait for them.
NO_GATE = "; ".join(f"flush chain {TABLE} {chain}" for chain in ("input", "output", "strays"))


def measure(cluster: Cluster, nodes: int, runs: int) -> Iterator[Reading]:
    load.prepare(cluster)
    for _ in range(runs):
        load.per_second(cluster, load.WARM_S)
        guarded = load.per_second(cluster)
        with _unguarded(cluster, nodes):
            bare = load.per_second(cluster)
        yield from pair("agents and gate", bare, guarded)


@contextmanager
def _unguarded(cluster: Cluster, nodes: int) -> Iterator[None]:
    """Freeze the agents and flush the gate. On waking, they restore the gate and start a new epoch."""
    before = cluster.wait_until_healthy(nodes)
    standbys_first = sorted(cluster.nodes(), key=lambda node: node == before["holder"])
    with ExitStack() as frozen:
        for node in standbys_first:
            frozen.enter_context(frozen_agent(cluster, node))
        for node in standbys_first:
            cluster.lab.execute(node, "nft", NO_GATE)
        yield
    wait_for("a new epoch", lambda: (cluster.status() or before)["epoch"] > before["epoch"], timeout_s=120)
    cluster.wait_until_healthy(nodes)
