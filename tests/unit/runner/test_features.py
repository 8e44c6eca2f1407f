"""No file is outside the features, and `./run test full` leaves out no test."""

import subprocess

import pytest
from tests.runner import checkout, fixed, owners, plans
from tests.runner.features import FEATURES, ROOT, SCENARIOS
from tests.runner.features import tests_in as files_in
from tests.runner.jobs import PYTEST

in_a_clone = pytest.mark.skipif(not (ROOT / ".git").exists(), reason="only Git knows the project's files")


def files_run_by(jobs):
    return [file for job in jobs for step in job.steps for file in step.files]


@in_a_clone
def test_every_file_belongs_to_a_feature():
    assert [path for path in checkout.files() if not owners.features_of(path)] == []


@in_a_clone
def test_every_pattern_of_source_finds_a_file():
    paths, patterns = checkout.files(), {one for feature in FEATURES.values() for one in feature.patterns()}

    assert [pattern for pattern in patterns if not any(map(owners.matcher([pattern]).match, paths))] == []


@pytest.mark.parametrize(
    ("path", "features"),
    [
        ("src/primacy/node/rotation/steps.py", ["secrets"]),
        ("src/primacy/node/migrate/deleted_since.py", ["migrate"]),
        ("src/failover_agent/core/failover/fencing.py", ["failover", "fencing"]),
        ("src/failover_agent/new_service/__main__.py", []),
        ("roles/pgbouncer/tasks/main.yml", ["pooling"]),
        ("roles/new_role/tasks/main.yml", []),
        ("molecule/rotation/verify.yml", ["secrets"]),
        ("tests/unit/secrets/test_playbooks.py", ["secrets"]),
        ("tests/contract/secrets/test_rotation.py", ["secrets"]),
        ("tests/lab/nat/deleted_since.py", ["nat"]),
        ("tests/support/s3_listing.py", ["backup", "restore"]),
        ("tools/rehearsal/blue_green.py", ["migrate", "ec2_lab", "operator"]),
        ("tests/conftest.py", list(FEATURES)),
        ("docs/index.md", ["project"]),
        ("notes.txt", ["project"]),
    ],
)
def test_a_file_belongs_to_the_features_that_name_it_or_whose_tests_import_it(path, features):
    assert set(owners.features_of(path)) == set(features)


def test_every_molecule_scenario_belongs_to_one_feature():
    assert sorted(name for one in FEATURES.values() for name in one.scenarios.split()) == sorted(SCENARIOS)


@pytest.mark.parametrize("feature", FEATURES.values(), ids=FEATURES)
def test_every_pattern_of_a_feature_finds_tests(feature):
    assert [one for one in feature.units.split() if not files_in(ROOT.glob(f"tests/unit/{one}"))] == []
    assert [path for path in feature.also.split() if not (ROOT / path).exists()] == []


def test_full_runs_every_test_file_once_and_whole_except_the_repetitions():
    jobs = plans.of_files(plans.everything())
    expected = {*files_in(["tests"]), *plans.LINTERS, *(f"molecule/{name}" for name in SCENARIOS)}

    assert sorted([*files_run_by(jobs), *plans.REPETITIONS]) == sorted(expected)
    assert [step for job in jobs for step in job.steps if "-m" in step.command[len(PYTEST) :]] == []


def test_only_marks_leave_a_unit_or_contract_test_out_of_ci():
    assert set(files_in(["tests/unit", "tests/contract"])) <= set(files_run_by(plans.ci()))


@pytest.mark.parametrize(
    ("marks", "is_selected"),
    [
        (set(), True),
        ({"slow"}, False),
        ({"playbook"}, False),
        ({"slow", "guard"}, True),
        ({"playbook", "guard"}, True),
    ],
)
def test_a_unit_test_runs_in_exactly_one_part_and_a_guard_in_the_first(marks, is_selected):
    names = {name: name in marks for name in ("guard", "slow", "playbook")}

    assert eval(fixed.UNITS, names) is is_selected  # noqa: S307
    assert eval(fixed.OTHER_UNITS, names) is not is_selected  # noqa: S307


@pytest.mark.parametrize("package", ["adapters", "core", "runtime"])
def test_no_unit_test_of_the_agent_is_left_out_as_slow(package):
    files = (ROOT / "tests/unit" / package).rglob("*.py")

    assert [file.name for file in files if "mark.slow" in file.read_text()] == []


@pytest.mark.slow
def test_the_fixed_tests_on_hosts_keep_their_order_and_share_one_cluster():
    build, step = plans.ci()[0].steps
    command = (*step.command, "--setup-plan")
    plan = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    tests = [line.strip() for line in plan.splitlines() if "::" in line]

    assert build.files == (fixed.BUILD,)
    assert tuple(dict.fromkeys(test.split("::")[0] for test in tests)) == step.files
    assert [test for test in tests if "shared_copy" not in test] == []


@pytest.mark.slow
def test_the_long_tests_can_be_collected():
    subprocess.run((*PYTEST, "--collect-only", "-q", "tests/long"), cwd=ROOT, check=True)
