"""Runs leave durations that hold for later ones, and a run's estimate of the time left ends with it."""

import os
import subprocess

import pytest
from tests.runner import durations, plans, progress, times
from tests.runner.estimate import Estimate
from tests.runner.features import ROOT
from tests.runner.jobs import PYTEST, Job
from tests.runner.results import WHOLE, Results
from tests.runner.run import Run
from tests.runner.times import Duration

BUILD = "clusters/SHARED/from_nothing"
CASES = {
    "test_builds.py": f"""
import time, pytest
from tests.runner.times import apart

@pytest.mark.chosen
def test_builds():
    with apart():
        time.sleep(0.5)
        with apart("{BUILD}"):
            time.sleep(0.5)
""",
    "test_mixed.py": "import pytest\n@pytest.mark.chosen\ndef test_1(): pass\ndef test_2(): pass\n",
    "test_unchosen.py": "def test_1(): pass\n",
    "test_fails.py": "from tests.runner.times import *\ndef test_1():\n with apart('clusters/X/y'): 1 / 0\n",
}
PASSING = ["test_builds.py", "test_mixed.py", "test_unchosen.py"]


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setattr("tests.runner.run.LABS", tmp_path / "labs")  # not those of the run that this is in
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = -p tests.runner.times\nmarkers = chosen\n")
    for name, text in CASES.items():
        (tmp_path / name).write_text(text)
    return tmp_path


@pytest.fixture
def results(tmp_path):
    return Results(tmp_path / "results")


@pytest.mark.needs("setpriv")
def test_a_run_of_a_part_expects_no_time_for_files_without_selected_tests_and_keeps_its_durations(
    project, results
):
    job = Job("case", plans.pytest(PASSING, "-m", "chosen"))
    run = Run([job], results, lambda _: None, "ci", project)

    assert run.to_the_end()

    states = progress.now(run.records, times.read_beginnings(project / ".cache/tests" / times.BEGINNINGS))
    assert Estimate(dict.fromkeys(PASSING, Duration(720, 720))).of_jobs([(job, 0)], states) == 0
    assert results.durations("ci").keys() == {*PASSING}
    assert results.durations("ci")["test_unchosen.py"] == times.NO_TIME
    assert results.durations().keys() == {"test_builds.py", BUILD}


@pytest.mark.parametrize(
    ("words", "kept"),
    [
        ([*CASES], {*PASSING, BUILD}),
        (["test_mixed.py::test_1", "test_unchosen.py"], {"test_unchosen.py"}),
        (["test_mixed.py", "test_unchosen.py", "-k", "test_1"], {"test_unchosen.py"}),
        (["test_mixed.py", "--setup-plan"], set()),
    ],
)
def test_pytest_alone_keeps_the_durations_of_whole_files_without_their_builds_and_waits(
    project, results, words, kept
):
    places = {times.FILE: str(project / times.TIMES), "PRIMACY_TEST_RESULTS": str(project / "results")}
    environment = os.environ | places | {"PRIMACY_TEST_POSTGRES": ""}

    subprocess.run((*PYTEST, "-p", durations.__name__, *words), cwd=project, env=environment, check=False)

    found = results.durations()
    assert found.keys() == kept
    if BUILD in kept:
        (record,) = (one for one in times.read(project / times.TIMES) if one.file == "test_builds.py")
        assert 0.5 <= found[BUILD].wall_s <= record.wall_s - 0.499
        assert found["test_builds.py"].wall_s <= record.wall_s - 0.999


def test_an_update_adds_this_machines_durations_and_drops_those_of_what_is_gone(results, tmp_path):
    here, other = "tests/unit/runner/test_durations.py", "tests/unit/runner/test_shards.py"
    file = tmp_path / "durations.json"
    file.write_text(f'{{"whole": {{"{here}": [9, 9], "{other}": [3, 1], "tests/test_gone.py": [1, 1]}}}}')
    results.record_durations(
        WHOLE, {here: Duration(2.04, 1), BUILD: Duration(5), "clusters/GONE/x": Duration(1)}
    )
    results.record_durations("ci", {here: Duration(1, 1)})

    assert durations.update(results, file) == {here: (2, 1), other: (3, 1), BUILD: (5, 0)}

    new_machine = Results(tmp_path / "elsewhere")
    assert durations.known(new_machine, "quick", file) == {here: (1, 1), BUILD: (5, 0)}
