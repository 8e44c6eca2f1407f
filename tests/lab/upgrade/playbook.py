"""Runs upgrade_postgresql.yml on a lab cluster, and reads what it left on the nodes."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.errors import BuildFailed
from tests.lab import clusters

OLD, NEW = 17, 18
SPEC = clusters.UPGRADABLE
UPGRADE = "upgrade_postgresql.yml"


class Killed(Exception):
    """Ends the playbook."""


@dataclass(frozen=True)
class Controller:
    cluster: Cluster
    spec: ClusterSpec
    log: Path
    inventory: dict[str, object] = field(default_factory=dict)

    def play(
        self, playbook: str, version: int, on_task: Callable[[str], None] = print, **given: object
    ) -> dict[str, int]:
        variables = json.dumps({"postgresql_version": version, **self.inventory, **given})
        return self.cluster.play(playbook, self.spec, on_task, self.log, "-e", variables)

    def refusals(self, playbook: str, version: int, **given: object) -> set[str]:
        with pytest.raises(BuildFailed):
            self.play(playbook, version, print, **given)
        return set(re.findall(r"(?m)^\s+(?:msg: .)?([A-Z][a-z]+[A-Z]\w+): ", self.log.read_text()))

    def killed_at(self, task: str, version: int, first: Callable[[], object] = str, **given: object) -> None:
        """Run the upgrade until `task` begins, call `first`, and end the playbook."""

        def on_task(name: str) -> None:
            if name.endswith(task):
                first()
                raise Killed

        with pytest.raises(Killed):
            self.play(UPGRADE, version, on_task, **given)


def versions(cluster: Cluster) -> dict[str, int]:
    """The major version that answers on each node; 0 if none does."""
    return {
        node: int(cluster.try_query(node, "show server_version_num") or 0) // 10000
        for node in cluster.nodes()
    }


def everywhere(cluster: Cluster, version: int) -> dict[str, int]:
    return dict.fromkeys(cluster.nodes(), version)


def paths(cluster: Cluster, node: str, pattern: str) -> list[str]:
    return cluster.lab.execute(node, "sh", "-c", f"ls -d {pattern} 2>/dev/null || true").split()
