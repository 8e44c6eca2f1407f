"""Labs for tests, empty or with a copy of a cluster; clients on a cluster; what a failure leaves to read."""

from __future__ import annotations

import inspect
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from ec2_lab.model import LabPaths
from rehearsal import frozen
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import ROOT, Cluster, ClusterSpec
from rehearsal.errors import RehearsalError
from rehearsal.lab import Lab
from rehearsal.scenarios.steps import TestRun
from tests.runner.features import LAB_PREFIX, LABS, LOGS
from tests.runner.times import BUILDS, apart, count_cpu_of, count_cpu_until_now

from . import clusters
from .backups import back_up_what_is_due

# One per test process. Never the name of a cluster that somebody works with: the tests remove it.
LAB = f"{LAB_PREFIX}-{os.environ.get('PYTEST_XDIST_WORKER', 'main')}"
# The pace of a measurement takes a fifth of two cores, and several clusters of tests share them.
WRITE_EVERY_S = 0.03
# On a busy machine no login fits into a measurement's half second, and the attempts keep it busy.
CONNECT_S = 3.0
# For a site.yml that must change nothing: a part that is left out proves no idempotence.
WHOLE = ("-e", "site_whole=true")

Build = Callable[[ClusterSpec, str], AbstractContextManager[Cluster]]


@contextmanager
def fresh_lab(name: str, postgres: int = 0, pgdg: bool = False) -> Iterator[Lab]:
    """New, and removed afterwards. Where the building of a cluster fails, the nodes' words are printed."""
    with removed_afterwards(name) as lab:
        lab.up(sys.stderr, postgres, pgdg)
        yield lab


@contextmanager
def from_nothing(spec: ClusterSpec, lab_name: str) -> Iterator[Cluster]:
    """A cluster that site.yml has just built, with a first backup if it is backed up."""
    with fresh_lab(lab_name, spec.image_postgres, spec.pgdg) as lab:
        cluster = Cluster(lab)
        cluster.play("site.yml", spec, print, LOGS / f"{frozen.name_of(spec)}.log")
        if spec.backup:
            back_up_what_is_due(cluster)
        yield cluster


@contextmanager
def copy_of(
    spec: ClusterSpec, lab_name: str = LAB, build: Build = from_nothing, inputs: str = ""
) -> Iterator[Cluster]:
    """A healthy copy of what `built` returns, removed afterwards."""
    name = built(spec, lab_name, build, inputs)
    with removed_afterwards(lab_name) as lab:
        frozen.thaw(Cluster(lab), spec, name)
        yield Cluster(lab)


def built(spec: ClusterSpec, lab_name: str = LAB, build: Build = from_nothing, inputs: str = "") -> str:
    """The name of the frozen region with the cluster that `build` yields. Only the first caller builds it.

    `inputs` is whatever else determines the cluster, besides the product and the source of `build`.
    """
    assert spec in clusters.ALL, "take a cluster from tests/lab/clusters.py, or add this one there"
    steps = "" if build is from_nothing else inspect.getsource(build)
    kind = next(kind for kind, listed in clusters.KINDS.items() if listed == spec)
    with apart(), frozen.reserved(spec, variant=steps + inputs) as name:  # which may wait for another's build
        if not frozen.is_usable(name):
            with apart(f"{BUILDS}/{kind}/{build.__name__}"), build(spec, lab_name) as cluster:
                count_cpu_until_now(lab_name)
                frozen.freeze(cluster, spec, name)
    assert frozen.is_usable(name), "the checkout changed while the cluster was built"
    return name


def inventory_of(cluster: str, place: Path) -> str:
    """A copy of the lab's inventory for a cluster of another name."""
    made = shutil.copytree(ROOT / "inventory/lab", place / cluster)
    file = made / "group_vars/all/cluster.yml"
    file.write_text(file.read_text().replace("cluster: primacy", f"cluster: {cluster}"))
    return str(made)


@contextmanager
def removed_afterwards(name: str) -> Iterator[Lab]:
    """A lab that is not up yet, and whose CPU time counts for the test."""
    lab = Lab(name)
    LOGS.mkdir(parents=True, exist_ok=True)
    with LABS.open("a") as started:
        print(name, file=started)
    try:
        lab.down()  # what a killed run of the tests left is no fresh region
        count_cpu_of(name)
        yield lab
    except (RehearsalError, AssertionError):  # a test's failure comes by here only if the lab is no fixture
        print(evidence(lab))
        raise
    finally:
        count_cpu_until_now(name)
        lab.down()


@contextmanager
def written_to(cluster: Cluster, spec: ClusterSpec) -> Iterator[TestRun]:
    """The cluster, whole, with clients writing."""
    cluster.wait_until_healthy(spec.nodes)
    nodes = cluster.nodes()
    with Recorder(cluster.lab, cluster.app, nodes, every_s=WRITE_EVERY_S, connect_s=CONNECT_S) as recorder:
        yield TestRun(cluster, recorder, spec.nodes, print, spec.profile, cluster.mode())


def evidence(lab: Lab) -> str:
    """Whatever can still be had: one host that does not answer must not hide what the others say."""
    if not lab.is_up():
        return f"the lab {lab.name} is not up"
    parts = [lab.call("status", check=False), lab.call("hosts", check=False)]
    for node in lab.running("db"):
        words = ("journalctl", "-u", "failover-agent", "-u", "primacy-postgresql", "-n", "150", "--no-pager")
        parts.append(f"--- {node}\n" + said(lab, node, "failoverctl", "status") + said(lab, node, *words))
    history = LabPaths(lab.name).api_history
    if history.exists():
        parts.append("--- API\n" + "\n".join(history.read_text().splitlines()[-80:]))
    return "\n".join(parts)


def said(lab: Lab, node: str, *words: str) -> str:
    try:
        return lab.execute(node, *words, check=False)
    except subprocess.TimeoutExpired as late:
        return f"{node}: {late}\n"
