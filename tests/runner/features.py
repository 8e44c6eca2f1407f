"""The features of features.toml, and the places that all test runs use."""

from __future__ import annotations

import hashlib
import os
import tomllib
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).parents[2]
LOGS = ROOT / ".cache/tests"
# The labs that this run has started. Its test processes inherit the variable; another run has its own.
LABS = LOGS / f"labs-{os.environ.setdefault('PRIMACY_TEST_RUN', str(os.getpid()))}.txt"
# Begins the name of every lab that tests start, so that two checkouts do not remove each other's.
LAB_PREFIX = os.environ.get("EC2_LAB_OF_TESTS", f"t{hashlib.sha256(bytes(ROOT)).hexdigest()[:4]}")


def tests_in(paths: Iterable[str | Path]) -> list[str]:
    """Return the test files among and below `paths`, relative to the checkout."""
    places = (ROOT / path for path in paths)
    found = (file for place in places for file in (place, *sorted(place.rglob("test_*.py"))))
    return list(dict.fromkeys(str(file.relative_to(ROOT)) for file in found if file.match("test_*.py")))


@dataclass(frozen=True, slots=True)
class Feature:
    """A table of features.toml, which explains the fields."""

    name: str
    about: str
    units: str
    also: str = ""
    scenarios: str = ""
    agent: str = ""
    primacy: str = ""
    base: str = ""
    roles: str = ""
    playbooks: str = ""
    other: str = ""

    def tests(self) -> list[str]:
        """Return the test files, and the directories of the Molecule scenarios."""
        units = (
            path for pattern in self.units.split() for path in sorted(ROOT.glob(f"tests/unit/{pattern}"))
        )
        files = tests_in(
            [*units, f"tests/contract/{self.name}", *self.also.split(), f"tests/lab/{self.name}"]
        )
        return [*files, *(f"molecule/{name}" for name in self.scenarios.split())]

    def patterns(self) -> list[str]:
        """Return the patterns of the source, relative to the checkout."""
        below = {
            "src/failover_agent/": self.agent,
            "src/primacy/": self.primacy,
            "src/primacy_base/": self.base,
            "roles/": self.roles,
            "playbooks/": self.playbooks,
            "molecule/": self.scenarios,
            "": self.other,
        }
        return [top + pattern for top, patterns in below.items() for pattern in patterns.split()]


FEATURES = {
    name: Feature(name, **table)
    for name, table in tomllib.loads(Path(__file__).with_suffix(".toml").read_text()).items()
}
# Each builds on the earlier ones, and sets them up first if run alone. `default` checks the combined result.
SCENARIOS = (
    *("preflight", "cluster_secrets", "provision", "file_set", "host_base", "nat_instance", "postgresql"),
    *("failover_agent", "monitor", "prewarm", "backup", "pgbouncer", "pgpool", "pool_watch", "pacemaker"),
    *("iam_login", "rotation", "storage", "app_host", "exporters", "prometheus", "default", "teardown"),
)
