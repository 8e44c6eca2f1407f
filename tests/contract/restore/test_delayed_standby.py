"""A real standby that replays late brings the cluster back, and refuses a moment that it has passed (B1)."""

from __future__ import annotations

from datetime import datetime

import pytest

from failover_agent.adapters.linux.clock import SystemClock
from failover_agent.errors import PostgresFailed, RestoreFailed
from primacy.node.backup.restore.plan import DelayedStandby
from tests.contract import postgres_nodes
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import Node, all_received, look, until

from .test_in_place import Cluster, cluster  # noqa: F401  # a fixture

pytestmark = [pytest.mark.lab, pytest.mark.slow]


def follow(standby: Node, delay: str) -> None:
    """As a new node of the cluster, whose own settings have this delay."""
    config = standby.plan.config_file
    config.write_text(f"recovery_min_apply_delay='{delay}'\n{config.read_text()}")
    with entered(standby.namespace):
        standby.postgres.clone("db1", lambda _: None)
    standby.postgres.start_standby("db1")
    until(lambda: look(standby).streaming)


def write(cluster: Cluster, row: str) -> str:  # noqa: F811
    """A time after it."""
    cluster.db1.sql(f"INSERT INTO rows VALUES ('{row}')")  # noqa: S608  # words of ours
    return cluster.now()["time"]


def rows(node: Node) -> list[str]:
    return [row[0] for row in node.sql("SELECT what FROM rows ORDER BY what")]


def go_back(cluster: Cluster, moment: str) -> None:  # noqa: F811
    late = cluster.db2.postgres
    cluster.db1.postgres.archive_all(60)
    order = cluster.order({"time": moment}, DelayedStandby("db2", 0, 1 << 60, 0))
    order = order.but(whole_before=late.replayed().whole_before)
    late.stop(20)
    late.restore(order, 1, lambda _: None)
    late.replay(order, lambda _: None)


def test_a_delayed_standby_replays_up_to_the_target_and_the_old_primary_follows(cluster: Cluster) -> None:  # noqa: F811
    db1, db2 = cluster.db1, cluster.db2
    follow(db2, "1h")
    moment = write(cluster, "2 kept")
    db1.sql("SELECT pg_switch_wal()")
    write(cluster, "3 thrown away")
    all_received(db2, db1)
    assert "2 kept" not in rows(db2)
    assert db2.postgres.replayed().until < datetime.fromisoformat(moment).timestamp()

    go_back(cluster, moment)
    db1.postgres.stop(20, archives=False)
    assert db2.postgres.promote(60, SystemClock().now() + 60, above=1) == 2
    assert rows(db2) == ["1 in the backup", "2 kept"]

    with entered(db1.namespace):
        db1.postgres.rewind("db2", lambda _: None)
    db1.postgres.start_standby("db2")
    until(lambda: look(db1).streaming)
    assert rows(db1) == ["1 in the backup", "2 kept"]


def test_a_delayed_standby_refuses_a_target_that_it_has_passed_and_follows_again(
    cluster: Cluster,  # noqa: F811
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    db1, db2 = cluster.db1, cluster.db2
    follow(db2, "0")
    moment = write(cluster, "2 before it")
    write(cluster, "3 after it")
    all_received(db2, db1)
    until(lambda: "3 after it" in rows(db2))
    assert db2.postgres.replayed().until > datetime.fromisoformat(moment).timestamp()

    monkeypatch.setattr(postgres_nodes, "READY_S", 10.0)  # for which a server is waited for that has ended
    with pytest.raises((PostgresFailed, RestoreFailed)):
        go_back(cluster, moment)
    monkeypatch.undo()

    db2.postgres.stop(20)
    db2.postgres.start_standby("db1")
    until(lambda: look(db2).streaming)
    assert rows(db2) == ["1 in the backup", "2 before it", "3 after it"]
