"""`failoverctl verify` beside two real agents: through the gates, with TLS and the rewinder's password."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from typing import Any

import pytest

from failover_agent.adapters.linux.state_files import JsonStateFiles
from failover_agent.config import load
from failover_agent.ports import VERIFY_DUE
from primacy.node.control_client import ControlClient
from primacy.node.verify.main import after_rewind
from primacy.node.verify.run import plan_of
from tests.contract.failover.test_agents import World, world
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import until

__all__ = ["world"]

pytestmark = [pytest.mark.lab, pytest.mark.slow]


def ctl(world: World, name: str, *args: str) -> subprocess.CompletedProcess[str]:
    argv = (sys.executable, "-m", "primacy.node.ctl.main", "--config", str(world.configs[name]), *args)
    with entered(world.nodes[name].namespace):
        done = subprocess.run(argv, capture_output=True, text=True, check=False)
    print(done.stderr, done.stdout)
    return done


def verify(world: World, name: str, *args: str) -> tuple[int, dict[str, Any]]:
    done = ctl(world, name, "verify", "--json", *args)
    return done.returncode, json.loads(done.stdout)


def marked(world: World) -> list[str]:
    return [member["name"] for member in world.status("db1")["members"] if member.get("differs")]


def test_a_damaged_standby_is_marked_until_it_is_rebuilt(world: World) -> None:
    db1, db2 = world.nodes.values()
    for name in world.nodes:
        world.start(name)
    until(lambda: world.settled("db1", "db2"))
    # A vacuum would repair the pages, with full-page images.
    db1.sql("CREATE TABLE t WITH (autovacuum_enabled = off) AS SELECT generate_series(1, 1000)")
    assert ctl(world, "db1", "verify", "--indexes").returncode == 0
    assert verify(world, "db2", "--node", "db1")[1]["error"] == "VerifyRefused"

    os.truncate(db2.plan.data_dir / db1.sql("SELECT pg_relation_filepath('t')")[0][0], 8192)
    status, report = verify(world, "db1")

    assert (status, report["result"], report["standbys"][0]["differences"][0]["block"]) == (3, "differs", 1)
    assert "primacy reinit db2" in ctl(world, "db2", "verify", "--quick").stdout
    until(lambda: marked(world) == ["db2"] and "DataDiffers" in ctl(world, "db1", "status").stdout)

    assert verify(world, "db1", "--clear", "db2")[1]["cleared"]
    until(lambda: not marked(world))
    status, report = verify(world, "db2")
    assert (status, report["primary"]["checked_pages"] > 0) == (3, True)

    assert ctl(world, "db1", "reinit", "db2", "--yes", "--accept-single-copy").returncode == 0
    until(lambda: world.settled("db1", "db2") and not marked(world))
    assert verify(world, "db2")[0] == 0

    world.agents["db2"].kill()
    until(lambda: not world.settled("db1", "db2"))
    status, report = verify(world, "db1")
    assert (status, report["standbys"][0]["state"]) == (1, "not verified")


def test_a_rewound_node_is_checked(world: World) -> None:
    db1, db2 = world.nodes.values()
    for name in world.nodes:
        world.start(name)
    until(lambda: world.settled("db1", "db2"))
    db2.unit.kill(5)
    world.agents["db2"].kill()
    db1.sql("SET synchronous_commit = local; CREATE TABLE lost AS SELECT 1")
    world.lose_power("db1")
    world.start("db2")
    until(lambda: world.status("db2")["holder"] == "db2")
    world.start("db1")
    until(lambda: world.settled("db2", "db1") and world.status("db1")["members"][0]["state"] == "streaming")
    notes = JsonStateFiles(db1.plan.state_dir)
    assert notes.load(VERIFY_DUE)

    with entered(db1.namespace):
        lines = after_rewind(
            plan_of(load(world.configs["db1"])), ControlClient(db1.plan.run_dir / "control.sock")
        )

    assert (lines, notes.load(VERIFY_DUE)) == (["db2: equal", "db1: equal"], None)
