"""One run of jobs: starts them, shows progress, records outcomes as they come, and prints the summary."""

from __future__ import annotations

import fcntl
import math
import os
import signal
import time
from collections.abc import Callable
from pathlib import Path

from ec2_lab.model import LabPaths
from rehearsal.lab import Lab

from . import durations, progress, report, times
from .estimate import MOLECULE, Estimate
from .features import LAB_PREFIX, LABS, LOGS, ROOT, SCENARIOS
from .jobs import Job, Running
from .results import PASSED, WHOLE, Results

PROGRESS_EVERY_S = 60
SIGNAL_EVERY_S = 30  # a process that is still starting may miss a signal
MOLECULE_LAB = f"{LAB_PREFIX}-molecule"


def new_logs(logs: Path = LOGS) -> Path:
    """Return the directory for this run's logs: `logs`, or one below it while another run writes there."""
    logs.mkdir(parents=True, exist_ok=True)
    lock = os.open(logs, os.O_RDONLY)  # held until this process ends, also if it becomes pytest
    os.set_inheritable(lock, True)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        (logs := logs / f"run-{os.getpid()}").mkdir(exist_ok=True)
        os.environ["EC2_LAB_OF_TESTS"] = f"p{os.getpid() % 0x10000:04x}"  # labs of its own, too
    for name in (times.TIMES, times.BEGINNINGS):
        (logs / name).unlink(missing_ok=True)
    keep_earlier_failures(logs)
    return logs


def keep_earlier_failures(logs: Path) -> None:
    """Rename the last run's log of failures after the time of its last entry."""
    failures = logs / times.FAILURES
    if failures.exists():
        written_at = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(failures.stat().st_mtime))
        failures.rename(failures.with_stem(f"{failures.stem}-{written_at}"))


class Run:
    """Runs jobs once, and gives `keep` each file's outcome as soon as it is known.

    The jobs of a `part` run only some tests of their files, so a pass says nothing about the file.
    """

    def __init__(
        self,
        jobs: list[Job],
        results: Results,
        keep: Callable[[dict[str, str]], None],
        part: str = WHOLE,
        root: Path = ROOT,
    ) -> None:
        self._logs, self._results, self._keep = new_logs(root / LOGS.relative_to(ROOT)), results, keep
        self._running = [Running(job, self._logs, root) for job in jobs]
        self._part = part
        self._known = durations.known(results, part)
        self.records: list[times.Record] = []
        self._kept: dict[str, str] = {}
        self._began, self._stop_at_s = time.monotonic(), math.inf

    @property
    def has_failed(self) -> bool:
        return any(one.verdict == "FAILED" for one in self._running)

    def to_the_end(self, limit_s: float = math.inf, budget_s: float = 0) -> bool:
        """Run until all jobs have ended, or are interrupted after `limit_s`. True if all succeeded."""
        names = ", ".join(one.job.name for one in self._running)
        print(
            f"running {names} for {self._time_left(self._running)}; logs and times.jsonl: {self._logs}",
            flush=True,
        )
        os.environ["EC2_LAB_OF_MOLECULE"] = MOLECULE_LAB
        LABS.unlink(missing_ok=True)
        self._stop_at_s = limit_s
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):  # first: jobs inherit what is ignored
            signal.signal(number, lambda *_: self._stop_now())
        Running.start(self._running)
        try:
            self._follow()
        finally:  # also if the terminal is gone
            self._interrupt()
            for one in self._running:
                one.ended.wait()
            self._remove_labs()
        self._keep_durations()
        self._sum_up(budget_s)
        return not any(one.status for one in self._running)

    def _stop_now(self) -> None:
        self._stop_at_s = 0

    def _interrupt(self) -> None:
        for one in self._running:
            one.interrupt()

    def _follow(self) -> None:
        """Print each job's end, each failed test, and the progress once a minute."""
        left, shown_at_s = list(self._running), 0.0
        while left:
            min(left, key=lambda one: one.job.stage).ended.wait(1)
            ended = [one for one in left if one.ended.is_set()]  # first, so that their records are complete
            self._read_records()
            for one in ended:
                left.remove(one)
                self._say(f"{one.job.name} {one.verdict}")
            if left and self._elapsed_s() >= self._stop_at_s:
                self._stop_at_s = self._elapsed_s() + SIGNAL_EVERY_S
                self._say("stopping the tests and removing their labs")
                self._interrupt()
            if left and self._elapsed_s() - shown_at_s >= PROGRESS_EVERY_S:
                shown_at_s = self._elapsed_s()
                files = [file for one in self._running for step in one.job.steps for file in step.files]
                finished = self._outcomes().keys() | self._unselected()
                done = f"{len(self.records)} tests, {len(finished)} of {len(files)} files done"
                names = ", ".join(one.job.name for one in left if one.verdict == "running")
                self._say(f"{done}; {self._time_left(left)} left; running: {names}")

    def _read_records(self) -> None:
        for record in times.read(self._logs / times.TIMES, skip=len(self.records)):
            self.records.append(record)
            if record.outcome == "failed":
                self._say(f"failed, try {record.attempt}: {record.test}")
        outcomes = self._outcomes().items() - self._kept.items()
        if new := {file: outcome for file, outcome in outcomes if self._part == WHOLE or outcome == "unsafe"}:
            self._keep(new)
            self._kept |= new

    def _outcomes(self) -> dict[str, str]:
        states = progress.by_file(self.records)
        found = {file: state.outcome for file, state in states.items() if state.outcome}
        for one in self._running:
            files = (file for step, _ in one.passed for file in step.files)
            found |= {file: "passed" for file in files if found.get(file) not in PASSED}
            if one.verdict == "FAILED":
                files = one.rest()[0].steps[0].files
                if len(files) == 1 or all(found.get(file) in PASSED for file in files):
                    # No test explains it: a linter, or a process that failed before or after its tests.
                    found |= {file: "failed" for file in files if found.get(file) != "unsafe"}
        return found

    def _beginnings(self) -> dict[str, float | None]:
        return times.read_beginnings(self._logs / times.BEGINNINGS)

    def _unselected(self) -> set[str]:
        return {file for file, began_at in self._beginnings().items() if began_at is None}

    def _keep_durations(self) -> None:
        if self._part != WHOLE:
            unselected = dict.fromkeys(self._unselected(), times.NO_TIME)
            self._results.record_durations(self._part, unselected | durations.of_files(self.records))
        if self._part != "coverage":  # which slows the tests down
            whole = self._durations_without_pytest() | durations.of_whole_files_and_builds(self.records)
            self._results.record_durations(WHOLE, whole)

    def _durations_without_pytest(self) -> dict[str, times.Duration]:
        """Return those of the linters that passed, and that of Molecule if all its scenarios did."""
        found = {}
        for step, wall_s in (passed for one in self._running for passed in one.passed):
            if step.files and step.files[0].startswith("lint/"):
                found[step.files[0]] = times.Duration(wall_s)
            elif {*step.files} == {f"{MOLECULE}/{name}" for name in SCENARIOS}:
                found[MOLECULE] = times.Duration(wall_s)
        return found

    def _time_left(self, jobs: list[Running]) -> str:
        """The files that have passed in this run count as measured, too."""
        estimate = Estimate(self._known | durations.of_files(self.records))
        return estimate.in_words((one.rest() for one in jobs), progress.now(self.records, self._beginnings()))

    def _remove_labs(self) -> None:
        """Remove labs left behind by a test process that died, or whose teardown pytest-xdist cut short."""
        names = set(LABS.read_text().split()) if LABS.exists() else set()
        names |= {MOLECULE_LAB for one in self._running if one.job.name == "molecule"}
        for name in names:
            if LabPaths(name).run.exists() or LabPaths(name).disks.exists():
                Lab(name).down()
        LABS.unlink(missing_ok=True)

    def _sum_up(self, budget_s: float) -> None:
        # Failures come last, where they are seen.
        for one in sorted(self._running, key=lambda one: bool(one.status)):
            log = one.log.read_text(errors="replace")
            if one.verdict == "FAILED" or "--last-failed" in log:
                print(f"--- {one.job.name} {one.verdict}\n{report.failures(log)}")
        failed = ", ".join(one.job.name for one in self._running if one.verdict == "FAILED") or "none"
        budget = f", with a budget of {report.minutes(budget_s)} on two cores" if budget_s else ""
        took = "Stopped after" if any(one.verdict == "stopped" for one in self._running) else "Took"
        print(f"\n{took} {report.minutes(self._elapsed_s())}{budget}. Failed jobs: {failed}")
        print(*report.summary(self.records, times.read(self._results.second_tries)), sep="\n")
        for record in report.second_tries(self.records):
            record.append_to(self._results.second_tries)

    def _elapsed_s(self) -> float:
        return time.monotonic() - self._began

    def _say(self, words: str) -> None:
        print(f"{report.minutes(self._elapsed_s()):>6}  {words}", flush=True)
