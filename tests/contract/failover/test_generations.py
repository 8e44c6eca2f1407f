"""Two real agents, one per generation, pass the clients as a migration asks them to (T1).

Real PostgreSQL, gates, routes, mTLS and the socket of PostgreSQL's user; DynamoDB and EC2 are moto's.
"""

from __future__ import annotations

import os
import pwd
import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import psycopg
import pytest
import urllib3
import yaml

from failover_agent import config
from failover_agent.adapters.http.peers import client_context
from primacy.node.control_client import ControlClient, Refused
from primacy.node.migrate.errors import MigrationFailed
from primacy.node.migrate.generations import SOCKET, gates
from tests.contract.failover.test_agents import World, world
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import MEMBERS, USER, Node, until

__all__ = ["world"]
pytestmark = pytest.mark.lab


@contextmanager
def as_postgres() -> Iterator[None]:
    os.seteuid(pwd.getpwnam(USER).pw_uid)
    try:
        yield
    finally:
        os.seteuid(0)


def start_generations(world: World) -> None:
    """Make db1 generation 1 and db2 generation 2. The first learns of the second by a restart."""
    plain = {name: yaml.safe_load(path.read_text()) for name, path in world.configs.items()}
    blue, green = plain["db1"]["members"]
    for node in world.nodes.values():
        with (node.plan.config_file.parent / "pg_hba.conf").open("a") as hba:
            hba.write("host all client,primacy_migration all trust\n")
    world.configs["db1"].write_text(yaml.safe_dump(plain["db1"] | {"members": [blue]}))
    world.start("db1")
    until(lambda: world.route() == "db1")
    world.agents["db1"].send_signal(signal.SIGTERM)
    world.agents["db1"].wait(20)
    for number, own, other in ((1, blue, green), (2, green, blue)):
        keys = {"generation": number, "other_generation": {"number": 3 - number, "members": [other]}}
        world.configs[own["name"]].write_text(yaml.safe_dump(plain[own["name"]] | keys | {"members": [own]}))
        world.start(own["name"])
    for name, node in world.nodes.items():
        until(lambda: [m["state"] for m in world.status(name)["members"]] == ["running"])  # noqa: B023
        node.sql("CREATE ROLE client LOGIN; CREATE ROLE primacy_migration LOGIN")
        node.sql("CREATE TABLE t (i int); GRANT ALL ON t TO client")


def connect(name: str, user: str = "client", port: int = 5432) -> psycopg.Connection[tuple[object, ...]]:
    return psycopg.connect(host=MEMBERS[name], port=port, user=user, dbname="postgres", autocommit=True)


def admitting() -> list[str]:
    found = []
    for name in MEMBERS:
        with suppress(psycopg.OperationalError), connect(name):
            found.append(name)
    return found


def as_green(world: World, method: str, path: str, **body: object) -> int:
    """Return the status with which db1's agent answers a request of db2's."""
    tls = config.load(world.configs["db2"]).tls
    with urllib3.PoolManager(ssl_context=client_context(tls.ca, tls.cert, tls.key)) as pool:
        return pool.request(method, f"https://{MEMBERS['db1']}:8009{path}", json=body or None).status


def begin_slow_insert(node: Node) -> None:
    """Start a statement that would commit long after its connection is reset."""
    session = connect(node.name)

    def insert() -> None:
        with suppress(psycopg.OperationalError), session:
            session.execute("INSERT INTO t SELECT 1 FROM pg_sleep(600)")

    threading.Thread(target=insert, daemon=True).start()
    until(lambda: node.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == [(1,)])


def test_the_clients_go_there_and_back(world: World) -> None:
    start_generations(world)
    db1, db2 = world.nodes["db1"], world.nodes["db2"]
    blue, green = gates(config.load(world.configs["db2"]))
    assert (admitting(), world.route(), world.status("db1")["epoch"]) == (["db1"], "db1", 1)
    assert [world.status(name)["clients"] for name in MEMBERS] == [True, False]
    with entered(db2.namespace):
        migration = connect("db1", "primacy_migration", 5433)
    begin_slow_insert(db1)

    with as_postgres():
        blue.close()
    assert admitting() == []
    assert db1.sql("SELECT query FROM pg_stat_activity WHERE usename = 'client'") == []
    with as_postgres():
        assert blue.reopen()
        with pytest.raises(MigrationFailed):
            blue.give()
    assert admitting() == ["db1"]

    for old, new, name in ((blue, green, "db2"), (green, blue, "db1")) * 3:
        with as_postgres():
            old.close()
            old.give()
            new.open()
            assert not old.reopen()
        assert admitting() == [name]
        until(lambda: world.route() == name)  # noqa: B023

    assert migration.execute("SELECT 1").fetchall() == [(1,)]
    migration.close()
    problems = {problem["error"] for name in MEMBERS for problem in world.status(name)["problems"]}
    assert problems <= {"SourceDestCheckOn"}, "moto's interfaces have it on"
    with as_postgres(), pytest.raises(Refused, match="only root"):
        ControlClient(db2.plan.socket_dir / SOCKET).order("take-clients", other_is_stopped=True)
    assert as_green(world, "GET", "/status") == as_green(world, "POST", "/vote") == 403
    assert as_green(world, "POST", "/orders", order="pause", pause=True) == 403
    assert as_green(world, "POST", "/orders", order="turn", step="look") == 200

    world.lose_power("db1")
    assert ControlClient(db2.plan.run_dir / "control.sock").order("take-clients", other_is_stopped=True)[
        "changed"
    ]
    until(lambda: world.route() == "db2")
    world.start("db1")
    until(lambda: [m["state"] for m in world.status("db1")["members"]] == ["running"])
    assert admitting() == ["db2"]
