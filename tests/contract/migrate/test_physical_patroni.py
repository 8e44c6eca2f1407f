"""Each Patroni that people have moves in and back with every commit and logical slot (X10, X11)."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import Any

import psycopg
import pytest

from tests.contract.failover.test_agents import World, world
from tests.contract.postgres_nodes import Node, until

from .physical_source import Operator, Server, servers
from .under_patroni import archives, dynamic_configuration, patroni_on

__all__ = ["archives", "servers", "world"]
pytestmark = pytest.mark.lab

Servers = tuple[Server, Server]
FEED = {"type": "logical", "database": "postgres", "plugin": "test_decoding"}
SLOTS = {"primacy_move_in": {"type": "physical"}, "feed": FEED}
LOGICAL = "SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical' AND NOT temporary"


def move_in(world: World, servers: Servers, settings: str = "wal_level = logical") -> Operator:
    for node in world.nodes.values():
        node.plan.config_file.write_text(f"{node.plan.config_file.read_text()}{settings}\n")
    operator = Operator(world, servers)
    operator.move_in(wal_level="logical")
    [(copied_at,)] = servers[0].sql("SELECT pg_current_wal_lsn()")
    until(lambda: catch_up(servers[0], copied_at))
    return operator


def catch_up(server: Server, position: str) -> bool:
    """True once the slot needs no WAL from before `position`."""
    for statement in ("SELECT txid_current()", "CHECKPOINT"):
        server.sql(statement)
    consume(server)
    return bool(server.sql(f"{LOGICAL} AND restart_lsn >= '{position}'"))


def consume(side: Server | Node, slot: str = "feed") -> set[int]:
    changes = side.sql(f"SELECT data FROM pg_logical_slot_get_changes('{slot}', NULL, NULL)")
    return {int(data.rpartition(":")[2]) for (data,) in changes if "table public.t:" in data}


def rows(side: Server | Node) -> set[int]:
    return {i for (i,) in side.sql("SELECT i FROM t")}


@contextmanager
def unflushed_commits(server: Server) -> Iterator[list[int]]:
    """Write until the server stops, without waiting for the disk. Yields the acknowledged rows."""
    acknowledged: list[int] = []
    done = threading.Event()

    def write() -> None:
        login = {"host": server.address, "user": "client", "dbname": "postgres", "autocommit": True}
        with suppress(psycopg.Error), psycopg.connect(**login) as session:
            session.execute("SET synchronous_commit = off")
            for row in count(1000):
                session.execute("INSERT INTO t VALUES (%s)", (row,))
                acknowledged.append(row)
                if done.wait(0.01):
                    break

    thread = threading.Thread(target=write)
    thread.start()
    try:
        until(lambda: bool(acknowledged))
        yield acknowledged
    finally:
        done.set()
        thread.join()


def release_the_slots(operator: Operator) -> None:
    """Follow the hint with which the switch refuses."""
    refusal = operator.refusal("begin")
    assert "Patroni would drop" in refusal["message"]
    operator.servers[0].shell(refusal["remedy"].splitlines()[-1] + " >/dev/null")
    until(lambda: "ignore_slots" in dynamic_configuration(operator.servers[0]))


def primary_of(servers: Servers) -> Server:
    def found() -> list[Server]:
        with suppress(psycopg.Error):
            return [server for server in servers if server.sql("SELECT pg_is_in_recovery()") == [(False,)]]
        return []

    until(lambda: bool(found()))
    return found()[0]


def demotion_for(debian: int, action: dict[str, Any]) -> dict[str, Any]:
    return action["before_4_1"] if debian else action


@pytest.mark.parametrize("debian", [12, 13, 0], ids=["of Debian 12", "of Debian 13", "the newest"])
def test_no_commit_is_lost_and_a_consumer_continues_in_both_directions(
    world: World, servers: Servers, archives: dict[int, Path], debian: int
) -> None:
    with patroni_on(servers, archives[debian], {"slots": SLOTS}):
        operator = move_in(world, servers)
        release_the_slots(operator)
        servers[0].sql("INSERT INTO t VALUES (1)")
        received = consume(servers[0])

        with unflushed_commits(servers[0]) as acknowledged:
            begun = operator.run("begin")
            operator.do(demotion_for(debian, begun["action"]))
            answer = operator.run("complete", f"--token={begun['token']}")
        primary = world.nodes[answer["primary"]]
        primary.sql("INSERT INTO t VALUES (2)")
        received |= consume(primary)
        assert (answer["notes"], received) == ([], {1, 2, *acknowledged})

        primary.sql("INSERT INTO t VALUES (3)")
        operator.do(operator.run("back")["action"])
        source = primary_of(servers)
        source.sql("INSERT INTO t VALUES (4)")

        assert received | consume(source) == rows(source) == {1, 2, 3, 4, *acknowledged}
        source.shell(operator.run("back")["notes"][-1] + " >/dev/null")
        until(lambda: dynamic_configuration(source).get("slots") == SLOTS)
        assert "ignore_slots" not in dynamic_configuration(source)
        standby = next(server for server in servers if server is not source)
        until(lambda: (standby.data / "pg_replslot/feed").exists())  # Patroni protects it again


def test_what_an_operators_own_commands_lose_is_reported_or_fails_visibly(
    world: World, servers: Servers, archives: dict[int, Path]
) -> None:
    with patroni_on(servers, archives[13], {"slots": SLOTS}):
        operator = move_in(world, servers)
        release_the_slots(operator)

        begun = operator.run("begin")
        (only_the_configuration,) = (
            c for c in begun["action"]["before_4_1"]["commands"] if "edit-config" in c
        )
        servers[0].sql("INSERT INTO t VALUES (1)")
        servers[0].shell(f"{only_the_configuration} >/dev/null")
        answer = operator.run("complete", f"--token={begun['token']}")
        assert "not shut down cleanly" in answer["notes"][0]

        world.nodes[answer["primary"]].sql("INSERT INTO t VALUES (2)")
        only_the_promotion = operator.run("back")["action"]["commands"][-1]
        servers[0].shell(f"{only_the_promotion} >/dev/null")
        source = primary_of(servers)
        until(
            lambda: source.sql("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") >= [(2,)]
        )
        until(lambda: "standby_cluster" not in dynamic_configuration(source))
        assert source.sql(LOGICAL) == []
        assert "feed" not in dynamic_configuration(source)["slots"]  # or else Patroni is about to create it


def test_a_demotion_that_was_left_halfway_is_undone(
    world: World, servers: Servers, archives: dict[int, Path]
) -> None:
    primary, _ = servers
    with patroni_on(servers, archives[13], {"slots": {"primacy_move_in": {"type": "physical"}}}):
        operator = Operator(world, servers)
        operator.move_in()
        demotion = operator.run("begin")["action"]["before_4_1"]
        operator.do(demotion | {"commands": demotion["commands"][:3]})
        until(lambda: "standby_cluster" in dynamic_configuration(primary))
        started = primary.sql("SELECT pg_postmaster_start_time()")

        _, *commands = operator.refusal("begin")["remedy"].splitlines()
        assert operator.run("back")["notes"][1:] == commands
        operator.do(demotion | {"commands": commands})

        until(lambda: not dynamic_configuration(primary).keys() & {"pause", "standby_cluster"})
        assert not (primary.data / "standby.signal").exists()
        assert primary.sql("SELECT pg_postmaster_start_time()") == started


def decode_on(servers: Servers) -> None:
    for server in servers:
        server.sql("ALTER SYSTEM SET wal_level = logical")
        server.sql("ALTER SYSTEM SET wal_keep_size = '256MB'")
        server.stop()
        server.start()
    servers[0].sql("SELECT pg_create_logical_replication_slot('feed', 'test_decoding')")


def has_dropped_its_slot(node: Node) -> bool:
    with suppress(psycopg.Error):  # it restarts
        node.sql(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = 'feed'"
        )
    return not (node.plan.data_dir / "pg_replslot/feed").exists()


def test_a_plain_servers_slot_survives_a_killed_switch_and_returns(world: World, servers: Servers) -> None:
    decode_on(servers)
    operator = move_in(world, servers)
    servers[0].sql("INSERT INTO t VALUES (1)")
    begun = operator.run("begin")
    operator.demote(begun["action"])
    operator.killed("move-slots-installed", "complete", f"--token={begun['token']}")

    answer = operator.switch()
    primary = world.nodes[answer["primary"]]
    primary.sql("INSERT INTO t VALUES (2)")
    assert (answer["notes"], consume(primary), servers[0].sql(LOGICAL)) == ([], {1, 2}, [])

    primary.sql("INSERT INTO t VALUES (3)")
    operator.killed("move-returned", "back")
    until(lambda: has_dropped_its_slot(primary))  # as its agent does once another node leads (C4)
    action = operator.run("back")["action"]
    operator.demote(action)  # its commands, and the restart
    servers[0].shell(action["then"].rpartition("run: ")[2])
    assert consume(servers[0]) >= {3}


@pytest.mark.parametrize("setting", ["wal_keep_size = 0", "max_replication_slots = 3"])
def test_a_slot_that_the_node_cannot_take_refuses_the_switch(
    world: World, servers: Servers, setting: str
) -> None:
    decode_on(servers)
    operator = move_in(world, servers, f"wal_level = logical\n{setting}")
    # The nodes use two slots themselves.
    servers[0].sql("SELECT pg_copy_logical_replication_slot('feed', 'second')")
    assert setting.split()[0] in operator.refusal("begin")["message"]

    servers[0].sql("SELECT pg_drop_replication_slot('feed'), pg_drop_replication_slot('second')")
    assert operator.run("begin")["token"]


def test_a_node_without_logical_decoding_gets_no_slot_and_the_switch_says_so(
    world: World, servers: Servers
) -> None:
    decode_on(servers)
    operator = move_in(world, servers, "wal_level = replica")

    servers[0].sql("CREATE UNLOGGED TABLE cache ()")
    until(lambda: operator.run("open")["unlogged"] == ["postgres.public.cache"])
    before = operator.run("begin")["notes"]
    answer = operator.switch()

    assert all("slot feed does not move" in notes[0] for notes in (before, answer["notes"]))
    assert "no commit after the switch can be restored" in before[1]
    assert (world.nodes[answer["primary"]].sql(LOGICAL), servers[0].sql(LOGICAL)) == ([], [])
