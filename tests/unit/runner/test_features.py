"""No test is outside the features, and `./run test` tries every feature on hosts."""

import subprocess

import pytest
from tests.runner import plans
from tests.runner.features import FEATURES, ROOT, SCENARIOS
from tests.runner.jobs import PYTEST


@pytest.mark.parametrize("kind", ["contract", "lab"])
def test_every_test_file_is_in_the_folder_of_a_feature(kind):
    folders = {file.relative_to(ROOT).parts[2] for file in (ROOT / "tests" / kind).rglob("test_*.py")}

    assert folders
    assert folders - set(FEATURES) == set()


def test_every_feature_has_a_smoke_test_on_hosts():
    command = (*PYTEST, "--collect-only", "-q", "-m", "smoke and lab", "tests/lab")
    listed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout

    assert {line.split("/")[2] for line in listed.splitlines() if "::" in line} == set(FEATURES)


def test_every_molecule_scenario_belongs_to_one_feature():
    assert sorted(name for one in FEATURES.values() for name in one.scenarios.split()) == sorted(SCENARIOS)


@pytest.mark.parametrize("feature", FEATURES.values(), ids=FEATURES)
def test_every_pattern_of_a_feature_finds_tests(feature):
    assert [
        pattern for pattern in feature.units.split() if not any((ROOT / "tests/unit").glob(pattern))
    ] == []
    assert [path for path in feature.also.split() if not (ROOT / path).is_dir()] == []


@pytest.mark.parametrize(("plan", "left_out"), [(plans.ci, {"long"}), (plans.full, set())])
def test_a_plan_names_every_kind_of_test(plan, left_out):
    words = [word for job in plan() for step in job.steps for word in step.command]
    kinds = {file.relative_to(ROOT).parts[1] for file in (ROOT / "tests").rglob("test_*.py")}

    assert kinds - {word.split("/")[1] for word in words if word.startswith("tests/")} == left_out
