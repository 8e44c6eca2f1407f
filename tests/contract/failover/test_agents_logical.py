"""Two real agents, and logical replication into and out of their cluster with default options (C1 to C5)."""

# ruff: noqa: S608  # the tests' own numbers

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest
import yaml

from primacy.node.control_client import ControlClient
from primacy.node.primary_change import PrimaryChange
from rehearsal import release
from tests.contract import postgres_nodes
from tests.contract.migrate.servers import Postgres
from tests.contract.postgres_nodes import USER, Node, unanswered, until
from tests.support import postgres_versions

from . import test_agents
from .test_agents import World, world  # noqa: F401  # a fixture is asked for by its name
from .test_agents_liveness import STREAMS_BY_ITS_SLOT

pytestmark = pytest.mark.lab

TABLE = "CREATE TABLE t (i int PRIMARY KEY)"
ROWS = "SELECT count(*) FROM t"
SUBSCRIPTIONS = "SELECT subname, subenabled, subsynccommit FROM pg_subscription ORDER BY 1"
IS_COPIED = "SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel"
LOGICAL_SLOTS = "SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical' ORDER BY 1"
READY_SLOTS = "SELECT slot_name FROM pg_replication_slots WHERE synced AND NOT temporary ORDER BY 1"
MEMBERS_SENDER = "SELECT pid FROM pg_stat_replication WHERE usename = 'replicator'"
WAITING = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
CHANGES = "SELECT count(*) FROM pg_logical_slot_get_changes('{}', NULL, NULL) WHERE data LIKE 'table%'"


def version() -> int:
    return postgres_versions.major_version(postgres_nodes.newest_bin_dir())


@pytest.fixture
def at_least_17(monkeypatch: pytest.MonkeyPatch) -> None:
    if version() < 17:
        monkeypatch.setattr(test_agents, "newest_bin_dir", lambda: postgres_versions.bin_dir("17"))


class Outside:
    """Another server, which reaches the nodes through their Unix sockets."""

    def __init__(self, server: Postgres) -> None:
        self.server = server
        self.conninfo = server.local()

    def sql(self, statement: str) -> list[tuple[object, ...]]:
        return self.server.sql(statement, database="postgres")  # type: ignore[no-any-return]


@pytest.fixture
def outside() -> Iterator[Outside]:
    with tempfile.TemporaryDirectory(prefix="outside-") as place:
        shutil.chown(place, USER, USER)
        loads = "shared_preload_libraries = pglogical" if has_pglogical() else ""
        settings = f"wal_level = logical\nwal_retrieve_retry_interval = 200ms\n{loads}"
        server = Postgres(version(), Path(place), "outside", settings)
        try:
            Outside(server).sql(TABLE)
            yield Outside(server)
        finally:
            server.remove()


def has_pglogical() -> bool:
    return (postgres_nodes.newest_bin_dir().parent / "lib/pglogical.so").exists()


@pytest.fixture
def pglogical() -> None:
    if not has_pglogical():
        pytest.skip("needs the package postgresql-VERSION-pglogical")


def configure(cluster: World, mode: str, settings: str = "") -> None:
    for name, node in cluster.nodes.items():
        config = node.plan.config_file
        config.write_text(f"wal_level=logical\n{settings}\n{config.read_text()}")
        hba = config.with_name("pg_hba.conf")
        hba.write_text(f"{hba.read_text()}hostssl postgres replicator 10.9.0.0/24 scram-sha-256\n")
        agent = yaml.safe_load(cluster.configs[name].read_text())
        cluster.configs[name].write_text(yaml.safe_dump(agent | {"mode": mode}))


def start(cluster: World, mode: str = "quorum", settings: str = "") -> tuple[Node, Node]:
    configure(cluster, mode, settings)
    for name in cluster.nodes:
        cluster.start(name)
    settle(cluster, "db1", "db2")
    cluster.nodes["db1"].sql(TABLE)
    return cluster.nodes["db1"], cluster.nodes["db2"]


def settle(cluster: World, primary: str, standby: str) -> None:
    until(lambda: cluster.settled(primary, standby))
    until(lambda: cluster.nodes[primary].sql(STREAMS_BY_ITS_SLOT) == [(standby,)])
    until(lambda: cluster.status(primary)["mode"] == "async" or is_protected(cluster, primary, standby))


def is_protected(cluster: World, primary: str, standby: str) -> bool:
    counted = "SELECT 1 FROM pg_stat_replication WHERE usename = 'replicator' AND sync_state = 'quorum'"
    return cluster.status(primary)["sync"]["members"] == [standby] and bool(
        cluster.nodes[primary].sql(counted)
    )


def fail_over(cluster: World, old: str, new: str) -> None:
    cluster.lose_power(old)
    until(lambda: any(m["name"] == new and m["state"] == "running" for m in cluster.status(new)["members"]))


def switch_over(cluster: World, old: str, new: str) -> None:
    PrimaryChange(ControlClient(cluster.nodes[old].plan.run_dir / "control.sock")).run("switchover")
    settle(cluster, new, old)


def writer(cluster: World) -> str:
    hosts = ",".join(str(node.plan.socket_dir) for node in cluster.nodes.values())
    return f"host={hosts} port=5432 user={USER} dbname={USER} target_session_attrs=read-write"


def suspend_replication(primary: Node) -> int:
    [(sender,)] = primary.sql(MEMBERS_SENDER)
    os.kill(sender, signal.SIGSTOP)
    return int(sender)


def begin_commit(primary: Node, number: int) -> threading.Thread:
    """Insert a row, and return once its commit waits for a standby, or has ended."""
    client = threading.Thread(
        target=unanswered, args=(primary, f"INSERT INTO t VALUES ({number})"), daemon=True
    )
    client.start()
    until(lambda: not client.is_alive() or primary.sql(WAITING) == [(1,)])
    return client


def problems(cluster: World, name: str, error: str) -> list[str]:
    return [one["object"] for one in cluster.status(name).get("problems", []) if one["error"] == error]


def events(cluster: World, name: str, event: str) -> list[str]:
    return [line for line in (cluster.place / f"{name}.log").read_text().splitlines() if event in line]


def subscribe(node: Node, outside: Outside, name: str, options: str = "") -> None:
    outside.sql(f"CREATE PUBLICATION {name} FOR TABLE t")
    node.sql(f"CREATE SUBSCRIPTION {name} CONNECTION '{outside.conninfo}' PUBLICATION {name} {options}")
    until(lambda: node.sql(IS_COPIED) == [(True,)])


@pytest.mark.guard
def test_a_subscription_has_every_row_after_a_failover(world: World, outside: Outside) -> None:  # noqa: F811
    db1, db2 = start(world)
    db1.sql("CREATE DATABASE other")
    with psycopg.connect(writer(world), dbname="other", autocommit=True) as other:
        other.execute("CREATE SUBSCRIPTION idle CONNECTION 'port=1' PUBLICATION p WITH (connect = false)")
    subscribe(db1, outside, "feed", "WITH (disable_on_error)" if version() >= 15 else "")
    until(lambda: db2.sql(SUBSCRIPTIONS) == [("feed", True, "on"), ("idle", False, "on")])

    suspend_replication(db1)
    for number in range(20):
        outside.sql(f"INSERT INTO t VALUES ({number})")
    until(lambda: db1.sql(WAITING) == [(1,)])
    fail_over(world, "db1", "db2")

    until(lambda: db2.sql(ROWS) == [(20,)])
    assert db2.sql(SUBSCRIPTIONS)[0] == ("feed", True, "on")


@pytest.mark.parametrize(
    ("mode", "options"), [("async", ""), ("quorum", "WITH (synchronous_commit = local)")]
)
def test_a_subscription_that_did_not_wait_passes_a_switchover_but_is_stopped_by_a_failover(
    world: World,  # noqa: F811
    outside: Outside,
    mode: str,
    options: str,
) -> None:
    db1, db2 = start(world, mode)
    subscribe(db1, outside, "feed", options)
    switch_over(world, "db1", "db2")
    outside.sql("INSERT INTO t VALUES (1)")
    until(lambda: db1.sql(ROWS) == [(1,)])

    suspend_replication(db2)
    outside.sql("INSERT INTO t VALUES (2)")
    until(lambda: db2.sql(ROWS) == [(2,)])
    fail_over(world, "db2", "db1")

    until(lambda: problems(world, "db1", "SubscriptionDisabled") == ["subscription feed in postgres"])
    assert db1.sql("SELECT subenabled FROM pg_subscription") == [(False,)]
    db1.sql("DROP SUBSCRIPTION feed")
    until(lambda: not problems(world, "db1", "SubscriptionDisabled"))


def test_a_failover_stops_a_subscription_of_pglogical(
    pglogical: None,
    world: World,  # noqa: F811
    outside: Outside,
) -> None:
    db1, db2 = start(world, settings="shared_preload_libraries=pglogical")
    for server, name, conninfo in ((outside, "there", outside.conninfo), (db1, "here", writer(world))):
        server.sql("CREATE EXTENSION pglogical")
        server.sql(f"SELECT pglogical.create_node('{name}', '{conninfo}')")
    outside.sql("SELECT pglogical.replication_set_add_table('default', 't')")
    outside.sql("INSERT INTO t VALUES (1)")
    db1.sql(f"SELECT pglogical.create_subscription('feed', '{outside.conninfo}')")
    until(lambda: db2.sql(ROWS) == [(1,)])

    fail_over(world, "db1", "db2")

    until(lambda: problems(world, "db2", "SubscriptionDisabled") == ["subscription feed in postgres"])
    assert db2.sql("SELECT sub_enabled FROM pglogical.subscription") == [(False,)]


@pytest.mark.guard
def test_ordinary_slots_survive_a_failover_and_deliver_nothing_that_it_loses(
    at_least_17: None,
    world: World,  # noqa: F811
    outside: Outside,
) -> None:
    """C2, C3."""
    db1, db2 = start(world, "strict")
    db1.sql("CREATE PUBLICATION feed FOR TABLE t")
    outside.sql(f"CREATE SUBSCRIPTION feed CONNECTION '{writer(world)}' PUBLICATION feed")
    db1.sql("SELECT pg_create_logical_replication_slot('never_read', 'test_decoding', false, true)")
    for number in range(10):  # the standby is past the slots before it learns of them
        db1.sql(f"INSERT INTO t VALUES ({number})")
    until(lambda: db2.sql(READY_SLOTS) == [("feed",), ("never_read",)] and outside.sql(ROWS) == [(10,)])
    until(lambda: db2.sql("SELECT count(*) FROM pg_replication_slots") == [(3,)])  # the anchor is gone

    [(startup,)] = db2.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'")
    os.kill(startup, signal.SIGSTOP)  # so that it does not connect again
    os.kill(db2.sql("SELECT pid FROM pg_stat_wal_receiver")[0][0], signal.SIGTERM)
    until(lambda: not db1.sql(MEMBERS_SENDER))
    begin_commit(db1, 100)
    db1.sql("SELECT pg_create_physical_replication_slot('primacy_db9')")  # the next pass drops it
    until(lambda: not db1.sql("SELECT 1 FROM pg_replication_slots WHERE slot_name = 'primacy_db9'"))
    assert db1.sql("SHOW synchronized_standby_slots") == [("primacy_db2",)]

    world.lose_power("db1")
    os.kill(startup, signal.SIGCONT)
    until(lambda: db2.sql("SELECT pg_is_in_recovery()") == [(False,)])
    world.start("db1")
    settle(world, "db2", "db1")
    db2.sql("INSERT INTO t VALUES (10)")

    until(lambda: outside.sql("SELECT 1 FROM t WHERE i = 10") == [(1,)])
    assert outside.sql("TABLE t ORDER BY 1") == db2.sql("TABLE t ORDER BY 1") == [(i,) for i in range(11)]
    until(lambda: db1.sql(READY_SLOTS) == [("feed",), ("never_read",)])  # also on the rewound node
    assert db2.sql("SELECT two_phase FROM pg_replication_slots WHERE slot_name = 'never_read'") == [(True,)]
    assert db2.sql(CHANGES.format("never_read")) == [(11,)]


def test_a_former_primary_has_the_slot_again_when_it_joins_the_sync_set(
    at_least_17: None,
    world: World,  # noqa: F811
) -> None:
    db1, db2 = start(world)
    db1.sql("SELECT pg_create_logical_replication_slot('never_read', 'test_decoding')")
    db1.sql("INSERT INTO t VALUES (1)")
    until(lambda: db2.sql(READY_SLOTS) == [("never_read",)])

    switch_over(world, "db1", "db2")
    fail_over(world, "db2", "db1")

    assert db1.sql(CHANGES.format("never_read")) == [(1,)]


def test_a_clone_gets_the_slot_of_a_consumer_that_has_long_stopped(at_least_17: None, world: World) -> None:  # noqa: F811
    db1, db2 = start(world)
    db1.sql("SELECT pg_create_logical_replication_slot('never_read', 'test_decoding', false, false, true)")
    for number in range(3):
        db1.sql(f"INSERT INTO t VALUES ({number})")
        db1.sql("SELECT pg_switch_wal()")

    world.lose_power("db2")
    shutil.rmtree(db2.plan.data_dir)
    world.start("db2")
    settle(world, "db1", "db2")
    until(lambda: db2.sql(READY_SLOTS) == [("never_read",)])
    fail_over(world, "db1", "db2")

    assert db2.sql(CHANGES.format("never_read")) == [(3,)]


def test_marking_a_slot_leaves_its_exported_snapshot_valid(at_least_17: None, world: World) -> None:  # noqa: F811
    db1, _ = start(world)
    with psycopg.connect(writer(world), replication="database", autocommit=True) as sender:
        created = sender.execute("CREATE_REPLICATION_SLOT cdc LOGICAL test_decoding (SNAPSHOT 'export')")
        [(_, _, snapshot, _)] = created.fetchall()
        db1.sql("INSERT INTO t VALUES (1)")
        until(
            lambda: db1.sql("SELECT failover FROM pg_replication_slots WHERE slot_name = 'cdc'") == [(True,)]
        )

        with psycopg.connect(writer(world)) as copy:
            copy.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
            copy.execute(f"SET TRANSACTION SNAPSHOT '{snapshot}'")
            assert copy.execute(ROWS).fetchall() == [(0,)]


@pytest.mark.guard
def test_a_former_primary_drops_its_own_slots_and_keeps_a_standbys(world: World) -> None:  # noqa: F811
    db1, db2 = start(world)
    db1.sql("SELECT pg_create_logical_replication_slot('old', 'test_decoding')")
    world.agents["db1"].send_signal(signal.SIGSTOP)  # no pass marks this one
    db1.sql("SELECT pg_create_logical_replication_slot('unmarked', 'test_decoding')")
    db1.postgres.stop(10)
    world.lose_power("db1")
    until(lambda: db2.sql("SELECT pg_is_in_recovery()") == [(False,)])
    for (name,) in db2.sql(LOGICAL_SLOTS):
        db2.sql(f"SELECT pg_drop_replication_slot('{name}')")

    world.start("db1")
    settle(world, "db2", "db1")
    until(lambda: db1.sql(LOGICAL_SLOTS) == [])
    assert not events(world, "db1", "rewind"), "which would have removed them too"

    if version() >= 16:
        create = "SELECT pg_create_logical_replication_slot('unmarked', 'test_decoding')"
        threading.Thread(target=db1.sql, args=(create,), daemon=True).start()
        created = "SELECT 1 FROM pg_replication_slots WHERE confirmed_flush_lsn IS NOT NULL AND NOT active"
        until(lambda: db2.sql("SELECT pg_log_standby_snapshot()") and db1.sql(created) == [(1,)])
        world.lose_power("db1")
        world.start("db1")
        settle(world, "db2", "db1")
        assert db1.sql(LOGICAL_SLOTS) == [("unmarked",)]


@pytest.mark.guard
def test_a_client_with_a_members_name_acknowledges_nothing(world: World, outside: Outside) -> None:  # noqa: F811
    db1, _ = start(world, "strict")
    db1.sql("CREATE PUBLICATION feed FOR TABLE t")
    outside.sql(f"CREATE SUBSCRIPTION db2 CONNECTION '{writer(world)}' PUBLICATION feed")
    state = (
        "SELECT sync_state FROM pg_stat_replication WHERE application_name = 'db2' AND state = 'streaming'"
    )
    until(lambda: db1.sql(state) == [("async",)])

    sender = suspend_replication(db1)
    client = begin_commit(db1, 1)
    client.join(3)
    assert client.is_alive()
    os.kill(sender, signal.SIGCONT)

    outside.sql(f"ALTER SUBSCRIPTION db2 CONNECTION '{writer(world)} application_name=PRIMACY_db2'")
    until(lambda: bool(events(world, "db1", "whose client has the name of db2")))


def test_a_standby_gets_a_wal_sender_although_clients_take_each_at_once(world: World) -> None:  # noqa: F811
    db1, db2 = start(world, settings="max_wal_senders=5")
    done = threading.Event()

    def take_a_sender() -> None:
        while not done.is_set():
            with (
                contextlib.suppress(psycopg.Error),
                psycopg.connect(writer(world), replication="database", autocommit=True) as sender,
            ):
                while not done.wait(0.02):
                    sender.execute("IDENTIFY_SYSTEM", prepare=False)
            done.wait(0.02)

    clients = "SELECT pid FROM pg_stat_replication WHERE usename = 'postgres' ORDER BY backend_start"
    try:
        for _ in range(6):
            threading.Thread(target=take_a_sender, daemon=True).start()
        until(lambda: len(db1.sql(clients)) == 4)
        oldest = db1.sql(clients)

        world.lose_power("db2")
        until(lambda: len(db1.sql(clients)) == 5)
        world.start("db2")

        settle(world, "db1", db2.name)
        assert db1.sql(clients) == oldest
    finally:
        done.set()


def test_agents_of_the_last_release_and_of_today_protect_each_other(world: World, tmp_path: Path) -> None:  # noqa: F811
    release.unpack(release.LAST, tmp_path)
    configure(world, "quorum")
    world.start("db1", root=tmp_path)
    world.start("db2")
    settle(world, "db1", "db2")
    switch_over(world, "db1", "db2")
    switch_over(world, "db2", "db1")
    db1 = world.nodes["db1"]
    db1.sql(TABLE)
    epoch = world.status("db1")["epoch"]

    world.agents["db1"].send_signal(signal.SIGTERM)
    world.agents["db1"].wait()
    world.start("db1")

    until(lambda: db1.sql("SHOW synchronous_standby_names") == [('ANY 1 ("primacy_db2")',)])
    settle(world, "db1", "db2")
    db1.sql("INSERT INTO t VALUES (1)")
    assert world.status("db1")["epoch"] == epoch
