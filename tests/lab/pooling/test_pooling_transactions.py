"""Clients of PgBouncer by transaction wait while the primary moves; none sees an error."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import pytest

from rehearsal.clients.program import Program
from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.lab.labs import copy_of

from . import patient_clients
from .hangs import assert_replaced_when_suspended

pytestmark = pytest.mark.lab

# Raise both to measure the longest wait.
CLIENTS, SWITCHOVERS = int(os.environ.get("CLIENTS", "20")), int(os.environ.get("SWITCHOVERS", "2"))
LISTEN = "select count(*) from pg_stat_activity where usename = 'primacy_pool_watch'"
SETTLED = "a pooler of this zone"
KILL_WATCH = ("systemctl", "kill", "--kill-whom=main", "--signal=KILL", "primacy-pool-watch.service")
SOON_S = 60.0


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with copy_of(clusters.POOLED) as copy:
        yield copy


@pytest.fixture(scope="module")
def pooled(cluster: Cluster) -> Cluster:
    create = "drop table if exists patient; create table patient (client int)"
    cluster.lab.execute(cluster.app, "psql", "service=writer", "-Xqc", create)
    wait_for("each zone to be led to its own pooler", partial(is_settled, cluster), SOON_S)
    return cluster


def is_settled(cluster: Cluster) -> bool:
    """No client is led to another pooler any more."""
    status = cluster.status()
    endpoints = status["endpoints"] if status else []
    zones = [zone for each in endpoints if each["name"] == "pool" for zone in each["zones"]]
    return bool(zones) and all(zone["because"] == SETTLED for zone in zones)


def switch_over(cluster: Cluster) -> None:
    cluster.switch_over(cluster.successor())
    cluster.wait_until_healthy(len(cluster.nodes()))


def announce_and_stay(cluster: Cluster) -> None:
    """As an agent does that dies before it shuts its gate."""
    cluster.query(cluster.primary(), "begin; notify primacy_handover; commit; select pg_sleep(1)")


def announce_and_lose_the_watches(cluster: Cluster) -> None:
    announce_and_stay(cluster)
    for node in cluster.nodes():
        cluster.lab.execute(node, *KILL_WATCH)


def served_during(cluster: Cluster, clients: int, *events: Callable[[Cluster], None]) -> dict[str, Any]:
    """What the clients say at the end. Each event begins when every pooler's watch listens."""
    said: list[str] = []
    poolers = str(len(cluster.nodes()))
    with Program(cluster.lab, cluster.app, patient_clients, str(clients), said.append):
        wait_for("the clients to be served", lambda: bool(said), SOON_S)
        for event in events:
            wait_for(
                "poolers to listen", lambda: cluster.try_query(cluster.primary(), LISTEN) == poolers, SOON_S
            )
            event(cluster)
        cluster.lab.execute(cluster.app, "psql", "service=pool", "-XAtqc", "select 1")
    found: dict[str, Any] = json.loads(said[-1])
    print(found)
    return found


def test_a_switchover_lets_the_clients_wait(pooled: Cluster) -> None:
    found = served_during(pooled, CLIENTS, *[switch_over] * SWITCHOVERS)

    assert found["errors"] == []


@pytest.mark.parametrize("event", [announce_and_stay, announce_and_lose_the_watches])
def test_clients_go_on_where_no_switchover_follows(pooled: Cluster, event: Callable[[Cluster], None]) -> None:
    found = served_during(pooled, CLIENTS, event)

    assert found["errors"] == []


def test_a_suspended_pgbouncer_is_replaced(pooled: Cluster) -> None:
    assert_replaced_when_suspended(pooled, "pgbouncer")
