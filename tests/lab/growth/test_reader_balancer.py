"""Reads through the Network Load Balancer, from its creation by site.yml to teardown.yml."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from rehearsal.aws import client
from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.lab.growth.settings import setting
from tests.lab.labs import LAB, WHOLE, copy_of
from tests.lab.reads import BALANCER, read, reading, wait_until_read_by, why_not
from tests.lab.sessions import busy_session, restart_agent

pytestmark = pytest.mark.lab

SPEC = clusters.POOLED


@pytest.fixture(scope="module")
def balanced() -> Iterator[Cluster]:
    with copy_of(SPEC, f"{LAB}-reads") as cluster:
        yield cluster


def roles(cluster: Cluster) -> tuple[str, str, str]:
    """Return the primary and the two standbys, once only these take readers."""
    primary = cluster.wait_until_healthy(SPEC.nodes)["holder"]
    one, other = sorted(cluster.nodes().keys() - {primary})
    wait_until_read_by(cluster, {one, other})
    return primary, one, other


def targets(cluster: Cluster) -> dict[str, str]:
    elb, names = client(cluster.lab, "elbv2"), {host["id"]: host["name"] for host in cluster.lab.hosts()}
    group = elb.describe_target_groups()["TargetGroups"][0]["TargetGroupArn"]
    found = elb.describe_target_health(TargetGroupArn=group)["TargetHealthDescriptions"]
    return {names[one["Target"]["Id"]]: one["TargetHealth"]["State"] for one in found}


def leftovers(cluster: Cluster) -> list[Any]:
    elb = client(cluster.lab, "elbv2")
    return [*elb.describe_load_balancers()["LoadBalancers"], *elb.describe_target_groups()["TargetGroups"]]


def test_reads_are_spread_evenly_over_the_standbys(balanced: Cluster) -> None:
    primary, one, other = roles(balanced)

    found = read(balanced, 500)

    print(found)
    assert (found.failures, set(found.nodes)) == ([], {one, other})
    assert 40 <= found.percent(one) <= 60
    assert targets(balanced) == {primary: "unhealthy.draining", one: "healthy", other: "healthy"}


def test_postgresql_sees_the_clients_own_address(balanced: Cluster) -> None:
    seen = balanced.lab.execute(balanced.app, "psql", BALANCER, "-XAtc", "select host(inet_client_addr())")

    assert [seen.strip()] == [
        host["private_ip"] for host in balanced.lab.hosts() if host["name"] == balanced.app
    ]


def test_drained_standbys_keep_their_sessions_and_the_primary_serves_only_without_them(
    balanced: Cluster,
) -> None:
    primary, one, other = roles(balanced)

    with reading(balanced) as meanwhile:
        balanced.order(one, "drain")
        wait_until_read_by(balanced, {other})
        with busy_session(balanced, BALANCER) as ended:
            balanced.order(other, "drain")
            wait_until_read_by(balanced, {primary})
            assert (ended(), why_not(balanced, other)) == ("", "it is drained")
        for node in (one, other):
            balanced.order(node, "undrain")
        wait_until_read_by(balanced, {one, other})

    print(meanwhile)
    assert meanwhile.failures == []


@contextmanager
def lagging(cluster: Cluster, node: str) -> Iterator[None]:
    """Hold the node's replay back with a reader's lock, as a long report does, and write 35 MB."""
    cluster.change("create table if not exists held (n int)")
    cluster.wait_for_replay()
    report = ("psql", "-c", "select pg_sleep(600) from (select count(*) from held) as locks")
    cluster.lab.execute(node, "systemd-run", "--uid=postgres", *report)
    sleeps = "from pg_stat_activity where wait_event = 'PgSleep'"
    wait_for("the report to begin", lambda: cluster.try_query(node, f"select count(*) {sleeps}") == "1", 60)
    with setting(cluster, node, "max_standby_streaming_delay", "-1"):
        cluster.change("truncate held; insert into held select generate_series(1, 600000)")
        try:
            yield
        finally:
            cluster.query(node, f"select pg_terminate_backend(pid) {sleeps}")


def test_a_lagging_standby_keeps_its_sessions_and_gets_no_new_ones(balanced: Cluster) -> None:
    standbys = set(roles(balanced)[1:])

    with busy_session(balanced, f"{BALANCER} application_name=busy") as ended, reading(balanced) as meanwhile:
        has_it = "select count(*) from pg_stat_activity where application_name = 'busy'"
        (slow,) = (node for node in standbys if balanced.query(node, has_it) == "1")
        with lagging(balanced, slow):
            wait_until_read_by(balanced, standbys - {slow})
            assert why_not(balanced, slow) == "it lags"
        wait_until_read_by(balanced, standbys)
        assert ended() == ""

    print(meanwhile)
    assert meanwhile.failures == []


def test_agent_restarts_fail_no_read(balanced: Cluster) -> None:
    primary, one, other = roles(balanced)

    with reading(balanced) as meanwhile, busy_session(balanced, BALANCER) as ended:
        for node in (one, other, primary):
            restart_agent(balanced, node)
            balanced.wait_until_healthy(SPEC.nodes)
        assert ended() == ""

    print(meanwhile)
    assert (meanwhile.failures, set(meanwhile.nodes)) == ([], {one, other})


def test_after_a_failover_the_remaining_standby_takes_the_readers(balanced: Cluster) -> None:
    old, one, other = roles(balanced)

    with reading(balanced) as meanwhile:
        balanced.lab.fault("crash", old)
        new = wait_for("a failover", lambda: {(balanced.status() or {}).get("holder")} & {one, other}, 120)
        wait_until_read_by(balanced, {one, other} - new)
    balanced.lab.fault("start", old)

    print(meanwhile)
    assert old not in meanwhile.nodes
    assert old in roles(balanced)[1:]


def test_a_second_run_changes_nothing(balanced: Cluster, tmp_path: Path) -> None:
    roles(balanced)

    assert balanced.play("site.yml", SPEC, print, tmp_path / "log", *WHOLE)["changed"] == 0


def test_shrinking_deregisters_and_teardown_leaves_nothing(balanced: Cluster, tmp_path: Path) -> None:
    smaller = replace(SPEC, nodes=2)

    balanced.play("shrink.yml", smaller, print, tmp_path / "shrink", "-e", "shrink_confirm=db3")
    assert set(targets(balanced)) == {"db1", "db2"}
    wait_until_read_by(balanced, {"db1", "db2"} - {balanced.primary()})

    off = replace(smaller, reader_balancer=False)
    balanced.play("internal/balancer.yml", off, print, tmp_path / "off")
    assert leftovers(balanced) == []

    balanced.play("site.yml", smaller, print, tmp_path / "on")
    wait_until_read_by(balanced, {"db1", "db2"} - {balanced.primary()})

    balanced.play("teardown.yml", off, print, tmp_path / "teardown", "-e", "teardown_confirm=primacy")
    assert leftovers(balanced) + client(balanced.lab, "ec2").describe_vpcs()["Vpcs"] == []
