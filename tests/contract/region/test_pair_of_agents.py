"""Two real agents, one per cluster, change the writer of a pair (X1 to X5).

Real PostgreSQL, gates and mTLS; DynamoDB and EC2 are moto's. Both nodes are called db1, with one CA.
"""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import psycopg
import pytest
import urllib3
import yaml

from failover_agent import config
from failover_agent.adapters.http.peers import client_context
from primacy.node.control_client import ControlClient, Refused
from tests.contract.failover.test_agents import World, world
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import MEMBERS, USER, until
from tests.support.certificates import Authority

__all__ = ["world"]
pytestmark = pytest.mark.lab

CLUSTERS = {"db1": "east", "db2": "west"}  # by host
CUT = """table inet cut {
  chain input { type filter hook input priority -300; ip saddr 10.9.0.1 drop; }
  chain output { type filter hook output priority -300; ip daddr 10.9.0.1 drop; }
}"""


def configure(world: World) -> None:
    authority = Authority(world.place)
    members = {
        host: {"name": "db1", "address": address, "az": "a", "instance_id": f"i-{host}"}
        for host, address in MEMBERS.items()
    }
    for host, other in (("db1", "db2"), ("db2", "db1")):
        shutil.chown(authority.certificate(host, MEMBERS[host], unit="")[1], USER, USER)
        cert, key = authority.certificate("db1", MEMBERS[host], unit="agent", file=f"{host}-agent")
        plain = yaml.safe_load(world.configs[host].read_text())
        partner = {"cluster": CLUSTERS[other], "region": "far", "network": f"{MEMBERS[other]}/32"}
        plain |= {"cluster": CLUSTERS[host], "node": "db1", "members": [members[host]]}
        plain["partner"] = partner | {"members": [members[other]], "witness": plain["store"]}
        plain["tls"] |= {"cert": str(cert), "key": str(key)}
        plain["endpoints"][0]["vip"] = f"172.16.52.{host[-1]}"
        world.configs[host].write_text(yaml.safe_dump(plain))
        with (world.nodes[host].plan.config_file.parent / "pg_hba.conf").open("a") as hba:
            hba.write("host all client all trust\n")
    (world.nodes["db2"].plan.state_dir / "bootstrap-token").unlink()


def order(world: World, host: str, step: str, **words: object):
    return ControlClient(world.nodes[host].plan.run_dir / "control.sock").order("region", step=step, **words)


def pair(world: World, host: str):
    return world.status(host).get("partner") or {}


def streams(world: World, writer: str) -> bool:
    told = pair(world, writer)
    return (told.get("state"), told.get("partner_state"), told.get("streaming")) == (
        "writer",
        "standby",
        True,
    )


def admitted(world: World, host: str) -> str:
    """Return what a client may do on this host."""
    with (
        entered(world.nodes[host].namespace),
        suppress(psycopg.OperationalError),
        psycopg.connect(host=MEMBERS[host], user="client", dbname="postgres") as session,
    ):
        return "read" if session.execute("SELECT pg_is_in_recovery()").fetchone() == (True,) else "write"
    return ""


def rows(world: World, host: str) -> list[int]:
    with suppress(psycopg.Error):
        return [i for (i,) in world.nodes[host].sql("SELECT i FROM t ORDER BY i")]
    return []


def as_west(world: World, method: str, path: str, **body: object) -> int:
    """Return the status with which east's agent answers west's, whose certificate names db1 too."""
    tls = config.load(world.configs["db2"]).tls
    context = client_context(tls.ca, tls.cert, tls.key)
    with entered(world.nodes["db2"].namespace), urllib3.PoolManager(ssl_context=context) as pool:
        return pool.request(method, f"https://{MEMBERS['db1']}:8009{path}", json=body or None).status


def nft_in_west(world: World, text: str) -> None:
    with entered(world.nodes["db2"].namespace):
        subprocess.run(("nft", "-f", "-"), input=text, text=True, check=True)


def attach(world: World) -> None:
    configure(world)
    world.start("db1")
    world.start("db2")
    until(lambda: [m["state"] for m in world.status("db1")["members"]] == ["running"])
    world.nodes["db1"].sql("CREATE ROLE client LOGIN; CREATE TABLE t AS SELECT 1 AS i")
    until(lambda: pair(world, "db1")["reachable"])
    assert [order(world, "db1", "attach")["changed"] for _ in range(2)] == [True, False]
    until(lambda: streams(world, "db1"))
    until(lambda: admitted(world, "db2") == "read")


def test_a_switchover_there_and_back_loses_and_rewinds_nothing(world: World) -> None:
    attach(world)
    east = world.nodes["db1"]
    assert east.sql("SELECT application_name FROM pg_stat_replication") == [("west.db1",)]
    assert as_west(world, "GET", "/status") == as_west(world, "POST", "/vote") == 403
    assert as_west(world, "POST", "/orders", order="pause", pause=True) == 409
    with pytest.raises(Refused, match="paired with west"):
        ControlClient(east.plan.run_dir / "control.sock").order("stack", stack="pacemaker")

    for number, (old, new) in enumerate((("db1", "db2"), ("db2", "db1")), start=2):
        world.nodes[old].sql("INSERT INTO t SELECT max(i) + 1 FROM t")
        outcome = order(world, "db1", "switchover")
        assert (outcome["writer"], outcome["term"], admitted(world, new)) == (CLUSTERS[new], number, "write")
        until(lambda: world.status(new)["lease"]["timeline"] == number)  # noqa: B023  # the next renewal
        until(lambda: streams(world, new) and admitted(world, old) == "read")  # noqa: B023
        print(json.dumps(outcome))

    assert rows(world, "db1") == rows(world, "db2") == [1, 2, 3]
    assert not list(world.place.glob("*/srv/diverged"))
    until(lambda: east.sql("SELECT slot_name FROM pg_replication_slots") == [("primacy_partner",)])


@pytest.mark.slow
def test_a_switchover_succeeds_although_the_wal_receiver_restarts_during_the_shutdown(world: World) -> None:
    attach(world)
    east, west = world.nodes["db1"], world.nodes["db2"]
    east.sql("INSERT INTO t VALUES (2)")
    until(lambda: rows(world, "db2") == [1, 2])
    [(receiver,)] = west.sql("SELECT pid FROM pg_stat_wal_receiver")
    [(sender,)] = east.sql("SELECT pid FROM pg_stat_replication")
    os.kill(sender, signal.SIGSTOP)  # holds up the shutdown before its checkpoint
    with ThreadPoolExecutor() as pool:
        outcome = pool.submit(order, world, "db1", "switchover")
        until(lambda: "stopping" in (east.plan.data_dir / "postmaster.pid").read_text())
        os.kill(receiver, signal.SIGTERM)
        os.kill(sender, signal.SIGTERM)
        os.kill(sender, signal.SIGCONT)

    assert (outcome.result()["writer"], admitted(world, "db2")) == ("west", "write")
    assert "event=switchover-repeats" in (world.place / "db1.log").read_text()
    until(lambda: streams(world, "db2"))
    assert rows(world, "db1") == rows(world, "db2") == [1, 2]
    assert not list(world.place.glob("*/srv/diverged"))


def test_a_writer_that_was_cut_off_closes_first_then_rewinds_and_keeps_what_it_lost(world: World) -> None:
    attach(world)
    east, west = world.nodes["db1"], world.nodes["db2"]
    nft_in_west(world, CUT)
    until(lambda: west.sql("SELECT 1 FROM pg_stat_wal_receiver WHERE status = 'streaming'") == [])
    east.sql("INSERT INTO t VALUES (2)")
    assert order(world, "db2", "takeover")["changed"] is False

    loss = order(world, "db2", "takeover", accept_loss=True)["loss"]

    assert (admitted(world, "db1"), admitted(world, "db2")) == ("", "write")
    west.sql("INSERT INTO t VALUES (3)")
    nft_in_west(world, "delete table inet cut")
    until(lambda: streams(world, "db2") and rows(world, "db1") == [1, 3])
    (kept,) = (json.loads(path.read_text()) for path in world.place.glob("*/srv/diverged/*/diverged.json"))
    assert kept["fork"] == loss["lsn"]
    assert kept["lost"]["tables"] == [{"table": "postgres.public.t", "rows": 1}]
    assert not list(world.place.glob("*/srv/main.kept-*")), "no full copy"


def test_a_detached_standby_cluster_writes_and_leaves_the_publishers_slots_alone(world: World) -> None:
    attach(world)
    east, west = world.nodes["db1"], world.nodes["db2"]
    east.sql("CREATE SUBSCRIPTION s CONNECTION 'host=/nowhere' PUBLICATION p WITH (connect = false)")
    east.sql("ALTER SUBSCRIPTION s ENABLE")
    subscriptions = "SELECT subenabled, subslotname FROM pg_subscription"
    until(lambda: west.sql(subscriptions) == [(True, "s")])

    assert order(world, "db2", "detach")["promoted"]

    until(lambda: pair(world, "db1")["state"] == "detached")
    assert admitted(world, "db1") == admitted(world, "db2") == "write"
    assert (east.sql(subscriptions), west.sql(subscriptions)) == ([(True, "s")], [(False, None)])
    until(lambda: east.sql("SELECT 1 FROM pg_replication_slots") == [])
