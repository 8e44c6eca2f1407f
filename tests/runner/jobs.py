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
from dataclasses import dataclass
from pathlib import Path

from . import times

TESTS_FAILED = 1  # pytest's status
NICE = 5  # for CPU-bound jobs
_computing = threading.Semaphore(os.cpu_count() or 1)
PYTEST = (sys.executable, "-m", "pytest")


@dataclass(frozen=True, slots=True)
class Step:
    command: tuple[str, ...]
    second_try: bool = False  # only for pytest
    alone: bool = False  # begins when all other jobs have ended; for one job of a run at most


@dataclass(frozen=True, slots=True)
class Job:
    name: str
    steps: tuple[Step, ...]
    computes: bool = False  # such jobs leave the processors to those that build hosts or have timeouts


class Running:
    """A job that runs in a thread, and stops at its first failed step."""

    def __init__(self, job: Job, logs: Path, cwd: Path) -> None:
        self.job, self.log = job, logs / f"{job.name}.log"
        self.status = 1
        self._logs, self._cwd = logs, cwd
        self._process: subprocess.Popen[bytes] | None = None
        self._interrupted = False
        self.log.write_text("")
        self.ended = threading.Event()
        self._others: list[Running] = []

    @staticmethod
    def start(jobs: list[Running]) -> None:
        for job in jobs:
            job._others = [other for other in jobs if other is not job]
        for job in jobs:
            threading.Thread(target=job._run).start()

    def interrupt(self) -> None:
        """Send SIGINT, so that fixtures remove their labs."""
        self._interrupted = True
        if self._process and self._process.poll() is None:
            os.killpg(self._process.pid, signal.SIGINT)

    def _run(self) -> None:
        try:
            with _computing if self.job.computes else contextlib.nullcontext():
                self.status = next((status for step in self.job.steps if (status := self._step(step))), 0)
        finally:
            self.ended.set()

    def _step(self, step: Step) -> int:
        for other in self._others if step.alone else ():
            other.ended.wait()
        if not step.second_try:
            return self._call(step.command)
        command = (*step.command, "-o", f"cache_dir={self._logs}/cache-{self.job.name}")
        status = self._call((*command, "--cache-clear"))
        if status != TESTS_FAILED:
            return status
        return self._call((*command, "--last-failed", "--last-failed-no-failures=none"), attempt=2)

    def _call(self, command: tuple[str, ...], attempt: int = 1) -> int:
        if self._interrupted:
            return 128 + signal.SIGINT
        nice = str(NICE if self.job.computes else 0)
        recorded = {times.FILE: str(self._logs / "times.jsonl"), times.ATTEMPT: str(attempt)}
        with self.log.open("a") as log:
            print("$", *command, file=log, flush=True)
            self._process = subprocess.Popen(
                ("nice", "-n", nice, *command),
                cwd=self._cwd,
                env=os.environ | recorded,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        with contextlib.suppress(OSError):  # where the kernel groups by session, only this nice counts
            Path(f"/proc/{self._process.pid}/autogroup").write_text(nice)
        return self._process.wait()
