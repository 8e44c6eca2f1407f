"""`./run measure --peer patroni`: everything on the benchmark page."""

from __future__ import annotations

import json
import sys
from dataclasses import dataclass, replace
from pathlib import Path

from rich.console import Console
from rich.markdown import Markdown

from rehearsal import frozen, release
from rehearsal.benchmarks import comparison_page
from rehearsal.benchmarks.delays import ASSUMED
from rehearsal.benchmarks.figures import Measured
from rehearsal.benchmarks.machine import OtherWork
from rehearsal.benchmarks.measure import (
    Request,
    measure_profile,
    prepare,
    prepare_with_release,
    show,
    spec_of,
)
from rehearsal.benchmarks.parts import Parts
from rehearsal.cluster import Cluster
from rehearsal.demos.demo import KEPT, refuse_if_running
from rehearsal.demos.progress import ProgressReport
from rehearsal.errors import BuildFailed
from rehearsal.lab import Lab
from rehearsal.peers import faults, patroni
from rehearsal.scenarios import slow_volume

PROFILE = "balanced"
CLEAN_FAULTS = ("power_loss", "postmaster_killed", "switchover")
TURNS = 3
DEFAULT_LOOP_WAIT_S = 10


@dataclass(frozen=True, slots=True)
class Column:
    """One of Primacy's columns on the page."""

    steps: tuple[str, ...] = CLEAN_FAULTS
    commit: str = ""  # whose agents run; empty: this checkout's
    lists_nodes: bool = False


COLUMNS = (Column(faults.STEPS), Column(lists_nodes=True), Column(commit=release.LAST))
PATRONIS_STEPS = {"defaults": faults.QUICK_STEPS, "shortest": faults.STEPS}


def compare(runs: int, lab_name: str, json_file: Path | None, page_file: Path | None, short: bool) -> bool:
    """Measure both systems. True if no run of Primacy was unsafe.

    With `short`, only the rows with Patroni are measured, and the page keeps its others.
    """
    cluster = Cluster(Lab(lab_name))
    refuse_if_running(cluster.lab)
    release.Release(release.LAST).install()
    asked = request(runs, lab_name)
    command = (
        f"./run measure --peer patroni --runs {runs}{' --short' * short} --page docs/reference/benchmarks.md"
    )
    parts = Parts(KEPT / f"{lab_name}-parts.json", f"{command} {frozen.name_of(spec_of(asked, PROFILE))}")
    if parts:
        print(f"Continuing after {len(parts)} parts. To start again, delete {parts.file}.", file=sys.stderr)

    try:
        _measure_primacy(cluster, asked, parts)
        _measure_patroni(cluster, asked, parts)
        if not short:
            _measure_without_a_peer(cluster, runs, parts)
    finally:
        cluster.lab.down()

    columns = parts.columns()
    if short and page_file is not None:
        columns += comparison_page.earlier_without_a_peer(page_file)
    report = comparison_page.report(command, columns, parts.is_safe)
    if json_file is not None:
        json_file.write_text(json.dumps(report, indent=2) + "\n")
    if page_file is not None:
        comparison_page.write(report, page_file)
    Console().print(Markdown(comparison_page.comparison(report)))
    parts.file.rename(KEPT / f"{lab_name}-runs.json")
    return parts.is_safe


def request(runs: int, lab_name: str) -> Request:
    return Request(
        runs, 3, (PROFILE,), lab_name, "quorum", production=True, delays=ASSUMED, short_timeouts=True
    )


def _measure_primacy(cluster: Cluster, asked: Request, parts: Parts) -> None:
    """Measure the columns in turns, because a shared machine's speed drifts by more than they differ.

    Each turn begins on a new copy, so that `pg_wal`, which pg_rewind copies, is about as small as Patroni's.
    """
    regions = {column: _frozen(cluster, asked, column.commit) for column in COLUMNS}
    for number, runs in enumerate(runs_by_turn(asked.runs)):
        for column, region in regions.items():
            if parts.has(repr(column), str(number)):
                continue
            _thaw(cluster, asked, region)
            turn = replace(asked, runs=runs, only=column.steps, lists_nodes=column.lists_nodes)
            measured = measure_profile(cluster, turn, PROFILE, column.commit)
            show(Console(stderr=True), measured)
            parts.add(measured, repr(column), str(number))


def runs_by_turn(runs: int) -> list[int]:
    return [len(range(turn, runs, TURNS)) for turn in range(min(runs, TURNS))]


def _frozen(cluster: Cluster, asked: Request, commit: str) -> str:
    """Return the frozen region that `commit` has built, or this checkout."""
    spec = spec_of(asked, PROFILE)
    with frozen.reserved(spec, variant=f"benchmark {commit}") as region:
        if frozen.is_usable(region):
            return region

        if commit:
            prepare_with_release(cluster, asked, PROFILE, commit)
        else:
            _empty(cluster)
            prepare(cluster, asked, PROFILE)

        if not frozen.freeze(cluster, spec, region):
            raise BuildFailed("the checkout changed during the build", hint="Measure in a separate clone.")
    return region


def _thaw(cluster: Cluster, asked: Request, region: str) -> None:
    cluster.lab.down()
    frozen.thaw(cluster, spec_of(asked, PROFILE), region)


def _empty(cluster: Cluster) -> None:
    cluster.lab.down()
    cluster.lab.up(sys.stderr)


def _measure_without_a_peer(cluster: Cluster, runs: int, parts: Parts) -> None:
    three = Request(runs, 3, (PROFILE,), cluster.lab.name, "quorum", stack="agents")
    two = replace(three, nodes=2)
    for requests in (
        [replace(two, mode="async", only=("power_loss",)), replace(two, only=("power_loss", "standby_lost"))],
        [replace(three, cost=True, resets=True)],
        [replace(three, busy=True)],
    ):
        left = [asked for asked in requests if not parts.has(asked.command())]
        if left:
            _empty(cluster)
        for asked in left:
            prepare(cluster, asked, PROFILE)
            measured = measure_profile(cluster, asked, PROFILE)
            show(Console(stderr=True), measured)
            parts.add(measured, asked.command())


def _measure_patroni(cluster: Cluster, asked: Request, parts: Parts) -> None:
    left = {
        name: [step for step in steps if not parts.has(name, step)] for name, steps in PATRONIS_STEPS.items()
    }
    left = {name: steps for name, steps in left.items() if steps}
    if not left:
        return

    story = ProgressReport(Console(stderr=True))
    _thaw(cluster, asked, _frozen(cluster, asked, ""))
    verifier = cluster.query(cluster.primary(), patroni.VERIFIER)
    with patroni.installed(cluster) as versions:
        for name, steps in left.items():
            story.say(f"starting Patroni with its {name} settings")
            peer = patroni.start(cluster, name, verifier)
            loop_wait_s = patroni.SETTINGS[name].get("loop_wait", DEFAULT_LOOP_WAIT_S)
            for step in steps:
                other_work = OtherWork.now(asked.lab)
                runs = min(asked.runs, TURNS) if step == slow_volume.NAME else asked.runs  # as many as ours
                done = tuple(faults.repeat(peer, step, runs, loop_wait_s, story.say))
                one = Measured(name, done, versions, "synchronous", stack="patroni", nodes=asked.nodes)
                parts.add(replace(one, other_cores=other_work.cores_until_now(asked.lab)), name, step)
