"""The team that runs the cluster: its inventories, its commands, and the notes from which it resumes."""

from __future__ import annotations

import json
import subprocess
import time
from collections.abc import Callable
from dataclasses import asdict, dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import yaml

from ec2_lab.model import REGIONS, LabPaths
from primacy_base.common.cluster_status import ClusterStatus
from primacy_base.common.files import write_durably
from rehearsal.cluster import ROOT, Cluster, is_healthy
from rehearsal.everything import SETTINGS_FILE
from rehearsal.lab import Lab
from rehearsal.pair import follows, name_of
from rehearsal.settings_file import write_settings
from rehearsal.waiting import wait_for
from tests.lab.operator.command import PRIMACY, environment
from tests.runner.features import LOGS

COMMAND_S, HEALTHY_S = 1800, 600
SHOWN_LINES = 40


@dataclass
class Notes:
    seed: int
    pair: bool
    done: dict[str, Any] = field(default_factory=dict)  # the result of each finished step
    writer: str = REGIONS[0]
    discarded: list[list[float]] = field(default_factory=list)  # periods whose commits the team gave up
    retired: list[dict[str, Any]] = field(default_factory=list)  # logins that must not work
    findings: list[str] = field(default_factory=list)


class Team:
    def __init__(self, lab_name: str, seed: int, pair: bool) -> None:
        self.lab_name, self.operation = lab_name, ""
        self._file = LabPaths(lab_name).disks / "year.json"
        self.notes = Notes(**json.loads(self._file.read_text())) if self._file.exists() else Notes(seed, pair)

    def save(self) -> None:
        write_durably(self._file, json.dumps(asdict(self.notes), indent=1))

    def once(self, step: str, action: Callable[[], Any]) -> Any:
        """Return the result of a step of this operation. It runs again only if it did not finish."""
        key = f"{self.operation}: {step}"
        if key not in self.notes.done:
            self.say(step)
            self.notes.done[key] = action()
            self.save()
        return self.notes.done[key]

    def say(self, text: str) -> None:
        print(f"{time.strftime('%T')} {self.operation}: {text}", flush=True)

    def cluster_in(self, region: str) -> Cluster:
        lab = Lab(self.lab_name, region)
        return Cluster(lab, inventory=lab.inventory)

    @property
    def writer(self) -> Cluster:
        return self.cluster_in(self.notes.writer)

    @property
    def clusters(self) -> list[Cluster]:
        """The standby cluster, if there is one, and then the writer: the order in which a pair is changed."""
        others = [self.cluster_in(one) for one in REGIONS if self.notes.pair and one != self.notes.writer]
        return [*others, self.writer]

    def settings(self, cluster: Cluster) -> dict[str, Any]:
        return dict(yaml.safe_load(Path(cluster.inventory, SETTINGS_FILE).read_text()))

    def edit(self, cluster: Cluster, **changed: object) -> None:
        write_settings(Path(cluster.inventory, SETTINGS_FILE), self.settings(cluster) | changed)

    def play(self, cluster: Cluster, playbook: str, /, step: str = "", **extra: object) -> None:
        argv = ["ansible-playbook", f"playbooks/{playbook}", "-i", cluster.inventory, "-e", json.dumps(extra)]
        self._run_once(cluster, step or playbook, argv)

    def primacy(self, cluster: Cluster, *args: str, step: str = "") -> None:
        self._run_once(cluster, step or " ".join(["primacy", *args[:2]]), [PRIMACY, *args])

    def _run_once(self, cluster: Cluster, step: str, argv: list[str]) -> None:
        step = f"{step} for {name_of(cluster)}"
        log = self.log_of(step)

        def run() -> None:
            with log.open("w") as output:
                streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
                failed = subprocess.run(argv, cwd=ROOT, env=environment(cluster), **streams).returncode
            assert not failed, "\n".join([*log.read_text().splitlines()[-SHOWN_LINES:], f"See {log}."])

        self.once(step, run)

    def log_of(self, step: str) -> Path:
        (directory := LOGS / f"{self.lab_name}-seed-{self.notes.seed}").mkdir(parents=True, exist_ok=True)
        return directory / f"{self.operation} {step}.log".replace(" ", "-").replace("/", "-")

    def wait_until_healthy(self) -> None:
        for cluster in reversed(self.clusters):
            nodes = self.settings(cluster)["primacy_node_count"]
            test = is_healthy if cluster == self.writer else follows
            wait_for(f"{name_of(cluster)} to be healthy", partial(_is, test, cluster, nodes), HEALTHY_S, 2)


def _is(test: Callable[[ClusterStatus, int], bool], cluster: Cluster, nodes: int) -> bool:
    return bool((status := cluster.status()) and test(status, nodes))


def ctl(cluster: Cluster, *args: str, node: str = "") -> dict[str, Any]:
    """Return the JSON of a failoverctl command, even if it fails. By default, the first node runs it."""
    node = node or cluster.lab.running("db")[0]
    return dict(
        json.loads(
            cluster.lab.execute(node, "failoverctl", *args, "--json", check=False, timeout_s=COMMAND_S)
        )
    )


def sql(cluster: Cluster, *statements: str, node: str = "") -> str:
    """Run statements as superuser in the database app, by default on the primary."""
    commands = [f"--command={statement}" for statement in statements]
    psql = ("psql", "-h", "/run/postgresql", "-d", "app", "-XAtq", "-v", "ON_ERROR_STOP=1", *commands)
    return cluster.as_superuser(node or cluster.primary(), *psql, timeout_s=COMMAND_S).strip()
