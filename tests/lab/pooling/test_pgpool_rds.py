"""pgpool before databases that others keep available: known by names, each reader with its weight.

The cluster's own nodes stand for them. Nothing tells pgpool's host who is primary but the names.
"""

from __future__ import annotations

import json
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

HEAVY, LIGHT, WRITER = "heavy.orders.example", "light.orders.example", "writer.orders.example"
READS = 2000
CACHED_FOR_S = 5
POOL = "service=writer host=127.0.0.1 port=9999 sslmode=verify-ca"
SOON_S = 60.0
READ = f"""
import collections, json, psycopg
where = "service=writer host=127.0.0.1 port=9999 sslmode=verify-ca target_session_attrs=any connect_timeout=5"
found = collections.Counter()
with psycopg.connect(where, autocommit=True) as session:
    for _ in range({READS}):
        found[session.execute("select host(inet_server_addr())", prepare=False).fetchone()[0]] += 1
print(json.dumps(found))
"""
RETIRE = "systemctl disable --now primacy-pgpool primacy-pool-watch"


@pytest.fixture(scope="module")
def named(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, str]]:
    """Name by node; the primary has the writer's."""
    place = tmp_path_factory.mktemp("rds")
    cluster.wait_until_healthy(SPEC.nodes)
    primary = cluster.primary()
    first, second = sorted(set(cluster.nodes()) - {primary})
    names = {primary: WRITER, first: HEAVY, second: LIGHT}
    on_app(cluster, f"cat >>/etc/hosts <<'END'\n{hosts(cluster, names)}\nEND")
    on_app(cluster, "rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin")  # as on a new instance
    cluster.play("pgpool_rds.yml", SPEC, print, place / "play.log", "-i", str(inventory(place, cluster.app)))
    yield names
    on_app(cluster, f"{RETIRE}; sed -i /orders.example/d /etc/hosts")


def hosts(cluster: Cluster, names: dict[str, str]) -> str:
    return "\n".join(f"{cluster.nodes()[node]} {name}" for node, name in names.items())


def inventory(place: Path, host: str) -> Path:
    """As docs/how-to/pgpool-for-rds.md has it."""
    settings = {
        "pgpool_writer": WRITER,
        "pgpool_readers": [{"host": HEAVY, "weight": 3}, {"host": LIGHT}],
        "pgpool_split_roles": ["app"],
        "pgpool_server_ca": "{{ primacy_secrets_dir }}/ca.crt",
        "pgpool_server_connections": 30,
        "pgpool_cached_for_s": CACHED_FOR_S,
    }
    path = place / "hosts.yml"
    path.write_text(json.dumps({"all": {"vars": settings, "children": {"pool": {"hosts": {host: {}}}}}}))
    return path


def on_app(cluster: Cluster, words: str) -> None:
    cluster.lab.execute(cluster.app, "sh", "-c", words)


def reads(cluster: Cluster) -> Counter[str]:
    """How many each server answered, by its address; empty where pgpool serves nobody."""
    said = cluster.lab.execute(cluster.app, "python3", "-c", READ, check=False)
    return Counter(json.loads(said or "{}"))


def test_reads_are_spread_by_weight_and_an_unavailable_replica_delays_no_client(
    cluster: Cluster, named: dict[str, str]
) -> None:
    address = {name: cluster.nodes()[node] for node, name in named.items()}
    away = next(node for node, name in named.items() if name == LIGHT)

    found = reads(cluster)
    assert set(found) == {address[HEAVY], address[LIGHT]}
    assert 0.70 < found[address[HEAVY]] / READS < 0.80

    cluster.lab.fault("crash", away)
    try:
        wait_for("reads without it", lambda: reads(cluster) == {address[HEAVY]: READS}, SOON_S)
    finally:
        cluster.lab.fault("start", away)
    wait_for("reads by both again", lambda: address[LIGHT] in reads(cluster), SOON_S)
    cluster.wait_until_healthy(SPEC.nodes)


def test_cached_results_are_stale_no_longer_than_allowed(cluster: Cluster, named: dict[str, str]) -> None:
    def ask(statement: str, where: str = POOL) -> str:
        return cluster.lab.execute(cluster.app, "psql", where, "-XAtqc", statement).strip()

    ask("drop table if exists prices; create table prices as select 1 as price", "service=writer")
    wait_for("the first price", lambda: ask("select price from prices") == "1", SOON_S)

    ask("update prices set price = 2", "service=writer")
    changed_at = time.monotonic()

    assert ask("select price from prices") == "1" or time.monotonic() - changed_at > CACHED_FOR_S
    wait_for("the new price", lambda: ask("select price from prices") == "2", SOON_S)
