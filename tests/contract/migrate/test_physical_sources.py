"""A source that is unlike the nodes, or follows them only for now, moves in safely or never (X10)."""

from __future__ import annotations

import json

import psycopg
import pytest

from tests.contract.failover.test_agents import World, world
from tests.contract.postgres_nodes import until
from tests.support.postgres_versions import build_has_own_libc

from .physical_source import Operator, Server, give_locale, servers

__all__ = ["servers", "world"]
pytestmark = pytest.mark.lab

Servers = tuple[Server, Server]


def warnings(operator: Operator) -> set[tuple[str, str]]:
    findings = operator.run("check", stdin=operator.request())["findings"]
    return {(one["check"], one["object"]) for one in findings}


def await_nodes(operator: Operator) -> None:
    [(end,)] = operator.servers[0].sql("SELECT pg_current_wal_insert_lsn()")
    operator.servers[0].sql("INSERT INTO t VALUES (0)")  # flushes
    for node in operator.world.nodes.values():
        until(lambda: node.sql(f"SELECT pg_last_wal_replay_lsn() >= '{end}'") == [(True,)])  # noqa: B023


def alter(server: Server, change: str) -> None:
    server.sql(f"ALTER SYSTEM {change}")
    server.stop()
    server.start()


@pytest.mark.parametrize("servers", ["admin"], indirect=True)
def test_a_source_without_the_role_postgres_moves_in_and_back(world: World, servers: Servers) -> None:
    operator = Operator(world, servers)
    operator.build()
    assert ("roles", "role postgres") in warnings(operator)

    operator.configure(operator.run("prepare", stdin=operator.request())["source"])
    operator.await_streaming()
    answer = operator.switch()
    world.nodes[answer["primary"]].sql("INSERT INTO t VALUES (1)")
    operator.do(operator.run("back")["action"])

    assert (answer["notes"], servers[0].sql("SELECT i, pg_is_in_recovery() FROM t")) == ([], [(1, False)])
    assert not operator.run("check", stdin=operator.request(ignore=["standbys"]))["source"]["is_patroni"]


@pytest.mark.skipif(build_has_own_libc(), reason="the servers have another glibc than the nodes' programs")
def test_a_locale_that_the_nodes_lack_is_found_before_the_switch(world: World, servers: Servers) -> None:
    primary, _ = servers
    operator = Operator(world, servers)
    give_locale(servers, "C.UTF-8", like="se_NO")  # the nodes' sorts by code point
    (world.place / "locales/se_NO.UTF-8").symlink_to("C.UTF-8")
    primary.sql("CREATE DATABASE sami LOCALE 'se_NO.UTF-8' TEMPLATE template0")
    operator.build()

    assert ("locale", "locale se_NO.UTF-8") in warnings(operator)
    described = operator.run("prepare", stdin=operator.request())["source"]
    assert described["locales"] == ["se_NO.UTF-8"]
    operator.configure(described)  # without site.yml, which would generate it
    operator.await_streaming()
    assert "database sami" in operator.attempt("open")["message"]


def test_a_switch_does_not_begin_if_the_fence_could_never_hold(world: World, servers: Servers) -> None:
    primary, standby = servers
    operator = Operator(world, servers)
    operator.move_in()

    standby.shell("mkdir wal; pg_receivewal -U replicator -D wal -n >/dev/null 2>&1 &")
    until(lambda: standby.sql("SELECT state FROM pg_stat_replication") == [("streaming",)])
    assert "is not listed" in operator.attempt("begin").get("message", "")

    accepted = operator.run("prepare", stdin=operator.request(ignore=["standbys"]))
    operator.configure(accepted["source"])
    until(lambda: "error" not in operator.attempt("begin", "--dry-run"))

    with psycopg.connect(host=str(primary.home), user="postgres", application_name="repmgr"):
        assert "repmgrd" in operator.attempt("begin").get("message", "")

    alter(standby, f"SET primary_conninfo = 'host=a-proxy.invalid hostaddr=127.0.0.1,{primary.address}'")
    assert "would not follow" in operator.attempt("begin").get("message", "")


def test_a_server_that_would_promote_itself_is_not_fenced(world: World, servers: Servers) -> None:
    primary, _ = servers
    operator = Operator(world, servers)
    operator.move_in()
    operator.demote(operator.run("begin")["action"])

    def why_not() -> str:
        token = operator.run("begin")["token"]
        return operator.attempt("complete", f"--token={token}", "--timeout-s=3").get("message", "promoted")

    alter(primary, "SET recovery_target_name = 'left by a restore'")
    assert "recovery_target_name" in why_not()

    alter(primary, "RESET recovery_target_name")
    (primary.data / "standby.signal").rename(primary.home / "standby.signal")
    assert "standby.signal" in why_not()

    (primary.home / "standby.signal").rename(primary.data / "standby.signal")
    (primary.data / "patroni.dynamic.json").write_text('{"pause": true}')
    assert "standby_cluster" in why_not()

    (primary.data / "patroni.dynamic.json").write_text(json.dumps({"standby_cluster": {"host": "10.9.0.1"}}))
    assert operator.switch()["primary"]


def test_back_names_no_server_that_lacks_commits(world: World, servers: Servers) -> None:
    leader, lagging = servers
    operator = Operator(world, servers)
    operator.move_in()
    primary = world.nodes[operator.switch()["primary"]]
    lagging.stop()
    primary.sql("INSERT INTO t VALUES (1)")
    operator.killed("move-returned", "back")

    # As Patroni replaces a standby leader that has failed.
    [(conninfo,)] = leader.sql("SHOW primary_conninfo")
    leader.stop("immediate")
    lagging.start()
    alter(lagging, f"SET primary_conninfo = '{conninfo}'")
    for verb in ("back", "abort"):
        assert "lacks the WAL" in operator.attempt(verb).get("message", "")

    leader.start()
    assert operator.do(operator.run("back")["action"]).sql("SELECT i FROM t") == [(1,)]
