"""Estimates how long jobs take from measured durations. What has none takes the mean of its neighbours."""

from __future__ import annotations

import os
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from pathlib import PurePath

from .features import SCENARIOS
from .jobs import Job, Step
from .kinds import kinds_of
from .progress import NOT_BEGUN, FileState
from .report import roughly
from .times import BUILDS, NO_TIME, Duration, total

MOLECULE = "molecule"  # the scenarios build on each other, so they are measured together


def builds_of(files: Iterable[str]) -> set[str]:
    """Return the names of the builds that these files need."""
    return {f"{BUILDS}/{kind}" for file in files for kind in kinds_of(file)}


def _directories(name: str) -> list[str]:
    """Return those whose files are alike, the nearest first. A unit test says nothing about one on hosts."""
    return [str(parent) for parent in PurePath(name).parents if str(parent) not in ("tests", ".")]


class Estimate:
    def __init__(self, measured: Mapping[str, Duration]) -> None:
        self._measured: dict[str, Duration] = {}
        for name, took in measured.items():
            if name == MOLECULE:
                self._measured |= {f"{name}/{one}": took.times(1 / len(SCENARIOS)) for one in SCENARIOS}
            else:
                key = name.rpartition("/")[0] if name.startswith(f"{BUILDS}/") else name
                self._measured[key] = total([self._measured.get(key, NO_TIME), took])

        members: dict[str, list[Duration]] = defaultdict(list)
        for name, took in self._measured.items():
            for directory in _directories(name):
                members[directory].append(took)
        self._means = {directory: total(some).times(1 / len(some)) for directory, some in members.items()}

    def of(self, name: str) -> Duration | None:
        """Return the duration of a file or a build, or None if nothing like it has been measured."""
        means = (self._means[one] for one in _directories(name) if one in self._means)
        return self._measured.get(name) or next(means, None)

    def of_jobs(self, jobs: Iterable[tuple[Job, float]], states: Mapping[str, FileState]) -> float:
        """Return the seconds for these jobs, each with the time for which its first step has been running.

        A stage takes as long as its longest job, or as all its CPU time takes on this machine's cores.
        """
        built = builds_of(file for file, state in states.items() if state.done)
        stages: dict[int, list[Duration]] = defaultdict(list)
        for job, running_s in jobs:
            steps = (self._of_step(s, states, built, 0 if n else running_s) for n, s in enumerate(job.steps))
            stages[job.stage].append(total(steps))

        cores = os.cpu_count() or 1
        return sum(max(total(some).cpu_s / cores, *(one.wall_s for one in some)) for some in stages.values())

    def _of_step(
        self, step: Step, states: Mapping[str, FileState], built: set[str], running_s: float
    ) -> Duration:
        """The first file that needs a build pays for it, and adds it to `built`."""
        left = []
        for file in step.files:
            builds = builds_of([file]) - built
            built |= builds
            state = states.get(file, NOT_BEGUN)
            expected = total(self.of(name) or NO_TIME for name in (file, *builds))
            left.append(min(expected.times(1 - state.done), expected.after(state.running_s)))

        wall_s = max([total(left).wall_s / step.workers, *(one.wall_s for one in left)])
        together = Duration(wall_s, total(left).cpu_s)
        return together if states.keys() & step.files else together.after(running_s)

    def in_words(self, jobs: Iterable[tuple[Job, float]], states: Mapping[str, FileState]) -> str:
        jobs = list(jobs)
        files = [file for job, _ in jobs for step in job.steps for file in step.files]
        left = [file for file in files if states.get(file, NOT_BEGUN).done < 1]
        unknown = [file for file in left if self.of(file) is None]
        if unknown and unknown == left:
            return "an unknown time"
        return roughly(self.of_jobs(jobs, states), "at least" if unknown else "about")

    def basis(self, files: list[str]) -> Iterator[str]:
        """Yield how much of the estimate for these files is measured, and what it leaves out."""
        names = [*files, *builds_of(files)]
        wall_s = {name: took.wall_s for name in names if (took := self.of(name))}
        measured = wall_s.keys() & self._measured.keys()
        if all_s := sum(wall_s.values()):
            percent = 100 * sum(wall_s[name] for name in measured) / all_s
            counted = f"{len(measured)} of {len(names)} files and builds"
            yield f"{percent:.0f} % of that time is measured, in {counted}."
        if inferred := len(wall_s) - len(measured):
            yield f"For {inferred}, the mean of their directory is assumed."
        if unknown := Counter(_top_of(name) for name in names if name not in wall_s):
            listed = ", ".join(f"{count} in {top}" for top, count in sorted(unknown.items()))
            yield f"Not counted, because nothing like them has been measured: {listed}."


def _top_of(name: str) -> str:
    return next(reversed(_directories(name)), ".")
