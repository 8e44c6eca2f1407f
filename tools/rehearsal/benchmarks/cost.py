"""`./run measure --cost`: the agents' resource use and AWS charges on an idle cluster.

CPU time and memory are those of the unit's cgroup, so they include the agent's child processes.
"""

from __future__ import annotations

import re
import time
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_until

QUIET_S = 60.0
HOURS_A_MONTH = 730
# USD per call in us-east-1, as in docs/reference/iam-ports-costs.md. EC2 calls are free.
PRICES = {"dynamodb PutItem": 0.625e-6, "dynamodb GetItem": 0.125e-6, "dynamodb Query": 0.125e-6}

UNIT = "failover-agent.service"
USAGE = """
cd "$(find /sys/fs/cgroup -type d -name "$1" | head -n 1)" || exit 1
awk '$1 == "usage_usec" { print "cpu_us", $2 }' cpu.stat
cat $(find . -name cgroup.procs) | while read -r pid; do
    awk '/^Pss:/ { print "pss_kb", $2 }' "/proc/$pid/smaps_rollup"
    echo threads "$(ls "/proc/$pid/task" | wc -l)"
done 2>/dev/null
"""


@dataclass(frozen=True, slots=True)
class Usage:
    """A sample of the resource use of one agent and its children."""

    at: float
    cpu_s: float
    memory_mb: float
    threads: int


@dataclass(frozen=True, slots=True)
class NodeCost:
    node: str
    role: str
    cpu_percent: float  # of one core
    memory_mb: float
    threads: int


@dataclass(frozen=True, slots=True)
class Cost:
    seconds: float
    nodes: tuple[NodeCost, ...]
    calls_per_hour: dict[str, float]  # by service and action
    usd_per_month: float


def read_usage(text: str, at: float) -> Usage:
    """Parse the output of USAGE."""
    found = re.findall(r"^(\w+) (\d+)$", text, re.MULTILINE)
    total = {key: sum(int(value) for name, value in found if name == key) for key in dict(found)}
    return Usage(at, total["cpu_us"] / 1e6, total.get("pss_kb", 0) / 1024, total.get("threads", 0))


def between(node: str, role: str, before: Usage, after: Usage) -> NodeCost:
    percent = 100 * (after.cpu_s - before.cpu_s) / (after.at - before.at)
    return NodeCost(node, role, round(percent, 2), round(after.memory_mb, 1), after.threads)


def per_hour(
    calls: Iterable[Mapping[str, Any]], instances: Iterable[str], since: float, until: float
) -> dict[str, float]:
    """Return the hourly API calls of these instances, by service and action."""
    callers = frozenset(instances)
    made = Counter(
        f"{call['service']} {call['action']}"
        for call in calls
        if str(call["who"]).partition("/")[0] in callers and since <= float(call["at"]) < until
    )
    return {name: round(3600 * count / (until - since), 1) for name, count in sorted(made.items())}


def usd_per_month(calls_per_hour: Mapping[str, float]) -> float:
    hourly = sum(PRICES.get(name, 0.0) * count for name, count in calls_per_hour.items())
    return round(HOURS_A_MONTH * hourly, 2)


def measure(cluster: Cluster, nodes: int) -> Cost:
    """Measure a healthy, idle cluster for QUIET_S."""
    status = cluster.wait_until_healthy(nodes)
    roles = {member["name"]: str(member["role"]) for member in status["members"]}
    before = {node: usage(cluster, node) for node in roles}
    began = time.time()
    wait_until(began + QUIET_S)
    ended = time.time()
    after = {node: usage(cluster, node) for node in roles}
    instances = [cluster.lab.instance_id(node) for node in roles]
    calls = per_hour(cluster.lab.history(100_000), instances, began, ended)
    return Cost(
        round(ended - began, 1),
        tuple(between(node, role, before[node], after[node]) for node, role in sorted(roles.items())),
        calls,
        usd_per_month(calls),
    )


def usage(cluster: Cluster, node: str, unit: str = UNIT) -> Usage:
    text = cluster.lab.execute(node, "sh", "-c", USAGE, "sh", unit)
    return read_usage(text, time.monotonic())


HEAD = ("node", "CPU, % of a core", "memory, MB", "threads")


def rows(cost: Cost) -> list[tuple[str, ...]]:
    """Return one table row per node, with the columns of HEAD."""
    return [
        (f"{n.node}, {n.role}", f"{n.cpu_percent:.1f}", f"{n.memory_mb:.0f}", str(n.threads))
        for n in cost.nodes
    ]


def sentences(cost: Cost) -> list[str]:
    """Describe the AWS calls and their price."""
    calls = ", ".join(f"{name} {count:.0f}" for name, count in cost.calls_per_hour.items())
    return [f"AWS calls per hour, all nodes: {calls}. They cost {cost.usd_per_month:.2f} USD a month."]
