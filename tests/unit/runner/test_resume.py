"""`./run test full` continues where it stopped, and never takes a file for passed that has not."""

import os
import subprocess
from dataclasses import replace

import pytest
from tests.runner import checkout, plans
from tests.runner.features import ROOT
from tests.runner.jobs import Job, Step
from tests.runner.results import Results
from tests.runner.resume import FAILED, UNFINISHED, Options, resume

pytestmark = pytest.mark.needs("git", "setpriv")

FILES = ["test_a.py", "test_b.py", "test_c.py"]
# Each test does what the file `orders` says for it, which Git ignores.
CASE = """
import os, signal, time
from pathlib import Path
from tests.support.unsafe import Unsafe

def act(name):
    with open("ran", "a") as ran:
        ran.write(name + " ")
    exec(eval(Path("orders").read_text()).get(name, ""))

def test_1():
    act("{name}1")

def test_2():
    act("{name}2")
"""


class Project:
    """A checkout with three test files, each with two tests."""

    def __init__(self, root, results):
        self.root, self.results = root, results
        root.mkdir()
        subprocess.run(("git", "init", "--quiet"), cwd=root, check=True)
        (root / ".gitignore").write_text("ran\norders\n.cache\n__pycache__\n.hypothesis\n.pytest_cache\n")
        (root / "pytest.ini").write_text("[pytest]\naddopts = -p tests.runner.times\n")
        (root / "conftest.py").write_text("from tests.conftest import *\n")
        for name in "abc":
            (root / f"test_{name}.py").write_text(CASE.format(name=name))

    def full(self, options=Options(), plan=None, **orders):  # noqa: B008  # frozen
        """Return the exit status, and the tests that ran."""
        (self.root / "orders").write_text(repr(orders))
        (self.root / "ran").write_text("")
        plan = plan or (lambda files: [Job("case", plans.pytest(files, second_try=False))])
        status = resume(FILES, plan, options, self.results, self.root)
        return status, (self.root / "ran").read_text().strip()

    def outcomes(self):
        return self.results.outcomes(checkout.tree(self.root))


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("EC2_LAB_OF_TESTS", "unused")  # a second run in one process sets it
    monkeypatch.setattr("tests.runner.run.LABS", tmp_path / "labs")  # not those of the run that this is in
    return Project(tmp_path / "checkout", Results(tmp_path / "results"))


def test_an_interrupted_run_continues_with_the_file_that_it_had_not_finished(project):
    ctrl_c = f"os.kill({os.getpid()}, signal.SIGINT); time.sleep(600)"

    assert project.full(b2=ctrl_c) == (UNFINISHED, "a1 a2 b1 b2")
    assert project.full() == (0, "b1 b2 c1 c2")
    assert project.full() == (0, "")


def test_a_run_stops_when_its_minutes_are_up(project):
    status, _ = project.full(Options(minutes=0.001), a1="time.sleep(600)")

    assert (status, project.outcomes()) == (UNFINISHED, {})


def test_a_file_that_failed_runs_again_and_one_that_was_unsafe_does_not(project):
    assert project.full(a1="assert False", b1="raise Unsafe()")[0] == FAILED

    assert project.full() == (FAILED, "a1 a2")
    assert project.outcomes() == {"test_a.py": "passed", "test_b.py": "unsafe", "test_c.py": "passed"}


@pytest.mark.parametrize(("options", "edit"), [(Options(again=True), ""), (Options(), "# another tree")])
def test_everything_runs_again_on_request_or_on_another_tree_and_what_never_passed_first(
    project, options, edit
):
    project.results.record("earlier", {"test_a.py": "passed", "test_b.py": "passed"})
    project.results.record(checkout.tree(project.root), {"test_a.py": "passed", "test_b.py": "unsafe"})
    with (project.root / "conftest.py").open("a") as file:
        file.write(edit)

    status, ran = project.full(options)

    assert status == 0
    assert ran in ("c1 c2 a1 a2 b1 b2", "c1 c2 b1 b2 a1 a2")  # their last passes may be equally old


@pytest.mark.parametrize(("year", "ran"), [(2020, "c1 c2 b1 b2"), (2090, "c1 c2 a1 a2 b1 b2")])
def test_after_a_repair_a_file_is_skipped_if_its_last_run_since_the_commit_passed(
    project, monkeypatch, year, ran
):
    monkeypatch.setenv("GIT_COMMITTER_DATE", f"{year}-01-01T00:00:00Z")
    commit = "git -c user.name=a -c user.email=a@example.com commit --quiet --allow-empty --message=first"
    subprocess.run(commit.split(), cwd=project.root, check=True)
    project.results.record("first", {"test_a.py": "passed", "test_b.py": "passed"})
    project.results.record("second", {"test_b.py": "unsafe"})

    assert project.full(Options(since="HEAD")) == (0, ran)


@pytest.mark.parametrize(
    "edit", ["Path('new').touch()", "(p := Path('pytest.ini')).write_text(p.read_text())"]
)
def test_no_pass_counts_for_a_tree_that_was_edited_during_the_run_even_if_that_was_undone(project, edit):
    tree = checkout.tree(project.root)

    status, _ = project.full(a1=edit)

    assert (status, project.results.outcomes(tree), project.outcomes()) == (UNFINISHED, {}, {})


def test_files_that_did_not_run_because_one_worker_failed_to_collect_have_not_passed(project):
    (project.root / "test_a.py").write_text("import os\nos.mkdir('.cache/only-once')\ndef test_1(): pass\n")
    workers = plans.pytest(FILES, "-p", "xdist", workers=2)

    status, _ = project.full(plan=lambda _: [Job("case", workers)], b1="assert False")

    assert (status, project.outcomes()) == (FAILED, {})


def test_a_process_that_fails_after_its_tests_have_passed_fails_their_files(project):
    (step,) = plans.pytest(FILES, second_try=False)
    failing = replace(step, command=("sh", "-c", '"$@"; exit 3', "sh", *step.command))

    status, _ = project.full(plan=lambda _: [Job("case", (failing,))])

    assert (status, project.outcomes()) == (FAILED, dict.fromkeys(FILES, "failed"))


def test_a_dry_run_runs_and_forgets_nothing(project):
    project.results.record(checkout.tree(project.root), {"test_a.py": "passed"})

    assert project.full(Options(dry_run=True, again=True)) == (0, "")
    assert project.outcomes() == {"test_a.py": "passed"}


@pytest.mark.parametrize(("needs_success", "outcomes"), [(True, {}), (False, {"test_b.py": "passed"})])
def test_changed_leaves_out_the_tests_on_hosts_after_a_failure_and_full_does_not(
    project, needs_success, outcomes
):
    last = Job("hosts", (Step(("true",), ("test_b.py",)),), stage=1, needs_success=needs_success)
    jobs = [Job("lint", (Step(("false",), ("test_a.py",)),)), last]

    status, _ = project.full(plan=lambda _: jobs)

    assert (status, project.outcomes()) == (FAILED, {"test_a.py": "failed", **outcomes})
