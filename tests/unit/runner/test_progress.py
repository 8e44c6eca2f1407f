"""A file's outcome follows from the records of its tests, and the time left from the files that are left."""

import pytest
from tests.runner.estimate import Estimate
from tests.runner.jobs import Job, Step
from tests.runner.progress import FileState, by_file
from tests.runner.times import Duration, Record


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


SHARING = ("tests/lab/failover/test_takeover.py", "tests/lab/failover/test_deposed.py")
WALL_S = {"build": 300, "long": 1000, "a": 200, "b": 200, "clusters/SHARED/from_nothing": 50}
ESTIMATE = Estimate(
    {name: Duration(wall_s) for name, wall_s in (WALL_S | dict.fromkeys(SHARING, 10)).items()}
)


@pytest.mark.parametrize(
    ("files", "states", "running_s", "left_s"),
    [
        (("a", "b"), {}, 0, 200),
        (("a", "b", "long"), {}, 0, 1000),  # a file stays in one worker
        (("a", "b", "long"), {"long": FileState(0.9)}, 0, 250),
        (("a", "long"), {"a": FileState(1), "long": FileState(0, running_s=983)}, 983, 17),  # its only test
        (("build",), {}, 100, 200),
        (("build",), {}, 400, 0),
    ],
)
def test_two_workers_share_the_files_that_are_left(files, states, running_s, left_s):
    job = Job("hosts", (Step((), files, workers=2),))

    assert ESTIMATE.of_jobs([(job, running_s)], states) == pytest.approx(left_s)


@pytest.mark.parametrize(("stage", "left_s"), [(0, 1000), (1, 1500)])
def test_only_the_jobs_of_one_stage_overlap(stage, left_s):
    hosts = Job("hosts", (Step((), ("build",)), Step((), ("a",))), stage=stage)
    contracts = Job("contracts", (Step((), ("long",)),))

    assert ESTIMATE.of_jobs([(hosts, 0), (contracts, 0)], {}) == left_s


@pytest.mark.parametrize(("cores", "left_s"), [(2, 180), (4, 100)])
def test_files_that_were_measured_alone_share_the_cores(monkeypatch, cores, left_s):
    monkeypatch.setattr("os.cpu_count", lambda: cores)
    estimate = Estimate(dict.fromkeys("ab", Duration(100, cpu_s=180)))

    assert estimate.of_jobs([(Job("hosts", (Step((), ("a", "b"), workers=2),)), 0)], {}) == left_s


@pytest.mark.parametrize(("states", "left_s"), [({}, 70), ({SHARING[0]: FileState(1)}, 10)])
def test_a_cluster_is_built_once(states, left_s):
    job = Job("hosts", tuple(Step((), (file,)) for file in SHARING))

    assert ESTIMATE.of_jobs([(job, 0)], states) == left_s


PARTLY = Estimate(
    {"tests/unit/x/a": Duration(60), "tests/unit/x/b": Duration(180), "tests/unit/c": Duration(960)}
)


@pytest.mark.parametrize(
    ("file", "took"),
    [("tests/unit/x/new", Duration(120)), ("tests/unit/y/new", Duration(400)), ("tests/long/y/new", None)],
)
def test_an_unmeasured_file_takes_the_mean_of_the_nearest_ones_of_its_sort(file, took):
    assert PARTLY.of(file) == took


@pytest.mark.parametrize(
    ("files", "words"),
    [
        (("tests/unit/x/new",), "about 2 min"),
        (("tests/unit/x/new", "tests/long/new"), "at least 2 min"),
        (("tests/long/new",), "an unknown time"),
    ],
)
def test_an_estimate_admits_what_it_lacks(files, words):
    assert PARTLY.in_words([(Job("case", (Step((), files),)), 0)], {}) == words


def test_a_dry_run_says_how_much_is_measured():
    measured, _, uncounted = PARTLY.basis(["tests/unit/x/b", "tests/unit/x/new", "tests/long/y/new"])

    assert ("60 %" in measured, "1 in tests/long" in uncounted) == (True, True)
