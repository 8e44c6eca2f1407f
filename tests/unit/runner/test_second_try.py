"""`./run test` gives a failed test a second try and says so; what was unsafe gets none."""

import pytest
from tests.runner import plans, report, times
from tests.runner.features import ROOT
from tests.runner.jobs import Job, Running

pytestmark = pytest.mark.needs("setpriv")

CONFTEST = """
from tests.conftest import *
"""
BUSY = """
import subprocess, sys

def test_in_a_child():
    subprocess.run((sys.executable, "-c", "import time\\nwhile time.process_time() < 0.3: pass"))
"""
CASE = """
import pytest
from pathlib import Path
from tests.support.unsafe import Unsafe

def told(name):
    with Path("asked").open("a") as asked:
        asked.write(name + " ")
    return Path("asked").read_text().split().count(name)

@pytest.mark.chosen
def test_good():
    told("good")

@pytest.mark.chosen
def test_other():
    if told("other") <= {fails}:
        raise {error}

def test_not_chosen():
    told("elsewhere")
"""


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Runs a test file as a job."""
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers = chosen\naddopts = -p tests.runner.times\n")
    (tmp_path / "conftest.py").write_text(CONFTEST)

    def run(tests, *words, workers=1):
        (tmp_path / "test_case.py").write_text(tests)
        job = Running(
            Job("case", plans.pytest(["test_case.py"], *words, workers=workers)), tmp_path, tmp_path
        )
        Running.start([job])
        job.ended.wait()
        return job, times.read(tmp_path / "times.jsonl")

    return run


@pytest.mark.parametrize("workers", [1, 2])
@pytest.mark.parametrize(
    ("fails", "error", "status", "asked"),
    [
        (0, "AssertionError", 0, ["good", "other"]),
        (1, "AssertionError", 0, ["good", "other", "other"]),
        (1, "TimeoutError", 0, ["good", "other", "other"]),
        (2, "AssertionError", 1, ["good", "other", "other"]),
        (1, "Unsafe('two writers')", 70, ["good", "other"]),
    ],
)
def test_a_failed_test_runs_once_more_alone_and_a_safety_failure_does_not(
    run, tmp_path, workers, fails, error, status, asked
):
    job, records = run(CASE.format(fails=fails, error=error), "-m", "chosen", workers=workers)

    log = job.log.read_text()
    assert job.status == status, log
    assert (tmp_path / "asked").read_text().split() == asked
    assert report.failures(log).count("FAILURES") == min(fails, 2), "how it failed at first is told as well"
    listed = ["test_case.py::test_other"] if fails and not status else []
    assert [record.test for record in report.second_tries(records)] == listed
    assert report.final(records)["test_case.py::test_other"].outcome == ("failed" if status else "passed")


def test_a_test_process_that_dies_fails_the_job_and_is_counted(run):
    job, records = run(CASE.format(fails=1, error="__import__('os')._exit(1)"), workers=2)

    assert job.status == 70
    failed = [test for test, record in report.final(records).items() if record.outcome == "failed"]
    assert failed == [f"test_case.py::test_other {times.DIED}"]


def test_an_interrupted_test_is_not_recorded_as_passed(run):
    job, records = run(CASE.format(fails=2, error="KeyboardInterrupt"))

    assert job.status != 0
    assert [record.test for record in records] == ["test_case.py::test_good"]


def test_the_cpu_time_of_a_test_includes_the_programs_that_it_ran(run):
    _, (record,) = run(BUSY)

    assert record.cpu_s >= 0.25
    assert record.wall_s >= 0.25
