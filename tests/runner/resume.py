"""Runs the test files that have not passed on this tree, for `./run test full` and `./run test changed`."""

from __future__ import annotations

import math
import os
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from . import checkout, durations, report
from .estimate import Estimate
from .features import ROOT
from .jobs import Job
from .results import PASSED, Results
from .run import Run
from .times import Record

FAILED, UNFINISHED = 1, 3  # exit statuses


@dataclass(frozen=True, slots=True)
class Options:
    minutes: float = math.inf
    again: bool = False
    dry_run: bool = False
    since: str = ""  # a commit; passes on other trees count from its time on


class Keeper:
    """Stores outcomes under the tree that the run began with, until the checkout is edited."""

    def __init__(self, results: Results, root: Path = ROOT) -> None:
        self._results, self._root = results, root
        self._change_times, self.tree = checkout.change_times(root), checkout.tree(root)
        self.has_stopped = False
        if os.environ.get("PYTEST_ADDOPTS"):
            self._stop("PYTEST_ADDOPTS may leave tests out")

    def __call__(self, outcomes: dict[str, str]) -> None:
        if not self.has_stopped and not self._is_unchanged():
            self._stop("the checkout has changed. Edit in another clone while tests run")
        if not self.has_stopped:
            self._results.record(self.tree, outcomes)

    def _is_unchanged(self) -> bool:
        try:
            return checkout.change_times(self._root) == self._change_times
        except FileNotFoundError:
            return False

    def _stop(self, why: str) -> None:
        self.has_stopped = True
        print(f"run: from now on no file counts as passed, because {why}", flush=True)


def resume(
    files: list[str],
    plan: Callable[[list[str]], list[Job]],
    options: Options,
    results: Results,
    root: Path = ROOT,
    on_records: Callable[[list[Record]], None] = lambda _: None,
) -> int:
    """Run those of `files` that are left, report what still is, and return the exit status."""
    keep = Keeper(results, root)
    if options.again and not options.dry_run:
        results.forget(keep.tree, files)
    earlier = results.passed_since(checkout.committed_at(options.since, root)) if options.since else {}
    where = f"since {options.since}" if options.since else f"on tree {keep.tree}"
    outcomes = {} if options.again else earlier | results.outcomes(keep.tree)
    last_passed = results.last_passed()
    # After a repair, the files that have never passed are the most likely to fail.
    left = sorted(
        (f for f in files if outcomes.get(f) in (None, "failed")), key=lambda f: last_passed.get(f, 0)
    )
    has_failed = False
    if left and not options.dry_run:
        print(f"{len(left)} of {len(files)} files are left to run on tree {keep.tree}")
        run = Run(plan(left), results, keep, root=root)
        run.to_the_end(options.minutes * 60)
        on_records(run.records)
        outcomes, has_failed = earlier | results.outcomes(keep.tree), run.has_failed
    left = [file for file in files if outcomes.get(file) not in PASSED]
    if not left and not has_failed:
        then = f"`changed {options.since}` tests the repairs" if options.since else "--again runs them again"
        print(f"All {len(files)} files have passed {where}. {then}.")
        print(*report.not_passed(files, outcomes), sep="\n")  # those with skipped tests
        return 0
    estimate = Estimate(durations.known(results))
    needs = estimate.in_words(((job, 0) for job in plan(left)), {})
    print("", *report.not_passed(files, outcomes), sep="\n")
    print(f"Not passed {where}: {len(left)} of {len(files)} files, which take {needs}.")
    for line in estimate.basis(left):
        print(line)
    if any(outcomes.get(file) == "unsafe" for file in left):
        print("HINT: `unsafe` means two writers or a lost commit. Such a file is not run again on this tree.")
    elif not options.dry_run:
        print("HINT: run the same command to continue. An interrupted file starts from its beginning.")
    if options.dry_run:
        return 0
    return FAILED if has_failed or any(file in outcomes for file in left) else UNFINISHED
