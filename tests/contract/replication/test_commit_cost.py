"""A benchmark: pgbench with a synchronous standby, with and without primacy_commit. `pytest -s` prints it."""

from __future__ import annotations

import re
import statistics
import subprocess
from pathlib import Path

import pytest

from failover_agent.core.replication.quorum import waits
from tests.contract.postgres_nodes import SOON_S, USER, Node, taken, until
from tests.contract.replication.test_commit_library import pair

__all__ = ["pair"]
pytestmark = [pytest.mark.lab, pytest.mark.slow]

RUNS = 7
LOAD = ("--client=4", "--time=5", "--builtin=simple-update", "--protocol=prepared")
IS_LOADED = "SELECT count(*) = 1 FROM pg_settings WHERE name = 'primacy_commit.enabled'"
IS_SYNCHRONOUS = "SELECT sync_state <> 'async' FROM pg_stat_replication"


def pgbench(node: Node, *options: str) -> str:
    command = (node.plan.program("pgbench"), f"--host={node.plan.socket_dir}", f"--username={USER}", *options)
    return subprocess.run((*command, "postgres"), check=True, stdout=subprocess.PIPE, text=True).stdout


def restart(primary: Node, library: Path) -> None:
    primary.sql("CHECKPOINT")
    primary.unit.library = library
    primary.unit.kill(SOON_S)
    primary.postgres.start_primary()
    taken(lambda: primary.postgres.set_sync(waits(["db2"], 1)))
    until(lambda: primary.sql(IS_SYNCHRONOUS) == [(True,)])


def test_pgbench_with_and_without_the_library(pair: tuple[Node, Node]) -> None:
    primary, _ = pair
    libraries = {True: primary.unit.library, False: Path("/dev/null")}
    pgbench(primary, "--initialize", "--scale=4")

    rates: dict[bool, list[float]] = {True: [], False: []}
    for run in range(RUNS):
        for is_loaded in (True, False) if run % 2 else (False, True):
            restart(primary, libraries[is_loaded])
            assert primary.sql(IS_LOADED) == [(is_loaded,)]
            rates[is_loaded].append(float(re.findall(r"tps = ([\d.]+)", pgbench(primary, *LOAD))[0]))

    for is_loaded, tps in rates.items():
        print(f"library {is_loaded}: {statistics.median(tps):.0f} tps ({min(tps):.0f} to {max(tps):.0f})")
