"""`failoverctl wait`: waits for a healthy cluster, for playbooks and scripts."""

from __future__ import annotations

import time
from pathlib import Path

import click

from failover_agent.errors import AgentError, ClusterNotWhole
from primacy.node.ctl.control import control_client
from primacy.node.ctl.output import node_command, respond
from primacy.node.monitor import pair
from primacy.node.writer_check import WriterCheck
from primacy_base.common.cluster_status import ClusterStatus
from primacy_base.hosts import healthy as health


@click.command()
@click.option("--healthy", is_flag=True, help="Also wait until all nodes stream, except silent replicas.")
@click.option("--node", "nodes", multiple=True, metavar="NAME", help="Also wait for this node; repeatable.")
@click.option("--routed", is_flag=True, help="Also wait until the writer endpoint reaches the primary.")
@click.option(
    "--timeout",
    type=click.FloatRange(0),
    default=300,
    metavar="SECONDS",
    help="Default 300; 0 checks once, which can take 10 s.",
)
@node_command
def wait(
    path: Path, healthy: bool, nodes: tuple[str, ...], routed: bool, timeout: float, as_json: bool
) -> None:
    """Wait until the cluster has one running primary. The exit status is 1 if the time runs out.

    A standby cluster has a standby leader instead, which must stream from the writer.
    """
    if healthy and nodes:
        raise click.UsageError("--healthy waits for every node. Use either --healthy or --node.")
    control = control_client(path)
    errors: list[AgentError] = []

    def read(timeout_s: float) -> ClusterStatus | None:
        try:
            return control.cluster(timeout_s)
        except AgentError as error:  # the agent may be restarting
            errors[:] = [error]
            return None

    began = time.monotonic()
    status, found = health.wait(read, None if healthy else nodes, routed, timeout)
    if not status:
        raise errors[0]
    head = "standby leader" if pair.is_standby_cluster(status) else "primary"
    if found:
        raise ClusterNotWhole.about(
            f"the cluster after {timeout:g} s",
            value=", ".join(found),
            expected=f"one {head} and streaming standbys",
            hint=ClusterNotWhole.remedy,
        )
    if routed:
        WriterCheck(control).run(patience_s=timeout - (time.monotonic() - began))
    respond(as_json, status, f"{status['holder']} is the {head}")
