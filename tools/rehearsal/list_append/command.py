"""`./run faults`: run a scenario on a cluster, and print its totals and its verdict."""

from __future__ import annotations

import time
from pathlib import Path

import click
from rich.console import Console

from rehearsal.cluster import Cluster
from rehearsal.demos.demo import KEPT, refuse_if_running, removing
from rehearsal.demos.progress import ProgressReport
from rehearsal.errors import NoCluster
from rehearsal.lab import Lab
from rehearsal.list_append import report
from rehearsal.list_append.checker import check
from rehearsal.list_append.clusters import InitCluster
from rehearsal.list_append.run import Scenario, perform


def run_faults(lab: Lab, wanted: InitCluster, scenario: Scenario, keep: bool, directory: Path | None) -> bool:
    """Return True if there was no anomaly. With `keep`, a running cluster is used, and left running."""
    directory = directory or KEPT / f"faults-{lab.name}-{time.strftime('%Y%m%d-%H%M%S')}"
    if keep:
        return _judge(Cluster(lab) if lab.is_up() else wanted.start(lab), scenario, directory)

    refuse_if_running(lab)
    with removing(lab, ProgressReport(Console(stderr=True))):
        return _judge(wanted.start(lab), scenario, directory)


def _judge(cluster: Cluster, scenario: Scenario, directory: Path) -> bool:
    nodes = len(cluster.nodes())
    if nodes < 2 or scenario.nodes not in (0, nodes):
        raise NoCluster(
            f"the running cluster has {nodes} nodes, and this needs {scenario.nodes or 'at least 2'}",
            hint="Remove it with ./run clean, or name another lab in EC2_LAB.",
        )

    click.echo(f"The operations, steps and journals go to {directory}")
    history = perform(cluster, scenario, directory, click.echo)
    anomalies = check(history)

    summary = "\n".join((*report.totals(history), *report.verdict(anomalies)))
    (directory / "verdict.txt").write_text(f"{summary}\n")
    (directory / "anomalies.txt").write_text("".join(f"{report.line(one)}\n" for one in anomalies))
    click.echo(f"\n{summary}")
    return not anomalies
