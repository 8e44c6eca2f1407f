"""Fills a cluster with what ordinary databases hold, and checks its indexes and its subscription."""

from __future__ import annotations

from functools import partial
from pathlib import Path

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for

HERE = Path(__file__).parent
SHOP, WAREHOUSE = "My Shop 50% off", "warehouse"
SOON_S = 300.0
WRITE, TAKE_AWAY = "insert into public.words values ('{}')", "delete from public.words where word = '{}'"
COUNT = "select count(*) from public.words where word = '{}'"
COMMIT_LEVEL = "select subsynccommit from pg_subscription"
FOLDER = ("install", "-d", "-o", "postgres", "-g", "postgres", "-m", "0700", "/srv/postgresql/fast")


def fill(cluster: Cluster) -> None:
    for node in cluster.nodes():
        cluster.lab.execute(node, *FOLDER)
    _run(cluster, "full.sql")


def subscribe(cluster: Cluster) -> None:
    _run(cluster, "subscribe.sql")
    wait_for("the subscriber's first copy", partial(is_level, cluster), SOON_S)
    # The agent sets it within seconds. A dump shows that, and an earlier failover disables the subscription.
    wait_for("its synchronous_commit", lambda: try_query(cluster, WAREHOUSE, COMMIT_LEVEL) == "on", SOON_S)


def _run(cluster: Cluster, name: str) -> None:
    words = ("sh", "-c", 'printf %s "$1" | psql -h /run/postgresql -Xq', "sh", (HERE / name).read_text())
    cluster.as_superuser(cluster.primary(), *words, timeout_s=300)


def amcheck(cluster: Cluster, node: str) -> str:
    """What pg_amcheck finds in tables and indexes."""
    programs = query(cluster, "postgres", "select setting from pg_config where name = 'BINDIR'")
    words = ("-h", "/run/postgresql", "--heapallindexed", "-d", f'"{SHOP}"', "-d", WAREHOUSE)  # patterns
    return cluster.as_superuser(node, f"{programs}/pg_amcheck", *words, timeout_s=300).strip()


def assert_the_subscriber_goes_on(cluster: Cluster, word: str) -> None:
    """What is written and taken away in the one database is so in the other."""
    query(cluster, SHOP, WRITE.format(word))
    there = COUNT.format(word)
    wait_for("the row at the subscriber", lambda: try_query(cluster, WAREHOUSE, there) == "1", SOON_S)
    query(cluster, SHOP, TAKE_AWAY.format(word))
    wait_for("its end there", lambda: try_query(cluster, WAREHOUSE, there) == "0", SOON_S)


def query(cluster: Cluster, database: str, statement: str) -> str:
    return cluster.query(cluster.primary(), statement, database)


def try_query(cluster: Cluster, database: str, statement: str) -> str | None:
    return cluster.try_query(cluster.primary(), statement, database)


def is_level(cluster: Cluster) -> bool:
    """Both tables are copied and followed."""
    return try_query(cluster, WAREHOUSE, "select string_agg(srsubstate, '') from pg_subscription_rel") == "rr"


def wait_until_none_is_at_risk(cluster: Cluster) -> None:
    """Until every standby has the subscriber's slot: a failover before that rightly ends the subscription."""
    wait_for("the slot on every standby", partial(_none_is_at_risk, cluster), SOON_S, every_s=2)


def _none_is_at_risk(cluster: Cluster) -> bool:
    primary = cluster.primary()
    try_query(cluster, WAREHOUSE, "select pg_log_standby_snapshot()")  # a slot advances from one to the next
    status = cluster.status_of(primary)
    standbys = [m for m in status["members"] if m["name"] != primary] if status else []
    return len(standbys) == len(cluster.nodes()) - 1 and all(m["lost_logical_slots"] == [] for m in standbys)
