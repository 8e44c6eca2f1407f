"""The jobs of each form of `./run test`."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from .features import SCENARIOS, UPGRADES, Feature
from .jobs import PYTEST, Job, Step

# Molecule finds its base configuration automatically only in a git repository.
MOLECULE = ("molecule", "--base-config", ".config/molecule/config.yml")
BUILD = "tests/lab/provisioning/test_build.py"
# The markers that pytest selects when a part is given arguments.
SELECTIONS = {"quick": "not lab and not long", "lab": "lab", "long": "long", "": "not long"}


def pytest(*words: str, workers: int = 1, second_try: bool = True) -> Step:
    """Return a pytest step. A file's tests stay in one worker, because they share fixtures."""
    parallel = ("-n", str(workers), "--dist", "loadfile", "--no-loadscope-reorder") if workers > 1 else ()
    return Step((*PYTEST, *parallel, *words), second_try)


def lint() -> Job:
    commands = ("ruff check .", "ruff format --check .", "mypy", "lint-imports", "yamllint --strict .")
    # Without instances there is no dynamic inventory; the controller alone is enough to lint playbooks.
    playbooks = "env ANSIBLE_INVENTORY=inventory/lab/controller.yml ansible-lint --offline"
    return Job(
        "lint", tuple(Step(tuple(command.split())) for command in (*commands, playbooks)), computes=True
    )


def simulation(*paths: str) -> Job:
    """Return the simulation job. It has no second try, because the same seed would fail again."""
    return Job("simulation", (pytest(*paths, second_try=False),), computes=True)


def quick() -> list[Job]:
    units = Job("units", (pytest("tests/unit", "-m", "not playbook", workers=3),), computes=True)
    return [units, lint(), simulation("tests/sim", "tests/model")]


def playbooks() -> Job:
    return Job("playbooks", (pytest("tests/unit", "-m", "playbook", workers=2),), computes=True)


def contracts(*words: str) -> Job:
    return Job("contracts", (pytest(*words, workers=2),))


def hosts(*words: str, alone: bool = False) -> Job:
    """Return the job for tests on hosts. It builds the cluster once, and stops if that fails.

    A cluster with writing clients uses up to half a core. More than two at once, or Molecule alongside for
    long, would starve the playbooks and slow everything down.
    """
    tests = pytest(*words, f"--ignore={BUILD}", workers=2)
    return Job("hosts", (pytest(BUILD), replace(tests, alone=alone)))


def molecule(scenarios: Iterable[str]) -> Job:
    named = (f"--scenario-name={name}" for name in sorted(scenarios, key=SCENARIOS.index))
    # A run that was killed leaves its lab behind, and Molecule would reuse it.
    return Job("molecule", (Step((*MOLECULE, "destroy")), Step((*MOLECULE, "test", *named))))


def ci() -> list[Job]:
    return [hosts("tests/lab", "-m", "smoke"), contracts("tests/contract", "-m", "not slow"), *quick()]


def lab() -> list[Job]:
    return [hosts("tests/lab", alone=True), contracts("tests/contract", "-m", "lab"), molecule(SCENARIOS)]


def full() -> list[Job]:
    on_hosts = hosts(UPGRADES, "tests/lab", alone=True)
    return [on_hosts, contracts("tests/contract"), *quick(), playbooks(), molecule(SCENARIOS)]


def of_feature(feature: Feature) -> list[Job]:
    also = feature.also.split()
    long = [path for path in also if path.startswith("tests/long")]
    jobs = [hosts(*long, *feature.folder("lab")), Job("units", (pytest(*feature.unit_paths(), workers=2),))]
    jobs += [contracts(path) for path in feature.folder("contract")]
    jobs += [simulation(*also)] if also != long else []
    jobs += [molecule(feature.scenarios.split())] if feature.scenarios else []
    return jobs
