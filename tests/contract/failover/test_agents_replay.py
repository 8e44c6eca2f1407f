"""Two real agents: the primary keeps serving until the target of a switchover has replayed its WAL."""

from __future__ import annotations

import os
import signal

import pytest

from primacy.node.control_client import ControlClient
from primacy.node.primary_change import PrimaryChange
from tests.contract.postgres_nodes import until

from .test_agents import World, world  # noqa: F401  # a fixture is asked for by its name
from .test_agents_liveness import STREAMS_BY_ITS_SLOT

pytestmark = pytest.mark.lab


def test_a_switchover_waits_for_replay_while_clients_commit(world: World) -> None:  # noqa: F811
    world.start("db1")
    world.start("db2")
    until(lambda: world.settled("db1", "db2"))
    db1 = world.nodes["db1"]
    db2 = world.nodes["db2"]
    control = ControlClient(db2.plan.run_dir / "control.sock")
    until(lambda: db1.sql(STREAMS_BY_ITS_SLOT) == [("db2",)])
    until(lambda: control.order("switchover-check")["possible"])

    db1.sql("CREATE UNLOGGED TABLE scratch AS SELECT 1 AS i")
    load = db1.postgres.switchover_load()
    assert (load.unlogged_relations, load.unlogged_bytes, load.dirty_bytes > 0) == (1, 8192, True)

    [(startup,)] = db2.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'")
    shown: list[str] = []

    def commit_and_resume(line: str) -> None:
        if not shown:
            db1.sql("INSERT INTO t VALUES (0)")
            os.kill(startup, signal.SIGCONT)
        shown.append(line)

    os.kill(startup, signal.SIGSTOP)
    try:
        db1.sql("CREATE TABLE t AS SELECT generate_series(1, 30000) AS i")
        until(lambda: control.order("switchover-check", to="db2")["would_wait"])
        done = PrimaryChange(control, commit_and_resume).run("switchover", to="db2", lose_unlogged_rows=True)
    finally:
        if not shown:
            os.kill(startup, signal.SIGCONT)

    assert (done["target"], db2.sql("SELECT count(*) FROM t")) == ("db2", [(30001,)])
