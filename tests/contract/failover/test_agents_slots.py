"""Two real agents: a switchover waits for a failover slot, and delivers no confirmed change again."""

from __future__ import annotations

import os
import signal
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from failover_agent.adapters.postgres.plan import PostgresPlan
from primacy.node.control_client import ControlClient, Refused
from primacy.node.ctl import unreplicated
from primacy.node.primary_change import PrimaryChange
from tests.contract import postgres_nodes
from tests.contract.postgres_nodes import USER, Node, until
from tests.support import postgres_versions

from . import test_agents
from .test_agents import World, world  # noqa: F401  # a fixture is asked for by its name
from .test_agents_liveness import STREAMS_BY_ITS_SLOT

pytestmark = pytest.mark.lab

CONSUME = "SELECT count(*) FROM pg_logical_slot_get_changes('cdc', NULL, NULL) WHERE data LIKE 'table%'"
FEEDBACK = "SHOW hot_standby_feedback"
WORKER = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'slotsync worker'"


@pytest.fixture(autouse=True)
def with_failover_slots(monkeypatch: pytest.MonkeyPatch) -> None:
    if postgres_versions.major_version(postgres_nodes.newest_bin_dir()) < 17:
        monkeypatch.setattr(test_agents, "newest_bin_dir", lambda: postgres_versions.bin_dir("17"))


def in_shop(plan: PostgresPlan, statement: str) -> list[tuple[object, ...]]:
    with psycopg.connect(host=str(plan.socket_dir), user=USER, dbname="shop", autocommit=True) as connection:
        cursor = connection.execute(statement)
        return cursor.fetchall() if cursor.description else []


def start(world: World, wal_level: str = "logical") -> tuple[Node, Node]:  # noqa: F811
    for node in world.nodes.values():
        config = node.plan.config_file
        config.write_text(f"wal_level={wal_level}\n{config.read_text()}")
        hba = config.with_name("pg_hba.conf")
        hba.write_text(f"{hba.read_text()}hostssl postgres replicator 10.9.0.0/24 scram-sha-256\n")
        world.start(node.name)
    until(lambda: world.settled("db1", "db2"))
    until(lambda: world.nodes["db1"].sql(STREAMS_BY_ITS_SLOT) == [("db2",)])
    return world.nodes["db1"], world.nodes["db2"]


def test_a_consumer_gets_each_change_once_across_a_switchover_and_back(world: World) -> None:  # noqa: F811
    db1, db2 = start(world)
    control = ControlClient(db2.plan.run_dir / "control.sock")
    db1.sql("CREATE DATABASE shop")
    in_shop(db1.plan, 'CREATE TABLE t (i int); CREATE UNLOGGED TABLE "Carts" (i serial)')
    until(
        lambda: unreplicated.unlogged_tables(world.configs["db2"]).unlogged_tables == ['shop.public."Carts"']
    )
    until(lambda: control.order("switchover-check")["possible"])

    # Like a migration's, this slot is not marked by the agent.
    in_shop(db1.plan, "SELECT pg_create_logical_replication_slot('primacy_plain', 'test_decoding')")
    with pytest.raises(Refused) as refused:
        PrimaryChange(control).run("switchover", may_lose=[])
    assert (refused.value.kind, unreplicated.logical_slots(world.configs["db1"])) == (
        "LogicalSlotsLost",
        ["primacy_plain"],
    )
    db1.sql("SELECT pg_drop_replication_slot('primacy_plain')")

    # The standby's copy begins ahead of this slot, which is not read. The switchover waits for the anchor.
    until(lambda: db2.sql(WORKER))  # the postmaster starts one at most every 10 s
    [(worker,)] = db2.sql(WORKER)
    os.kill(worker, signal.SIGSTOP)
    in_shop(db1.plan, "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding', false, false, true)")
    in_shop(db1.plan, "INSERT INTO t VALUES (0)")
    until(lambda: in_shop(db2.plan, "SELECT count(*) FROM t") == [(1,)])
    os.kill(worker, signal.SIGCONT)
    done = PrimaryChange(control).run("switchover", may_lose=[])
    assert (done["lost_logical_slots"], in_shop(db2.plan, CONSUME)) == ([], [(1,)])

    # Now the copy is ready but stale, as while PostgreSQL's worker sleeps or skips it.
    until(lambda: world.settled("db2", "db1"))
    until(lambda: in_shop(db2.plan, CONSUME) and is_ready(db2, db1, control))
    until(lambda: db1.sql(WORKER))  # the agent may have copied the slot without one
    [(worker,)] = db1.sql(WORKER)
    os.kill(worker, signal.SIGSTOP)
    in_shop(db2.plan, "INSERT INTO t SELECT generate_series(1, 5000)")
    assert in_shop(db2.plan, CONSUME) == [(5000,)]
    in_shop(db2.plan, "INSERT INTO t VALUES (-1)")
    with ThreadPoolExecutor() as pool:
        back = pool.submit(PrimaryChange(control).run, "switchover", may_lose=[])
        try:
            until(lambda: back.done() or not (db2.plan.data_dir / "postmaster.pid").exists())
        finally:
            os.kill(worker, signal.SIGCONT)  # a promotion waits for it

    print("outages:", done["outage_s"], back.result()["outage_s"])
    assert (back.result()["target"], in_shop(db1.plan, CONSUME)) == ("db1", [(1,)])


@pytest.fixture
def version_19(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(test_agents, "newest_bin_dir", lambda: postgres_versions.bin_dir(19))


def test_a_failover_slot_survives_a_switchover_without_wal_level_logical(
    version_19: None,
    world: World,  # noqa: F811
) -> None:
    db1, db2 = start(world, "replica")
    control = ControlClient(db2.plan.run_dir / "control.sock")
    db1.sql("CREATE DATABASE shop")
    in_shop(db1.plan, "CREATE TABLE t (i int)")
    assert db2.sql(FEEDBACK) == [("off",)]

    in_shop(db1.plan, "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding', false, false, true)")
    until(lambda: db2.sql(WORKER))
    until(lambda: in_shop(db1.plan, CONSUME) and is_ready(db1, db2, control))
    in_shop(db1.plan, "INSERT INTO t VALUES (1)")
    PrimaryChange(control).run("switchover", may_lose=[])

    assert in_shop(db2.plan, CONSUME) == [(1,)]
    until(lambda: world.settled("db2", "db1"))
    until(lambda: in_shop(db2.plan, CONSUME) and is_ready(db2, db1, control))

    db2.sql("SELECT pg_drop_replication_slot('cdc')")
    until(lambda: db1.sql(FEEDBACK) == [("off",)])
    assert db2.sql(STREAMS_BY_ITS_SLOT) == [("db1",)]


def is_ready(primary: Node, standby: Node, control: ControlClient) -> bool:
    primary.postgres.hasten_slot_sync()
    standby.postgres.hasten_slot_sync()
    checked = control.order("switchover-check")
    return checked["possible"] and not checked["standbys"][0]["lost_logical_slots"]
