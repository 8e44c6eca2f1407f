"""A file's outcome follows from the records of its tests, and the time left from the files that are left."""

import pytest
from tests.runner import fixed, plans
from tests.runner.jobs import Job, Step
from tests.runner.progress import Estimate, FileState, by_file
from tests.runner.times import Record


def record(test, outcome, attempt=1, of=2, **more):
    return Record(f"file::{test}", outcome, 1, 1, attempt, tests_in_file=of, **more)


@pytest.mark.parametrize(
    ("records", "outcome"),
    [
        ([record("a", "passed")], ""),
        ([record("a", "passed"), record("b", "passed")], "passed"),
        ([record("a", "passed"), record("b", "skipped")], "skipped"),
        ([record("a", "failed")], "failed"),
        ([record("a", "failed"), record("a", "passed", 2, of=1)], ""),
        ([record("a", "failed"), record("b", "passed"), record("a", "passed", 2, of=1)], "passed"),
        ([record("a", "failed", unsafe=True), record("b", "passed")], "unsafe"),
    ],
)
def test_a_file_has_passed_when_the_last_try_of_each_test_has(records, outcome):
    assert by_file(records)["file"].outcome == outcome


ESTIMATE = Estimate({"build": 300, "long": 1000, "a": 200, "b": 200}, whole=True)


@pytest.mark.parametrize(
    ("files", "done", "running_s", "left_s"),
    [
        (("a", "b"), {}, 0, 200),
        (("a", "b", "long"), {}, 0, 1000),  # a file stays in one worker
        (("a", "b", "long"), {"long": 0.9}, 0, 250),
        (("build",), {}, 100, 200),
        (("build",), {}, 400, 0),
    ],
)
def test_two_workers_share_the_files_that_are_left(files, done, running_s, left_s):
    states = {file: FileState(share, "", 0) for file, share in done.items()}

    assert ESTIMATE.of_step(Step((), files, workers=2), states, running_s) == pytest.approx(left_s)


@pytest.mark.parametrize(("stage", "left_s"), [(0, 1000), (1, 1500)])
def test_only_the_jobs_of_one_stage_overlap(stage, left_s):
    hosts = Job("hosts", (Step((), ("build",)), Step((), ("a",))), stage=stage)
    contracts = Job("contracts", (Step((), ("long",)),))

    assert ESTIMATE.of_jobs([(hosts, 0), (contracts, 0)], {}) == left_s


def test_a_machine_that_never_ran_the_tests_expects_about_their_budget(monkeypatch):
    monkeypatch.setattr("os.cpu_count", lambda: 2)

    expected_s = Estimate({}, whole=False).of_jobs([(job, 0) for job in plans.ci()], {})

    assert expected_s == pytest.approx(fixed.BUDGET_S, rel=0.5)
