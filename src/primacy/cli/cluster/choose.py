"""Chooses the node on which a command runs: the primary, or else the next that answers."""

from __future__ import annotations

import json
import queue
import threading
from dataclasses import dataclass
from typing import cast

from failover_agent.paths import CONTROL_SOCKET
from primacy.cli.cluster import inventory
from primacy.cli.cluster.connection import (
    PATIENCE_S,
    STATUS,
    STATUS_TIMEOUT_S,
    Cluster,
    Host,
    Result,
    none_answers,
)
from primacy.cli.cluster.remote import answer_of
from primacy.cli.console.errors import Failure
from primacy_base.common.cluster_status import ClusterStatus

__all__ = [
    "PATIENCE_S",
    "STATUS",
    "STATUS_TIMEOUT_S",
    "Choice",
    "any_standby",
    "choose",
    "require_primary",
    "status_on",
]
HEAD_START_S = 1.0  # of the last known primary, before connections to the other nodes are opened
# Prints the agent's status without failoverctl's imports.
READ_STATUS = """
import socket, sys
agent = socket.socket(socket.AF_UNIX)
agent.connect(sys.argv[1])
agent.sendall(b"GET /cluster HTTP/1.0\\r\\n\\r\\n")
sys.stdout.buffer.write(agent.makefile("rb").read().partition(b"\\r\\n\\r\\n")[2])
"""


@dataclass(frozen=True, slots=True)
class Choice:
    """The chosen node, and the primary as far as any node knows it."""

    node: Host
    primary: str  # empty if there is none, or no agent answers
    why_not_primary: str = ""


def status_on(cluster: Cluster, node: Host) -> ClusterStatus:
    """Return `failoverctl status` of one node. Raises Failure."""
    return cast(ClusterStatus, answer_of(cluster.run(node, STATUS, STATUS_TIMEOUT_S), "failoverctl"))


def choose(cluster: Cluster, patience_s: float = PATIENCE_S) -> Choice:
    """Return the last known primary if it says that it still is, or else what all nodes say."""
    last = inventory.last_primary(cluster.inventory)
    for node in cluster.nodes:
        if node.name == last and _is_still_primary(cluster, node):
            return Choice(node, node.name)
    choice = _ask_all(cluster, patience_s)
    inventory.remember_primary(cluster.inventory, "" if choice.why_not_primary else choice.primary)
    return choice


def _is_still_primary(cluster: Cluster, node: Host) -> bool:
    """False also if the node is slow. Its connection then continues to open, for the next question."""
    holders: queue.SimpleQueue[str | None] = queue.SimpleQueue()

    def ask() -> None:
        argv = ("python3", "-ISc", READ_STATUS, str(CONTROL_SOCKET))
        try:
            holders.put(_holder(cluster.run(node, argv, STATUS_TIMEOUT_S)))
        except Failure:
            holders.put(None)

    threading.Thread(target=ask, daemon=True).start()
    try:
        return holders.get(timeout=HEAD_START_S) == node.name
    except queue.Empty:
        return False


def _ask_all(cluster: Cluster, patience_s: float) -> Choice:
    """Ask all nodes for their status at once, and return as soon as one says that it is the primary."""
    holders: dict[Host, str | None] = {}  # None: the node answers, but its agent does not
    silent: dict[str, Failure] = {}

    def status(node: Host) -> Result:
        return cluster.run(node, STATUS, STATUS_TIMEOUT_S)

    for node, outcome in cluster.on_each(cluster.nodes, status, patience_s):
        if isinstance(outcome, Failure):
            silent[node.name] = outcome
            continue
        holders[node] = _holder(outcome)
        if holders[node] == node.name:
            return Choice(node, node.name)
    if not holders:
        raise none_answers(cluster.name, list(silent.values()), cluster.inventory)
    node = min(holders, key=lambda one: (holders[one] is None, one.name))
    if not (primary := holders[node]):
        return Choice(node, "", "no agent answers" if primary is None else "there is no primary")
    why = f" ({silent[primary].message})" if primary in silent else ""
    return Choice(node, primary, f"the primary, {primary}, does not answer{why}")


def any_standby(cluster: Cluster) -> Host | None:
    """Return the first node that says that another holds the lease."""

    def status(node: Host) -> Result:
        return cluster.run(node, STATUS, STATUS_TIMEOUT_S)

    for node, outcome in cluster.on_each(cluster.nodes, status, PATIENCE_S):
        if not isinstance(outcome, Failure) and _holder(outcome) not in (None, "", node.name):
            return node
    return None


def require_primary(cluster: Cluster, hint: str, patience_s: float = PATIENCE_S) -> Host:
    """Return the primary, or raise Failure. In `hint`, {node} stands for a node that answers."""
    choice = choose(cluster, patience_s)
    if choice.why_not_primary:
        raise Failure("PrimaryMissing", choice.why_not_primary, hint.format(node=choice.node.name))
    return choice.node


def _holder(result: Result) -> str | None:
    try:
        status: ClusterStatus = json.loads(result.stdout)
        return status["holder"] or ""
    except (ValueError, KeyError):
        return None
