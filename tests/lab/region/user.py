"""A user's pair: written by `primacy init`, and operated only with `primacy` and what it prints."""

from __future__ import annotations

import shlex
import subprocess
import time
from dataclasses import dataclass

from rehearsal.cluster import ROOT, Cluster
from rehearsal.lab import Lab
from rehearsal.pair import Pair
from tests.lab.replace.shop import RUN_S, Shop
from tests.runner.features import LOGS

NODES = 2
Done = subprocess.CompletedProcess[str]


@dataclass(frozen=True, slots=True)
class User:
    lab: Lab

    @property
    def pair(self) -> Pair:
        labs = (cluster.lab for cluster in Pair.in_lab(self.lab.name).both)
        return Pair(*(Cluster(lab, inventory=str(lab.own_inventory)) for lab in labs))

    def build(self, alerts: str) -> None:
        first, second = self.pair.both
        shop = Shop(self.lab)
        shop.init("--production", f"--alerts={alerts}")
        # pg_rewind copies all WAL that its source keeps, which takes minutes through the relay.
        shop.set(primacy_node_count=NODES, primacy_egress="nat-gateway", postgresql_wal_keep_size="64MB")

        place = f"--region {second.lab.region} --directory {second.inventory}"
        self.type(f"primacy init shop-dr --standby-of {first.inventory} {place}")
        self.run(second, "apply")

    def run(self, cluster: Cluster, *words: str, check: bool = True) -> Done:
        return self.type(shlex.join(["primacy", *words]), cluster, check)

    def type(self, line: str, cluster: Cluster | None = None, check: bool = True) -> Done:
        """Run a line in a shell whose default inventory is that of `cluster`."""
        environment = self.lab.environment() | {"XDG_STATE_HOME": str(LOGS / "pair")}
        del environment["PRIMACY_SECRETS_DIR"]  # each inventory has its own
        if cluster:
            environment["ANSIBLE_INVENTORY"] = cluster.inventory

        argv = ["sh", "-c", line]
        done = subprocess.run(
            argv, cwd=ROOT, env=environment, input="", capture_output=True, text=True, timeout=RUN_S
        )
        with (LOGS / "pair.log").open("a") as log:
            where = cluster.lab.region if cluster else ""
            print(time.strftime("%T"), where, "$", line, f"\n{done.stderr}{done.stdout}", file=log)
        assert not (check and done.returncode), (line, done.stdout[-4000:], done.stderr[-4000:])
        return done
