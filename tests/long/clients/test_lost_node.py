"""JDBC, node-postgres and psycopg with their default settings learn of a lost node at every address (R2)."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from rehearsal.benchmarks import resets
from rehearsal.cluster import Cluster
from tests.lab import clusters
from tests.lab.labs import copy_of

from .bench import PASSWORD
from .install import install_stranded

pytestmark = pytest.mark.long

SPEC = clusters.POOLED


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with copy_of(SPEC) as cluster:
        cluster.change(f"create role clients login password '{PASSWORD}'")
        yield cluster


@pytest.mark.parametrize("name", resets.ENDPOINTS)
def test_idle_waiting_and_sending_sessions_fail_once_the_address_has_moved(cluster, name) -> None:
    (endpoint,) = (one for one in cluster.wait_until_healthy(3)["endpoints"] if one["name"] == name)
    given = {"HOST": endpoint["vip"], "PORT": endpoint["port"], "DATABASE": "app", "USER": "clients"}
    given |= {"PASSWORD": PASSWORD, "SSLMODE": "no-verify"}
    network = cluster.lab.network_of(cluster.app)
    prefix = ["nsenter", f"--net={network}", "env", *(f"PG{k}={v}" for k, v in given.items())]
    others = {
        driver: lambda _, words=words: [*prefix, *words] for driver, words in install_stranded().items()
    }
    clients = {"psycopg": resets.psycopg(cluster), **others}

    delays_s = resets.after_the_move_s(cluster, SPEC.nodes, name, list(clients.values()))

    print({driver: [round(s, 2) for s in some] for driver, some in zip(clients, delays_s, strict=True)})
    assert [min(some) > 0 for some in delays_s] == [True] * 3
