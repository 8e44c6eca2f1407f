"""Run jobs in parallel, each with sequential steps and its own log.

A shared machine occasionally stalls for half a minute, so failed tests get a second try in a new session with
new hosts, and the report lists them. A split brain or a lost write is never retried: it ends pytest with a
separate status (tests/conftest.py).
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
import threading
import time
from dataclasses import dataclass, replace
from pathlib import Path

from . import times

TESTS_FAILED = 1  # pytest's status
NICE = 5  # for CPU-bound jobs
ENDS_WITH_US = ("setpriv", "--pdeathsig", "INT")  # also if the runner is killed
PYTEST = (sys.executable, "-m", "pytest")


@dataclass(frozen=True, slots=True)
class Step:
    command: tuple[str, ...]
    files: tuple[str, ...] = ()  # the test files, scenarios or linters that have passed if it succeeds
    workers: int = 1
    second_try: bool = False  # only for pytest


@dataclass(frozen=True, slots=True)
class Job:
    name: str
    steps: tuple[Step, ...]
    computes: bool = False  # such jobs leave the processors to those that build hosts or have timeouts
    stage: int = 0  # it begins when the jobs of all earlier stages have ended
    needs_success: bool = False  # it is left out if one of those failed


class Running:
    """A job that runs in a thread, and stops at its first failed step."""

    def __init__(self, job: Job, logs: Path, cwd: Path) -> None:
        self.job, self.log = job, logs / f"{job.name}.log"
        self.status = 1
        self._logs, self._cwd = logs, cwd
        self._process: subprocess.Popen[bytes] | None = None
        self.interrupted = False
        self.passed: list[tuple[Step, float]] = []  # with its wall time
        self._step_began: float | None = None
        self.log.write_text("")
        self.ended = threading.Event()
        self._earlier: list[Running] = []

    @staticmethod
    def start(jobs: list[Running]) -> None:
        for job in jobs:
            job._earlier = [other for other in jobs if other.job.stage < job.job.stage]
        for job in jobs:
            threading.Thread(target=job._run).start()

    def interrupt(self) -> None:
        """Send SIGINT, so that fixtures remove their labs."""
        self.interrupted = self.interrupted or not self.ended.is_set()
        if self._process and self._process.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGINT)

    @property
    def verdict(self) -> str:
        if not self.ended.is_set():
            return "running" if all(other.ended.is_set() for other in self._earlier) else "waiting"
        if self.status:
            return "stopped" if self.interrupted else "FAILED"
        return "left out its tests, because another job failed" if self.rest()[0].steps else "passed"

    def rest(self) -> tuple[Job, float]:
        """Return the steps that have not ended, and for how long the first has been running."""
        began = self._step_began
        running_s = 0 if began is None else time.monotonic() - began
        return replace(self.job, steps=self.job.steps[len(self.passed) :]), running_s

    def _run(self) -> None:
        try:
            for other in self._earlier:
                other.ended.wait()
            if self.job.needs_success and any(other.status for other in self._earlier):
                self.status = int(self.interrupted)
            else:
                self.status = next((status for step in self.job.steps if (status := self._step(step))), 0)
        finally:
            self.ended.set()

    def _step(self, step: Step) -> int:
        began = self._step_began = time.monotonic()
        status = self._try(step)
        self._step_began = None
        if status == 0:
            self.passed.append((step, time.monotonic() - began))
        return status

    def _try(self, step: Step) -> int:
        if not step.second_try:
            return self._call(step.command)
        command = (*step.command, "-o", f"cache_dir={self._logs}/cache-{self.job.name}")
        status = self._call((*command, "--cache-clear"))
        if status != TESTS_FAILED:
            return status
        return self._call((*command, "--last-failed", "--last-failed-no-failures=none"), attempt=2)

    def _call(self, command: tuple[str, ...], attempt: int = 1) -> int:
        if self.interrupted:
            return 128 + signal.SIGINT
        nice = str(NICE if self.job.computes else 0)
        recorded = {times.FILE: str(self._logs / times.TIMES), times.ATTEMPT: str(attempt)}
        with self.log.open("a") as log:
            print("$", *command, file=log, flush=True)
            self._process = subprocess.Popen(
                (*ENDS_WITH_US, "nice", "-n", nice, *command),
                cwd=self._cwd,
                env=os.environ | recorded,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        if self.interrupted:  # while the process started
            self.interrupt()
        with contextlib.suppress(OSError):  # where the kernel groups by session, only this nice counts
            Path(f"/proc/{self._process.pid}/autogroup").write_text(nice)
        return self._process.wait()
