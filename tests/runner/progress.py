"""Sums up the records of tests by file, and estimates the time left."""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from .jobs import Job, Step
from .report import final
from .times import Record

# Seconds on two busy cores for a file that has never run on this machine: for the tests that `./run test`
# selects, and for all. The longest matching prefix counts.
TYPICAL_S = {
    "lint": (20, 20),
    "lint/ansible-lint": (300, 300),
    "lint/molecule": (0, 150),
    "molecule": (0, 75),
    "tests/contract": (4, 35),  # most have no guards
    "tests/lab": (40, 330),
    "tests/lab/upgrade": (0, 900),
    "tests/lab/migrate": (0, 1100),
    "tests/lab/provisioning/test_build.py": (540, 540),
    "tests/lab/region": (0, 800),
    "tests/long": (0, 3000),
    "tests/model": (15, 40),
    "tests/sim": (15, 60),
    "tests/unit": (2, 4),
    "tests/unit/roles": (2, 35),
}


@dataclass(frozen=True, slots=True)
class FileState:
    """How far the tests of one file have come."""

    done: float  # 0 to 1
    outcome: str  # one of results.py, or empty while undecided
    wall_s: float


def by_file(records: list[Record]) -> dict[str, FileState]:
    files: dict[str, list[Record]] = defaultdict(list)
    for record in records:
        files[record.file].append(record)
    return {file: _state(tries) for file, tries in files.items()}


def _state(tries: list[Record]) -> FileState:
    last = final(tries).values()
    done = min(len(last) / max(record.tests_in_file for record in tries), 1)
    if any(record.unsafe for record in tries):
        outcome = "unsafe"
    elif any(record.outcome == "failed" for record in last):
        outcome = "failed"
    elif done < 1:
        outcome = ""
    else:
        outcome = "skipped" if any(record.outcome == "skipped" for record in last) else "passed"
    return FileState(done, outcome, sum(record.wall_s for record in last))


@dataclass(frozen=True, slots=True)
class Estimate:
    """Durations from this machine's earlier runs, or else typical ones."""

    measured_s: Mapping[str, float]
    whole: bool

    def of_file(self, file: str) -> float:
        typical = max((prefix for prefix in TYPICAL_S if file.startswith(prefix)), key=len, default="lint")
        return self.measured_s.get(file, TYPICAL_S[typical][self.whole])

    def of_step(self, step: Step, states: Mapping[str, FileState], running_s: float = 0) -> float:
        done = {file: states[file].done for file in step.files if file in states}
        left_s = [self.of_file(file) * (1 - done.get(file, 0)) for file in step.files]
        total_s = max([sum(left_s) / step.workers, *left_s])
        return total_s if done else max(total_s - running_s, 0)

    def of_jobs(self, jobs: Iterable[tuple[Job, float]], states: Mapping[str, FileState]) -> float:
        """Return the seconds for these jobs, each with the time for which its first step has been running."""
        longest_s: dict[int, float] = defaultdict(float)  # by stage
        computing_s = 0.0
        for job, running_s in jobs:
            job_s = sum(self.of_step(step, states, 0 if n else running_s) for n, step in enumerate(job.steps))
            computing_s += job_s if job.computes else 0
            longest_s[job.stage] = max(longest_s[job.stage], job_s)
        longest_s[0] = max(longest_s[0], computing_s / (os.cpu_count() or 1))
        return sum(longest_s.values())
