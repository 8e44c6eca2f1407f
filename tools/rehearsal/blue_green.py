"""Runs `primacy migrate` between two generations of a lab cluster, and judges what its clients saw."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
import time
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

from ec2_lab.model import LabPaths
from rehearsal.clients.history import Ack, double, longest_gap, lost
from rehearsal.clients.recorder import POOL, Recorder
from rehearsal.cluster import ROOT, Cluster, ClusterSpec, generation_of
from rehearsal.errors import DeadEnd, RehearsalError
from rehearsal.settings_file import write_settings
from rehearsal.waiting import wait_for

OLD, NEW = 17, 18
COMMAND_S = 1800.0
SLOTS = "select confirmed_flush_lsn from pg_replication_slots where slot_type = 'logical' and not temporary"
Json = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Turn:
    """The clients' view of a switch between the generations."""

    pause_s: float
    pooled_pause_s: float
    lost: list[Ack]
    double: list[Ack]


@dataclass(frozen=True, slots=True)
class BlueGreen:
    """A cluster whose inventory holds all its settings, as a user's does: `primacy` takes no variables."""

    cluster: Cluster

    @classmethod
    def of(cls, cluster: Cluster, spec: ClusterSpec) -> BlueGreen:
        inventory = LabPaths(cluster.lab.name).disks / "inventory"
        shutil.copytree(ROOT / cluster.inventory, inventory, dirs_exist_ok=True)
        write_settings(inventory / "group_vars/all/spec.yml", spec.inventory_variables())
        return cls(replace(cluster, inventory=str(inventory)))

    def generation(self, number: int) -> Cluster:
        return replace(self.cluster, generation=number)

    def start(self, *words: str) -> subprocess.Popen[str]:
        """Start `primacy migrate` with these words and --json."""
        cache = str(LabPaths(self.cluster.lab.name).disks / "cache")
        primacy = [str(Path(sys.executable).with_name("primacy")), "-i", self.cluster.inventory]
        return subprocess.Popen(
            [*primacy, "migrate", *words, "--json"],
            env=self.cluster.lab.environment() | {"XDG_CACHE_HOME": cache},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            text=True,
        )

    def attempt(self, *words: str) -> Json:
        return answer_of(self.start(*words))

    def migrate(self, *words: str) -> Json:
        """Run `primacy migrate`, and return its answer. Raises RehearsalError unless it succeeds."""
        if not (answer := self.attempt(*words))["ok"]:
            raise RehearsalError(f"primacy migrate {words[0]}: {answer}", hint=answer["hint"])
        return answer

    def begin(self, version: int) -> None:
        """Build the next generation, and wait until it has all data."""
        self.migrate("start", "--to-version", str(version))
        self.wait_until_replicating()

    def wait_until_replicating(self) -> Json:
        def replicating() -> Json | None:
            status = self.attempt("status")
            if status.get("error") in ("MustCopyAgain", "ReverseSlotLost"):
                raise DeadEnd(status["message"], hint=status["hint"])
            return status if status.get("phase") == "replicating" and not status["problem"] else None

        return wait_for("the migration to replicate", replicating, COMMAND_S, every_s=2)

    def wait_for_slots(self) -> None:
        """Wait until a failover of either generation would keep the migration's slots."""
        for generation in map(self.generation, (1, 2)):
            primary = generation.primary()
            for lsn in generation.query(primary, SLOTS).split():
                query = f"{SLOTS} and synced and confirmed_flush_lsn >= '{lsn}'"
                for node in generation.nodes().keys() - {primary}:
                    wait_for(
                        f"the slot on {node}", partial(generation.try_query, node, query), 180, every_s=1
                    )

    def turn(self, recorder: Recorder, verb: str, to: int, verify: bool = True) -> Turn:
        """Run `switch` or `back` after a comparison, and judge it."""
        if verify:
            self.migrate("verify")
        began = time.time()
        self.migrate(verb, "--yes")
        return turn_since(recorder, began, to)


def answer_of(process: subprocess.Popen[str]) -> Json:
    try:
        return dict(json.loads(process.communicate(timeout=COMMAND_S)[0]))
    finally:
        process.kill()


def turn_since(recorder: Recorder, since: float, to: int) -> Turn:
    """Wait for a write on generation `to`, and judge the writes since the Unix time `since`."""
    now = time.time()
    for via in ("writer", POOL) if recorder.pooled else ("writer",):

        def is_served(via: str = via) -> bool:
            return any(generation_of(ack.node) == to for ack in recorder.sent_since(now, via))

        wait_for(f"a write of the client {via} on generation {to}", is_served, 120)
    acks, until = recorder.acks(), time.time()
    gaps = (longest_gap(acks, via, since, until) for via in ("writer", POOL))
    pause_s, pooled_s = (gap.seconds if gap else 0.0 for gap in gaps)
    return Turn(pause_s, pooled_s, lost(acks, recorder.present()), two_writers(acks, since, to))


def two_writers(acks: list[Ack], since: float, to: int) -> list[Ack]:
    """Return the acks that prove two writers, if the clients moved at most once, to generation `to`.

    Timelines order the primaries of one generation. Those of `to` come after all others.
    """
    later = max((ack.timeline for ack in acks), default=0)
    return double(
        [
            replace(ack, timeline=ack.timeline + later * (generation_of(ack.node) == to))
            for ack in acks
            if ack.received >= since
        ]
    )
