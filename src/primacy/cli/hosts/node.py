"""Runs the steps of `primacy_base.hosts.service` on the database nodes."""

from __future__ import annotations

from primacy.cli.cluster import host_program
from primacy.cli.cluster.connection import Cluster, Host
from primacy.cli.console.text import progress
from primacy_base.hosts import service

ORDER_S = 600.0  # for a step that repeats its commands for minutes at most


def take_out(cluster: Cluster, node: str, *, has_balancer: bool) -> int:
    """Drain a standby. Returns the size of the sync set before, for `put_back`."""
    answer = host_program.run(cluster, node, service.take_out, ORDER_S, node=node, has_balancer=has_balancer)
    return int(answer["sync_size"])


def stop(cluster: Cluster, node: str, *, is_primary: bool, has_balancer: bool) -> None:
    """Stop a node in such a way that no commit and no new reader waits for a standby."""
    progress(f"Stopping {node}")
    if not is_primary:
        take_out(cluster, node, has_balancer=has_balancer)
    host_program.run(cluster, node, service.stop, host_program.CALL_S, node=node, may_be_primary=is_primary)


def start(cluster: Cluster, node: str) -> None:
    """Undo `stop`."""
    host_program.run(cluster, node, service.start, ORDER_S)


def put_back(cluster: Cluster, node: str, sync_size: int) -> None:
    host_program.run_to_end(cluster, node, service.put_back, node=node, sync_size=sync_size, routed=True)


def await_healthy(cluster: Cluster, informant: Host, node: str) -> None:
    host_program.run_to_end(cluster, informant, service.await_healthy, node=node, routed=True)


def await_joined(cluster: Cluster, informant: str, node: str) -> str:
    """Wait until a new node is in the sync set if that has a place for it, and return what it does.

    It may still be cloning: in a standby cluster that its partner refuses, site.yml does not wait for that.
    """
    return str(host_program.run_to_end(cluster, informant, service.await_joined, node=node)["part"])


def retire(cluster: Cluster, informant: str, node: str, instance_id: str) -> None:
    progress(f"Barring {instance_id} from the cluster")
    host_program.run(cluster, informant, service.retire, ORDER_S, node=node, instance_id=instance_id)
