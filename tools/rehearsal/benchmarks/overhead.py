"""What agents and gate take from clients: the same transactions with both, and with neither."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from failover_agent.adapters.linux.gate_table import TABLE
from rehearsal.benchmarks.series import Reading, pair
from rehearsal.clients import load
from rehearsal.cluster import Cluster
from rehearsal.scenarios.faults import frozen_agent
from rehearsal.waiting import wait_for

# The rest of the table leads standbys to PostgreSQL's port: without it no commit would be confirmed.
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
    """The agents wake up to a lease that has ended, put their tables back, and begin an epoch."""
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
