"""A pytest plugin that records the outcome, wall time and CPU time of every test, one JSON object a line.

A test's times include its fixtures. Its CPU time is that of the test process, of the programs that it has
waited for, and of the labs that were named to `count_cpu_of`. Servers that outlive a contract test's
programs are not counted. A second file says when each test file began, for the estimate of the time left.
"""

from __future__ import annotations

import contextlib
import json
import os
import time
from collections import Counter
from collections.abc import Generator, Iterable, Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import NamedTuple

import pytest

from ec2_lab.daemon import Process
from ec2_lab.hosts.cgroups import lab_cgroup
from ec2_lab.model import LabPaths
from tests.runner.machine import UNMET
from tests.support.unsafe import UNSAFE

# Set by the runner; without the first, nothing is recorded.
FILE, ATTEMPT = "PRIMACY_TEST_TIMES", "PRIMACY_TEST_ATTEMPT"
TIMES, BEGINNINGS, FAILURES = "times.jsonl", "beginnings.jsonl", "failures.log"
BUILDS = "clusters"  # begins the name of the build of a cluster
DIED = "(its process died)"
_reports = pytest.StashKey[list[pytest.TestReport]]()
_tests_by_file = Counter[Path]()
_labs: set[str] = set()
_removed_labs_cpu_s: list[float] = []
_partly_selected: set[Path] = set()
_begun: set[Path] = set()
_apart: dict[str, Duration] = {}  # of the running test


class Duration(NamedTuple):
    wall_s: float
    cpu_s: float = 0  # measured only under pytest

    def times(self, factor: float) -> Duration:
        return Duration(self.wall_s * factor, self.cpu_s * factor)

    def after(self, seconds: float) -> Duration:
        """Return what is left of it."""
        return self.times(1 - seconds / self.wall_s) if seconds < self.wall_s else NO_TIME

    def without(self, part: Duration) -> Duration:
        return Duration(max(self.wall_s - part.wall_s, 0), max(self.cpu_s - part.cpu_s, 0))


NO_TIME = Duration(0)


def total(durations: Iterable[Iterable[float]]) -> Duration:
    return Duration(*map(sum, zip(NO_TIME, *durations, strict=True)))


@dataclass(frozen=True, slots=True)
class Record:
    test: str
    outcome: str  # passed, failed or skipped
    wall_s: float
    cpu_s: float
    attempt: int = 1
    error: str = ""
    tests_in_file: int = 1  # as selected for this attempt
    unsafe: bool = False
    unmet: str = ""  # why this machine cannot run the test
    is_of_whole_file: bool = False  # all tests of its file were selected
    apart: dict[str, Duration] = field(default_factory=dict)  # the parts of its times that `apart` names

    @property
    def own(self) -> Duration:
        return Duration(self.wall_s, self.cpu_s).without(total(self.apart.values()))

    @property
    def file(self) -> str:
        return self.test.partition("::")[0]

    def append_to(self, file: Path) -> None:
        with file.open("a") as lines:  # one write, so processes can share the file
            lines.write(json.dumps(asdict(self)) + "\n")


def read(file: Path, skip: int = 0) -> list[Record]:
    """Read the records after the first `skip`, ignoring a line that is still being written."""
    lines = file.read_text().split("\n")[skip:-1] if file.exists() else []
    return [Record(**json.loads(line)) for line in lines]


def read_beginnings(file: Path) -> dict[str, float | None]:
    """Return the Unix time at which each test file last began, or None if none of its tests is selected."""
    lines = file.read_text().split("\n")[:-1] if file.exists() else []
    return dict(map(json.loads, lines))


def _note_beginning(files: Iterable[str], at: float | None) -> None:
    if file := os.environ.get(FILE):
        with Path(file).with_name(BEGINNINGS).open("ab", buffering=0) as lines:  # one write
            lines.write("".join(json.dumps([name, at]) + "\n" for name in files).encode())


@contextlib.contextmanager
def apart(name: str = "") -> Iterator[None]:
    """Keep the block's time out of its file's duration. With a name, it is a duration of its own.

    A block that raises gets no name, and a block within a block counts only once.
    """

    def clock() -> Duration:
        return Duration(time.monotonic(), _cpu_s()).without(total(_apart.values()))

    began, counts_for = clock(), ""
    try:
        yield
        counts_for = name
    finally:
        _apart[counts_for] = total([_apart.get(counts_for, NO_TIME), clock().without(began)])


def count_cpu_of(lab: str) -> None:
    """Count the hosts and the daemon of a lab that is about to start."""
    _labs.add(lab)


def count_cpu_until_now(lab: str) -> None:
    """Keep the CPU time of a lab that is about to be removed."""
    if lab in _labs:
        _labs.remove(lab)
        _removed_labs_cpu_s.append(_lab_cpu_s(lab))


def _lab_cpu_s(lab: str) -> float:
    paths, used_s = LabPaths(lab), 0.0
    with contextlib.suppress(OSError):
        used_s += int((lab_cgroup(paths) / "cpu.stat").read_text().split()[1]) / 1e6
    if daemon := Process.running(paths):
        with contextlib.suppress(OSError):
            ticks = Path(f"/proc/{daemon.pid}/stat").read_text().rpartition(")")[2].split()[11:15]
            used_s += sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")
    return used_s


def _cpu_s() -> float:
    return sum(os.times()[:4]) + sum(_removed_labs_cpu_s) + sum(map(_lab_cpu_s, _labs))


def pytest_deselected(items: Iterable[pytest.Item]) -> None:
    _partly_selected.update(item.path for item in items)


def pytest_collection_finish(session: pytest.Session) -> None:
    _tests_by_file.update(item.path for item in session.items)

    config, directory = session.config, session.config.invocation_params.dir
    _partly_selected.update(directory / word.partition("::")[0] for word in config.args if "::" in word)
    if config.getoption("lf", False) or config.getoption("setuponly", False):
        _partly_selected.update(_tests_by_file)
    else:
        files = (word for word in config.args if word.endswith(".py"))
        _note_beginning((file for file in files if directory / file not in _tests_by_file), None)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    item.stash.setdefault(_reports, []).append(report)
    return report


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    if item.path not in _begun:
        _begun.add(item.path)
        _note_beginning([item.nodeid.partition("::")[0]], time.time())
    _apart.clear()

    # A test that starts pytest itself must not add to this run's records.
    file, began, cpu_before_s = os.environ.pop(FILE, None), time.monotonic(), _cpu_s()
    try:
        return (yield)
    finally:
        reports = item.stash.get(_reports, [])
        if file:
            os.environ[FILE] = file
        # An interrupted test has no outcome, unless it had failed already.
        if file and any(report.when == "teardown" or report.failed for report in reports):
            decisive = min(reports, key=lambda report: ("failed", "skipped", "passed").index(report.outcome))
            crash = getattr(decisive.longrepr, "reprcrash", None)
            Record(
                item.nodeid,
                decisive.outcome,
                round(time.monotonic() - began, 3),
                round(max(_cpu_s() - cpu_before_s, 0.0), 3),
                int(os.environ.get(ATTEMPT, "1")),
                crash.message.partition("\n")[0][:200] if crash else "",
                _tests_by_file[item.path],
                UNSAFE in item.user_properties,
                str(dict(item.user_properties).get(UNMET, "")),
                item.path not in _partly_selected,
                dict(_apart),
            ).append_to(Path(file))
            if decisive.failed:
                _log_failure(reports[-1], decisive, Path(file).with_name(FAILURES))


def _log_failure(teardown: pytest.TestReport, failed: pytest.TestReport, file: Path) -> None:
    """Write a failure in full at once. pytest prints it at its end, which can be hours away."""
    sections = (f"--- {title}\n{text}" for title, text in dict(failed.sections + teardown.sections).items())
    with file.open("a") as log:
        log.write("\n".join((f"=== {failed.nodeid}", failed.longreprtext, *sections, "")))


@pytest.hookimpl(optionalhook=True)
def pytest_handlecrashitem(crashitem: str) -> None:
    """Record a worker's crash, under a separate name because pytest-xdist reruns the test."""
    if file := os.environ.get(FILE):
        Record(f"{crashitem} {DIED}", "failed", 0.0, 0.0, error="see the log").append_to(Path(file))
