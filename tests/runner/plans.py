"""The jobs of each form of `./run test`."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace

from . import fixed
from .features import FEATURES, SCENARIOS, Feature, tests_in
from .jobs import PYTEST, Job, Step

# Molecule finds its base configuration automatically only in a git repository.
MOLECULE = ("molecule", "--base-config", ".config/molecule/config.yml")
# The markers that pytest selects when a part is given arguments.
SELECTIONS = {
    "quick": "not lab and not long",
    "slow": fixed.OTHER_UNITS,
    "coverage": "not long",
    "lab": "lab",
    "long": "long",
    "": "not long",
}
# Without instances there is no dynamic inventory; the controller alone is enough to lint playbooks.
ANSIBLE_LINT = (
    "env ANSIBLE_INVENTORY=inventory/lab/controller.yml ANSIBLE_INVENTORY_ENABLED=yaml ansible-lint --offline"
)
LINT_SCENARIOS = "lint/molecule"  # runs with the scenarios, because it starts Ansible for each of their files
ON_THE_NODES = (
    "src/failover_agent src/primacy_base/common src/primacy_base/hosts src/primacy/node plugins/modules"
    " plugins/module_utils"
)
LINTERS = {
    "lint/ruff": "ruff check .",
    "lint/ruff-format": "ruff format --check .",
    "lint/mypy": "mypy",
    "lint/mypy-nodes": f"mypy --python-version=3.11 {ON_THE_NODES}",
    "lint/imports": "lint-imports",
    "lint/yamllint": "yamllint --strict .",
    "lint/ansible-lint": f"{ANSIBLE_LINT} --exclude=molecule",
    LINT_SCENARIOS: f"{ANSIBLE_LINT} molecule",
}
SIMULATION = ("tests/sim", "tests/model")
WORKERS = 2  # for the tests on hosts
# Only `./run test long` runs these. Each repeats a file of `full`, for more than an hour.
REPETITIONS = ("tests/long/faults/test_further_seeds.py", "tests/long/year/test_year_of_a_pair.py")


def pytest(tests: Sequence[str], *words: str, workers: int = 1, second_try: bool = True) -> tuple[Step, ...]:
    """Return a pytest step, or none without tests. A file stays in one worker, which has its fixtures."""
    files = tuple(dict.fromkeys(test.partition("::")[0] for test in tests))
    parallel = ("-n", str(workers), "--dist", "loadfile", "--no-loadscope-reorder") if workers > 1 else ()
    return (Step((*PYTEST, *parallel, *tests, *words), files, workers, second_try),) if tests else ()


def lint(names: Iterable[str]) -> Job:
    return Job("lint", tuple(Step(tuple(LINTERS[name].split()), (name,)) for name in names), computes=True)


def units(files: Sequence[str], *words: str, workers: int = 2) -> Job:
    return Job("units", pytest(files, *words, workers=workers), computes=True)


def simulation(files: Sequence[str], *words: str) -> Job:
    """Return the simulation job. It has no second try, because the same seed would fail again."""
    return Job("simulation", pytest(files, *words, second_try=False), computes=True)


def contracts(files: Sequence[str], *words: str, workers: int = 2) -> Job:
    return Job("contracts", pytest(files, *words, workers=workers))


def hosts(files: Sequence[str]) -> Job:
    """Return the job for files of tests on hosts. It first builds the cluster, and stops if that fails.

    A cluster with writing clients uses up to half a core. More than two at once, or Molecule alongside for
    long, would starve the playbooks and slow everything down.
    """
    build = pytest([file for file in files if file == fixed.BUILD])
    tests = pytest([file for file in files if file != fixed.BUILD], workers=WORKERS)
    return Job("hosts", (*build, *tests), stage=2)


def molecule(directories: Sequence[str]) -> Job:
    names = [name for name in SCENARIOS if f"molecule/{name}" in directories]
    test = Step((*MOLECULE, "test", *(f"--scenario-name={name}" for name in names)), tuple(directories))
    # A run that was killed leaves its lab behind, and Molecule would reuse it.
    return Job("molecule", (Step((*MOLECULE, "destroy")), test) if names else (), stage=1)


def quick(workers: int = 2) -> list[Job]:
    linters = [name for name in LINTERS if name != LINT_SCENARIOS]
    return [
        units(tests_in(["tests/unit"]), "-m", fixed.UNITS, workers=workers),
        lint(linters),
        simulation(tests_in(SIMULATION), "-m", fixed.UNITS),
    ]


def ci() -> list[Job]:
    on_the_cluster = Job(
        "hosts", (*pytest([fixed.BUILD]), *pytest(fixed.below("tests/lab", fixed.ON_THE_CLUSTER)))
    )
    guards = contracts(tests_in(["tests/contract"]), "-m", fixed.CONTRACTS, workers=1)
    unit_tests, *others = quick(workers=1)  # each worker collects all tests
    # At a lower priority, their one process would still be running when the other core is idle.
    return [on_the_cluster, guards, replace(unit_tests, computes=False), *others]


def slow() -> list[Job]:
    """Return the job of the unit tests that `./run test` leaves out."""
    return [units(tests_in(["tests/unit"]), "-m", fixed.OTHER_UNITS)]


def coverage() -> list[Job]:
    """Return jobs for all unit and contract tests, and for a report of the lines that none of them ran."""
    measured = ("--cov", "--cov-append", "--cov-report=")
    report = (Step(("coverage", "report")), Step(("coverage", "html")))
    return [
        Job("erase", (Step(("coverage", "erase")),)),
        replace(units(tests_in(["tests/unit"]), *measured), stage=1),
        replace(contracts(tests_in(["tests/contract"]), *measured), stage=2),
        Job("coverage", report, stage=3),
    ]


def lab() -> list[Job]:
    on_hosts, scenarios = tests_in(["tests/lab"]), [f"molecule/{name}" for name in SCENARIOS]
    return [
        hosts(on_hosts),
        contracts(tests_in(["tests/contract"]), "-m", "lab"),
        molecule(scenarios),
    ]


def files_of(features: Iterable[Feature]) -> list[str]:
    """Return the features' tests, with the cluster's build and the scenarios' linter if they have a use."""
    files = [file for feature in features for file in feature.tests()]
    build = [fixed.BUILD] if _below(files, "tests/lab") else []
    linter = [LINT_SCENARIOS] if _below(files, "molecule") else []
    return list(dict.fromkeys([*build, *linter, *files]))


def everything() -> list[str]:
    long = [file for file in tests_in(["tests/long"]) if file not in REPETITIONS]
    return list(dict.fromkeys([*LINTERS, *files_of(FEATURES.values()), *long]))


def of_files(files: Sequence[str], needs_success: bool = False) -> list[Job]:
    """Return the jobs that run all tests of these files. Those with hosts come last."""
    jobs = (
        hosts(_below(files, "tests/long") + _below(files, "tests/lab")),
        contracts(_below(files, "tests/contract")),
        units(_below(files, "tests/unit")),
        lint(_below(files, "lint")),
        simulation(_below(files, *SIMULATION)),
        molecule(_below(files, "molecule")),
    )
    return [replace(job, needs_success=needs_success) for job in jobs if job.steps]


def _below(files: Sequence[str], *directories: str) -> list[str]:
    return [file for file in files if file.startswith(tuple(f"{directory}/" for directory in directories))]
