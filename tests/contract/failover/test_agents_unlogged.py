"""Two real nodes: unlogged rows stay with their primary, and never return after another one (N10)."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from primacy.node.control_client import ControlClient
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import empty_nodes, look, until
from tests.support.unlogged import COUNT, CREATE, DIGEST, assert_usable

from .test_agents import World, world  # noqa: F401  # a fixture is asked for by its name
from .test_agents_liveness import STREAMS_BY_ITS_SLOT
from .test_unlogged import STOP_S, links, promote, start_as_standby

pytestmark = pytest.mark.lab

FAILOVERCTL = str(Path(sys.executable).with_name("failoverctl"))


def control_of(world: World, name: str) -> ControlClient:  # noqa: F811
    return ControlClient(world.nodes[name].plan.run_dir / "control.sock")


def start(world: World) -> None:  # noqa: F811
    for name in world.nodes:
        world.start(name)
    until(lambda: world.settled("db1", "db2"))


@pytest.mark.guard
def test_a_stop_and_start_of_the_cluster_keeps_them_and_the_standby_follows(world: World) -> None:  # noqa: F811
    db1, db2 = world.nodes["db1"], world.nodes["db2"]
    start(world)
    db1.sql(CREATE)
    digest, timeline = db1.sql(DIGEST), look(db1).timeline
    control_of(world, "db1").order("pause", pause=True)

    for name, node in world.nodes.items():
        world.agents[name].kill()
        node.postgres.stop(STOP_S)
        world.lose_power(name)
    start(world)

    assert (db1.sql(DIGEST), look(db1).timeline) == (digest, timeline + 1)
    assert_usable(db1.sql)
    db1.sql("CREATE TABLE later AS SELECT 1")
    until(lambda: db2.sql("SELECT to_regclass('later') IS NULL") == [(False,)])
    assert not list(db2.plan.data_dir.parent.glob("*kept*")), "it was not cloned"


def switchover(world: World, *options: str, answer: str | None = None) -> dict[str, Any]:  # noqa: F811
    """Run the command on the standby. With an `answer`, it has a terminal."""
    keyboard, terminal = os.openpty()
    os.write(keyboard, f"{answer}\n".encode())
    argv = (FAILOVERCTL, "--config", str(world.configs["db2"]), "switchover", "--json", *options)
    stdin = subprocess.DEVNULL if answer is None else terminal
    done = subprocess.run(argv, stdin=stdin, capture_output=True, text=True, check=False)
    os.close(keyboard)
    os.close(terminal)
    return {**json.loads(done.stdout), "status": done.returncode, "said": done.stderr}


@pytest.mark.guard
def test_a_switchover_empties_them_only_after_a_yes_to_their_names(world: World) -> None:  # noqa: F811
    db1, db2 = world.nodes["db1"], world.nodes["db2"]
    start(world)
    db1.sql(CREATE)
    digest = db1.sql(DIGEST)
    until(lambda: db1.sql(STREAMS_BY_ITS_SLOT) == [("db2",)])
    until(lambda: switchover(world, "--dry-run")["possible"])

    checked, checked_in = switchover(world, "--dry-run"), world.status("db1")["epoch"]
    assert (checked["status"], checked["unlogged_tables"][0]) == (1, "postgres.public.carts")
    assert switchover(world, "--yes")["error"] == "UnloggedRowsLost"
    assert switchover(world, answer="n")["error"] == "NotConfirmed"

    assert (world.status("db1")["epoch"], db1.sql(DIGEST)) == (checked_in, digest)

    done = switchover(world, answer="y")

    assert (done["target"], "postgres.public.carts" in done["said"], db2.sql(COUNT)) == ("db2", True, [(0,)])
    until(lambda: world.settled("db2", "db1"))
    until(lambda: not links(db1))
    until(lambda: db2.sql(STREAMS_BY_ITS_SLOT) == [("db1",)])
    until(lambda: switchover(world, "--dry-run")["possible"])
    back = switchover(world, "--yes")  # they are empty
    assert back.get("target") == "db1", back
    assert db1.sql(COUNT) == [(0,)]


@pytest.mark.guard
@pytest.mark.parametrize("follows", [True, False], ids=["streamed", "restored"])
def test_they_never_return_after_the_wal_of_another_primary(follows: bool) -> None:
    with empty_nodes() as (db1, db2):
        db1.postgres.init(lambda _: None)
        db1.postgres.start_primary()
        db1.sql("CREATE UNLOGGED TABLE carts AS SELECT 1")
        with entered(db2.namespace):
            db2.postgres.clone("db1", lambda _: None)
        db2.postgres.start_standby("db1")
        until(lambda: look(db2).streaming)
        db1.postgres.stop(STOP_S)
        start_as_standby(db1.postgres)
        assert links(db1)

        promote(db2.postgres)
        db2.sql("CREATE TABLE later ()")
        if follows:
            db1.postgres.follow("db2")
            until(lambda: not links(db1))
        else:
            db2.postgres.stop(STOP_S)
            with db1.plan.config_file.open("a") as config:
                config.write(f"restore_command = 'cp {db2.plan.wal_dir}/%f %p'\n")
            db1.sql("SELECT pg_reload_conf()")
        until(lambda: db1.sql("SELECT to_regclass('later') IS NULL") == [(False,)])

        assert not promote(db1.postgres)
        assert db1.sql(COUNT) == [(0,)]
