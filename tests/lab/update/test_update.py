"""update.yml on three nodes with PgBouncer in transaction mode, while clients write."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial

import pytest

from rehearsal.aws import nat_of
from rehearsal.clients.program import Program
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import Cluster
from rehearsal.errors import BuildFailed
from rehearsal.scenarios.steps import TestRun
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.lab.labs import CONNECT_S, copy_of
from tests.lab.pooling import patient_clients
from tests.lab.pooling.test_pooling_transactions import SOON_S, is_settled

from .updating import (
    MINOR,
    OTHERS,
    POSTGRES,
    assert_nothing_lost,
    boots,
    changed,
    drained,
    on,
    publish,
    starts,
    update,
    versions,
)

pytestmark = pytest.mark.lab

SPEC = clusters.POOLED
LIFETIME_S = 10  # of a connection in the application's own pool


class Killed(Exception):
    """Ends the playbook."""


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with copy_of(SPEC) as copy:
        yield copy


@pytest.fixture(scope="module")
def pooled(cluster: Cluster) -> Cluster:
    create = "create table if not exists patient (client int)"
    cluster.lab.execute(cluster.app, "psql", "service=writer", "-Xqc", create)
    return cluster


@pytest.fixture
def run(pooled: Cluster) -> Iterator[TestRun]:
    """A client writes every 10 ms, and loses nothing."""
    pooled.wait_until_healthy(SPEC.nodes)
    with Recorder(pooled.lab, pooled.app, pooled.nodes(), connect_s=CONNECT_S) as recorder:
        run, began = TestRun(pooled, recorder, SPEC.nodes, print, mode=pooled.mode()), time.time()
        yield run
        assert_nothing_lost(run, began)


@contextmanager
def no_error_through_pgbouncer(cluster: Cluster) -> Iterator[None]:
    if not drained(cluster):
        wait_for("each zone to use its own pooler", partial(is_settled, cluster), SOON_S)
    said: list[str] = []
    with Program(cluster.lab, cluster.app, patient_clients, f"4 {LIFETIME_S}", said.append):
        wait_for("the clients to be served", lambda: bool(said), SOON_S)
        yield
    print(said[-1])
    assert json.loads(said[-1])["errors"] == []


def nat_routes(cluster: Cluster) -> dict[str, str]:
    return {node: nat_of(cluster.lab, node) for node in cluster.nodes()}


def test_a_minor_upgrade_with_reboots_costs_one_switchover_and_no_error(run: TestRun) -> None:
    cluster, nodes, nats = run.cluster, [*run.cluster.nodes()], run.cluster.lab.running("nat")
    on(cluster, nodes, "apt-mark", "hold", "libpq5")
    holds, libpq = on(cluster, nodes, "apt-mark", "showhold"), versions(cluster, "libpq5")
    old, booted, routes = versions(cluster), boots(cluster, nodes + nats), nat_routes(cluster)
    epoch = cluster.wait_until_healthy(SPEC.nodes)["epoch"]
    publish(cluster)

    with no_error_through_pgbouncer(cluster):
        update(cluster, SPEC, update_skip_hosts="app")

    assert changed(old, versions(cluster)) == {*nodes}
    assert len({*versions(cluster).values()}) == 1
    assert changed(booted, boots(cluster, nodes + nats)) == {*nodes, *nats}
    assert cluster.wait_until_healthy(SPEC.nodes)["epoch"] == epoch + 1
    assert (on(cluster, nodes, "apt-mark", "showhold"), versions(cluster, "libpq5")) == (holds, libpq)
    assert (nat_routes(cluster), drained(cluster)) == (routes, set())


def test_check_mode_and_a_run_with_nothing_due_restart_nothing(pooled: Cluster) -> None:
    old, started = versions(pooled), starts(pooled)
    publish(pooled, *MINOR)

    told = update(pooled, SPEC, "--check", update_skip_hosts=OTHERS)
    update(pooled, SPEC, update_skip_hosts=OTHERS, update_exclude="postgresql-*")

    assert told.count(f"install {POSTGRES} ") == SPEC.nodes
    assert (versions(pooled), starts(pooled)) == (old, started)


def test_a_broken_package_stops_it_at_the_first_standby_and_later_runs_finish(run: TestRun) -> None:
    cluster, nodes = run.cluster, [*run.cluster.nodes()]
    old, holds = versions(cluster), on(cluster, nodes, "apt-mark", "showhold")
    before = cluster.wait_until_healthy(SPEC.nodes)
    publish(cluster, *MINOR, "libssl3t64", "--broken", "nftables")

    with pytest.raises(BuildFailed, match="PackageFailed"):
        update(cluster, SPEC, update_skip_hosts=OTHERS, update_packages="security")

    [first] = [node for node, state in versions(cluster, "nftables").items() if state.startswith("half-")]
    assert first != before["holder"]
    assert changed(old, versions(cluster)) <= {first} == drained(cluster)
    assert on(cluster, nodes, "apt-mark", "showhold") == holds

    def kill_after_the_switchover(task: str) -> None:
        if "Wait until all nodes follow the new primary" in task:
            raise Killed

    publish(cluster, "nftables")
    booted = boots(cluster, nodes)
    with no_error_through_pgbouncer(cluster):
        with pytest.raises(Killed):
            update(cluster, SPEC, say=kill_after_the_switchover, update_skip_hosts=OTHERS)
        update(cluster, SPEC, update_skip_hosts=OTHERS)

    assert (changed(old, versions(cluster)), drained(cluster)) == ({*nodes}, set())
    assert {state.split()[0] for state in versions(cluster, "nftables").values()} == {"installed"}
    assert cluster.wait_until_healthy(SPEC.nodes)["epoch"] == before["epoch"] + 1
    assert boots(cluster, nodes) == booted


@pytest.mark.parametrize("connections", [260, 150], ids=["up", "down"])
def test_max_connections_changes_by_this_one_playbook(run: TestRun, connections: int) -> None:
    cluster, nodes = run.cluster, [*run.cluster.nodes()]
    size = ("grep", "^default_pool_size", "/etc/primacy/pgbouncer/pgbouncer.ini")
    pools = on(cluster, nodes, *size)

    with no_error_through_pgbouncer(cluster):
        spec = replace(SPEC, max_connections=connections)
        update(cluster, spec, update_skip_hosts=OTHERS, update_packages="none")

    assert {cluster.query(node, "show max_connections") for node in nodes} == {str(connections)}
    assert changed(pools, on(cluster, nodes, *size)) == {*nodes}
    assert not cluster.wait_until_healthy(SPEC.nodes)["paused"]
