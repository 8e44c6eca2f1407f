"""A lab that a module of tests has to itself, clients on its cluster, and what a failure leaves to read."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.errors import RehearsalError
from rehearsal.lab import Lab
from rehearsal.recorder import Recorder
from rehearsal.steps import TestRun

# The pace of a measurement takes a fifth of two cores, and several clusters of tests share them.
WRITE_EVERY_S = 0.03


@contextmanager
def fresh_lab(name: str, postgres: int = 0) -> Iterator[Lab]:
    """New, and removed afterwards. Where the building of a cluster fails, the nodes' words are printed."""
    lab = Lab(name)
    try:
        lab.down()  # what a killed run of the tests left is no fresh region
        lab.up(sys.stderr, postgres)
        yield lab
    except RehearsalError:  # of the building: a failed test does not come by here
        print(evidence(lab))
        raise
    finally:
        lab.down()


@contextmanager
def written_to(cluster: Cluster, spec: ClusterSpec) -> Iterator[TestRun]:
    """The cluster, whole, with clients writing."""
    cluster.wait_until_whole(spec.nodes)
    with Recorder(cluster.lab, cluster.app, cluster.nodes(), every_s=WRITE_EVERY_S) as recorder:
        yield TestRun(cluster, recorder, spec.nodes, print, spec.profile, cluster.mode())


def evidence(lab: Lab) -> str:
    """Whatever can still be had: one host that does not answer must not hide what the others say."""
    if not lab.is_up():
        return f"the lab {lab.name} is not up"
    parts = [lab.call("status", check=False), lab.call("hosts", check=False)]
    for node in lab.running("db"):
        words = ("journalctl", "-u", "failover-agent", "-u", "primacy-postgresql", "-n", "150", "--no-pager")
        parts.append(f"--- {node}\n" + said(lab, node, "failoverctl", "status") + said(lab, node, *words))
    history = Path("/run/ec2-lab") / lab.name / "api-history.jsonl"
    if history.exists():
        parts.append("--- API\n" + "\n".join(history.read_text().splitlines()[-80:]))
    return "\n".join(parts)


def said(lab: Lab, node: str, *words: str) -> str:
    try:
        return lab.execute(node, *words, check=False)
    except subprocess.TimeoutExpired as late:
        return f"{node}: {late}\n"
