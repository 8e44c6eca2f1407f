"""`./run measure --resets`: how soon after its address has moved a client learns that its node is lost (R2).

The sessions have no keepalives, and are opened a moment before the power loss, so no report names them.
"""

from __future__ import annotations

import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from failover_agent.core.timings import PROFILES
from rehearsal.benchmarks.series import Reading
from rehearsal.clients import stranded
from rehearsal.clients.program import text_of
from rehearsal.clients.recorder import DEFAULT_SETTINGS
from rehearsal.cluster import Cluster
from rehearsal.errors import RehearsalError
from rehearsal.scenarios.steps import give_power_back
from rehearsal.waiting import wait_for, wait_until

POOL_VIP = "172.16.52.3"
ENDPOINTS = ("writer", "reader", "pool")
KINDS = ("idle", "waiting", "sending")
GIVEN_UP_S = 60.0
TTL_S = PROFILES["balanced"].ttl_s  # a node that has just rejoined does not vote for this long (P1)

Client = Callable[[str], Sequence[str]]  # returns the command that behaves like `stranded` at an endpoint


def measure(cluster: Cluster, nodes: int, runs: int) -> Iterator[Reading]:
    for endpoint in ENDPOINTS:
        for _ in range(runs):
            (delays_s,) = after_the_move_s(cluster, nodes, endpoint, [psycopg(cluster)])
            yield Reading(
                f"last session at the {endpoint} address reset after its move, ms", 1000 * max(delays_s)
            )


def psycopg(cluster: Cluster) -> Client:
    words = ("exec", cluster.app, "--", "python3", "-uc", text_of(stranded))
    return lambda endpoint: cluster.lab.command(*words, f"service={endpoint} {DEFAULT_SETTINGS}")


def after_the_move_s(
    cluster: Cluster, nodes: int, endpoint: str, clients: Sequence[Client]
) -> list[list[float]]:
    """Cut the power of the node that serves the endpoint. Return each client's delays, in order of KINDS."""
    cluster.wait_until_healthy(nodes)
    wait_until(time.time() + TTL_S)
    vip, victim = wait_for(f"the {endpoint} address to settle", lambda: _target(cluster, endpoint), 120)
    pipe = subprocess.PIPE
    limit = ("timeout", f"{GIVEN_UP_S:g}")
    started = [
        subprocess.Popen([*limit, *one(endpoint)], stdin=pipe, stdout=pipe, text=True) for one in clients
    ]
    try:
        for client in started:
            _expect(client, "ready")
        fault_at = time.time()
        cluster.lab.fault("crash", victim)
        for client in started:
            print(file=client.stdin, flush=True)
        failed = [dict(_expect(client, *KINDS) for _ in KINDS) for client in started]
    finally:
        for client in started:
            client.terminate()
            client.communicate()
        give_power_back(cluster.lab, victim)
    moved_at = _moved_at(cluster, vip, fault_at)
    return [[float(times[kind]) - moved_at for kind in KINDS] for times in failed]


def _expect(client: subprocess.Popen[str], *words: str) -> tuple[str, str]:
    assert client.stdout is not None, "opened as a pipe"
    word, _, rest = client.stdout.readline().strip().partition(" ")
    if word not in words:
        raise RehearsalError(
            f"a client did not report {' or '.join(words)} within {GIVEN_UP_S:g} s",
            hint="Look for `clients-tickled` in the primary's journal.",
        )
    return word, rest


def _target(cluster: Cluster, name: str) -> tuple[str, str] | None:
    """Return the address and the node that serves the application's zone, unless it is about to move."""
    if (status := cluster.status()) is None:
        return None
    az = next(host["az"] for host in cluster.lab.hosts() if host["name"] == cluster.app)
    for endpoint in (one for one in status["endpoints"] if one["name"] == name):
        if endpoint["leads_to"] == "primary":
            return endpoint["vip"], endpoint["target"]
        for zone in (one for one in endpoint["zones"] if one["az"] == az):
            is_settled = zone["because"].startswith("a ") and ";" not in zone["because"]
            return (endpoint["vip"], zone["node"]) if is_settled else None
    return None


def _moved_at(cluster: Cluster, vip: str, since: float) -> float:
    """Return when EC2 received the first change of the address's routes, which is before any took effect."""

    def moves(call: dict[str, Any]) -> bool:
        return call["action"] == "ReplaceRoute" and f"{vip}/32" in call["parameters"].values()

    return min(float(call["at"]) for call in cluster.lab.history(5000) if call["at"] >= since and moves(call))
