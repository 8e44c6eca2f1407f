"""Measure what the agent and the gate cost a busy primary: CPU time per transaction with and without them.

The pairs are short and alternate their order, because the machine's speed drifts by more than they differ.
They count the primary's PostgreSQL and agent, and the kernel's time for packets, but not the lab's AWS.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass

from failover_agent.adapters.linux import forwarding, syn_copies
from failover_agent.adapters.linux.gate_table import TABLE
from rehearsal.benchmarks.cost import UNIT
from rehearsal.benchmarks.series import Reading, pair
from rehearsal.clients import load
from rehearsal.cluster import Cluster
from rehearsal.scenarios.faults import POSTGRES_UNIT, frozen_agent
from rehearsal.waiting import wait_for, wait_until

PAIRS = 20  # at least
COUNT_S = 2  # a frozen agent must wake before its lease expires
SETTLE_S = 2.0  # after it wakes, it catches up and restores the gate
# Keep the rest of the gate's table: it redirects standbys to PostgreSQL's port, and commits wait for them.
NO_GATE = "; ".join(f"flush chain {TABLE} {chain}" for chain in ("input", "output", "strays"))
OTHER_TABLES = (forwarding.TABLE, syn_copies.TABLE)
CPU_US = """
for unit; do grep -h usage_usec "/sys/fs/cgroup$(systemctl show -P ControlGroup "$unit")/cpu.stat"; done
awk '$1 == "cpu" { print "softirq", $8 * 10000 }' /proc/stat
"""


@dataclass(frozen=True, slots=True)
class Sample:
    """CPU time per transaction, and the throughput."""

    postgres_us: float
    agent_us: float
    kernel_us: float
    per_second: float

    @property
    def total_us(self) -> float:
        return self.postgres_us + self.agent_us + self.kernel_us


def measure(cluster: Cluster, nodes: int, runs: int) -> Iterator[Reading]:
    load.prepare(cluster)
    load.per_second(cluster, load.WARM_S)
    primary = cluster.wait_until_healthy(nodes)["holder"]
    cluster.order(primary, "pause")
    try:
        for number in range(max(runs, PAIRS)):
            both = {
                is_bare: _sample(cluster, primary, is_bare) for is_bare in (number % 2 == 0, number % 2 == 1)
            }
            yield from compare(both[True], both[False])
    finally:
        cluster.order(primary, "resume")


def compare(bare: Sample, guarded: Sample) -> Iterator[Reading]:
    yield from pair("agents and gate", bare.per_second, guarded.per_second)
    yield Reading("CPU time per transaction without agent and gate, µs", bare.total_us)
    yield Reading("CPU time added by agent and gate, %", 100 * (guarded.total_us / bare.total_us - 1))
    yield Reading("CPU time of the agent's own processes, %", 100 * guarded.agent_us / guarded.total_us)


def _sample(cluster: Cluster, primary: str, is_bare: bool) -> Sample:
    def used_us() -> list[int]:
        text = cluster.lab.execute(primary, "sh", "-c", CPU_US, "sh", POSTGRES_UNIT, UNIT)
        return [int(float(value)) for value in re.findall(r"^\w+ (\S+)$", text, re.MULTILINE)]

    with ExitStack() as stack:
        if is_bare:
            stack.enter_context(_unguarded(cluster, primary))
        before = used_us()
        per_second = load.per_second(cluster, COUNT_S)
        postgres, agent, kernel = (
            (b - a) / (per_second * COUNT_S) for a, b in zip(before, used_us(), strict=True)
        )
    return Sample(postgres, agent, kernel, per_second)


@contextmanager
def _unguarded(cluster: Cluster, primary: str) -> Iterator[None]:
    """Freeze the primary's agent, and take its rules out of the packets' path."""

    def set_flags(flags: str) -> None:
        for table in OTHER_TABLES:
            cluster.lab.execute(primary, "nft", f"add table {table} {{ {flags} }}")

    with frozen_agent(cluster, primary):
        cluster.lab.execute(primary, "nft", NO_GATE)
        set_flags("flags dormant;")
        yield
        set_flags("")
    wait_until(time.time() + SETTLE_S)
    answers = ("psql", "-XAtqc", "select 1", "service=writer")
    wait_for("the gate to open", lambda: cluster.lab.execute(cluster.app, *answers, check=False).strip(), 120)
