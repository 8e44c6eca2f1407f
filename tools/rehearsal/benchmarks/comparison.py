"""`./run measure --peer patroni`: everything on the benchmark page, from one commit."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from dataclasses import asdict, replace
from pathlib import Path

from rich.console import Console

from rehearsal import release
from rehearsal.benchmarks import comparison_page
from rehearsal.benchmarks.figures import Measured
from rehearsal.benchmarks.machine import OtherWork
from rehearsal.benchmarks.measure import Request, measure_profile, show
from rehearsal.cluster import Cluster
from rehearsal.demos.demo import KEPT, refuse_if_running
from rehearsal.demos.progress import ProgressReport
from rehearsal.lab import Lab
from rehearsal.peers import faults, patroni

PROFILE = "balanced"
DEFAULT_LOOP_WAIT_S = 10


def compare(runs: int, lab_name: str, json_file: Path | None, page_file: Path | None, short: bool) -> bool:
    """Measure both systems. True if no run of Primacy was unsafe. `short`: only the rows with Patroni."""
    lab, measured = Lab(lab_name), list[Measured]()
    refuse_if_running(lab)
    release.Release(release.LAST).install()
    try:
        measured += _of_primacy(Cluster(lab), runs, short)
        ok = all(one.good for one in measured)
        measured += _of_patroni(Cluster(lab), runs)
    finally:
        lab.down()
        for one in measured:  # hours of work, even if the rest failed
            show(Console(), one)
        KEPT.mkdir(parents=True, exist_ok=True)
        (KEPT / f"{lab_name}-runs.json").write_text(json.dumps([asdict(one) for one in measured]))
    command = (
        f"./run measure --peer patroni --runs {runs}{' --short' * short} --page docs/reference/benchmarks.md"
    )
    report = comparison_page.report(command, [asdict(one) for one in measured], ok)
    if json_file is not None:
        json_file.write_text(json.dumps(report, indent=2) + "\n")
    if page_file is not None:
        comparison_page.write(report, page_file)
    return ok


def _of_primacy(cluster: Cluster, runs: int, short: bool) -> Iterator[Measured]:
    """Like Patroni, start each column on a new cluster: every promotion leaves a segment for pg_rewind."""
    three = Request(runs, 3, (PROFILE,), cluster.lab.name, "quorum", faults.STEPS, stack="agents")
    if not short:
        two = replace(three, nodes=2)
        yield measure_profile(_emptied(cluster), replace(three, only=(), busy=True), PROFILE)
        yield measure_profile(_emptied(cluster), replace(two, mode="async", only=("power_loss",)), PROFILE)
        yield measure_profile(cluster, replace(two, only=("power_loss", "standby_lost")), PROFILE)
        yield measure_profile(_emptied(cluster), replace(three, only=(), cost=True, resets=True), PROFILE)
    for profile, commit in ((PROFILE, ""), (PROFILE, release.LAST), ("fast", "")):
        yield measure_profile(_emptied(cluster), three, profile, commit)


def _emptied(cluster: Cluster) -> Cluster:
    cluster.lab.down()
    cluster.lab.up(sys.stderr)
    return cluster


def _of_patroni(cluster: Cluster, runs: int) -> Iterator[Measured]:
    story = ProgressReport(Console(stderr=True))
    with patroni.installed(cluster) as versions:
        for name, settings in patroni.SETTINGS.items():
            story.say(f"starting Patroni with its {name} settings")
            peer, loop_wait_s = patroni.start(cluster, name), settings.get("loop_wait", DEFAULT_LOOP_WAIT_S)
            other_work = OtherWork.now(cluster.lab.name)
            steps = tuple(faults.repeat(peer, faults.STEPS, runs, loop_wait_s, story.say))
            one = Measured(name, steps, versions, "synchronous", stack="patroni", nodes=len(peer.addresses))
            yield replace(one, other_cores=other_work.cores_until_now(cluster.lab.name))
