"""Tests that a machine cannot run are skipped with the reason and named at the end; in CI, that fails."""

import os
import subprocess

import pytest
from tests.runner import __main__ as runner
from tests.runner import machine, plans, times
from tests.runner.features import ROOT
from tests.runner.jobs import PYTEST
from tests.runner.left_out import LeftOut
from tests.runner.resume import FAILED, UNFINISHED

CASES = """
import pytest

@pytest.fixture
def server():
    raise AssertionError("a skipped test starts nothing")

@pytest.mark.needs("sh", "no-such-program")
def test_missing(server): ...

@pytest.mark.needs("sh")
def test_present(): ...

@pytest.mark.skip("for its own reason")
def test_other(): ...
"""


def with_lab(monkeypatch, lacking: str) -> None:
    monkeypatch.setattr(machine, "lacks", lambda _requirement: lacking)


def run_cases(tmp_path, *words: str) -> dict[str, times.Record]:
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers = needs\naddopts = -p tests.runner.times\n")
    (tmp_path / "conftest.py").write_text("from tests.conftest import *\n")
    (tmp_path / "test_cases.py").write_text(CASES)
    records = tmp_path / times.TIMES
    variables = {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", times.FILE: str(records)}
    subprocess.run((*PYTEST, *words), cwd=tmp_path, env=os.environ | variables)
    return {record.test.partition("::")[2]: record for record in times.read(records)}


@pytest.mark.slow
def test_a_test_is_skipped_for_a_missing_program_and_its_record_says_so(tmp_path):
    records = run_cases(tmp_path)

    assert {name: (record.outcome, record.unmet) for name, record in records.items()} == {
        "test_missing": ("skipped", "needs the program no-such-program"),
        "test_present": ("passed", ""),
        "test_other": ("skipped", ""),
    }


@pytest.mark.slow
def test_with_fail_unmet_it_fails_instead(tmp_path):
    records = run_cases(tmp_path, "--fail-unmet")

    assert [record.outcome for record in records.values()] == ["failed", "passed", "skipped"]


@pytest.mark.parametrize(
    ("uid", "unshare_status", "reason"), [(1000, 0, "needs root"), (0, 1, "needs namespaces"), (0, 0, "")]
)
def test_the_lab_needs_root_and_namespaces(monkeypatch, tmp_path, uid, unshare_status, reason):
    for program in ("apt-get", "unshare"):
        (tmp_path / program).write_text(f"#!/bin/sh\nexit {unshare_status}\n")
        (tmp_path / program).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(os, "geteuid", lambda: uid)
    monkeypatch.setattr(machine, "lacks", machine.lacks.__wrapped__)  # without the cache

    assert machine.lacks(machine.LAB).partition(",")[0] == reason


def test_where_the_lab_can_run_nothing_is_left_out(monkeypatch):
    with_lab(monkeypatch, "")
    monkeypatch.setenv("CI", "true")
    left_out = LeftOut()

    assert left_out.runnable_jobs(plans.ci()) == plans.ci()
    assert left_out.runnable_files(plans.everything()) == plans.everything()
    assert runner.conclude(0, left_out, if_incomplete=UNFINISHED) == 0


def test_without_the_lab_all_other_jobs_run_and_the_report_names_the_rest(monkeypatch):
    with_lab(monkeypatch, "needs root")
    left_out = LeftOut()

    jobs = left_out.runnable_jobs(plans.ci())
    left_out.add_skipped([times.Record("tests/unit/test_a.py::test", "skipped", 0, 0, unmet="needs git")])

    assert [job.name for job in jobs] == ["contracts", "units", "lint", "simulation"]
    report = "\n".join(left_out.report())
    assert report.index("needs root") < report.index("test_build.py") < report.index("needs git")
    assert "test_a.py (1 skipped)" in report


@pytest.mark.parametrize(
    ("ci", "status", "if_incomplete", "expected"),
    [("", 0, 0, 0), ("", FAILED, 0, FAILED), ("", 0, UNFINISHED, UNFINISHED), ("true", 0, 0, FAILED)],
)
def test_leaving_something_out_fails_only_in_ci(monkeypatch, ci, status, if_incomplete, expected):
    with_lab(monkeypatch, "needs root")
    monkeypatch.setenv("CI", ci)
    left_out = LeftOut()
    left_out.runnable_files(["molecule/default"])

    assert runner.conclude(status, left_out, if_incomplete) == expected
