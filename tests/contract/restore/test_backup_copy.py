"""A node gets its data from the last backup, with real PostgreSQL and pgBackRest; the primary reads nothing.

A repository of files takes the place of S3, which the nodes' network namespaces do not reach.
"""

from __future__ import annotations

import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from failover_agent import killpoints
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.model import Server, ServerState
from failover_agent.core.replication.copying import Source
from failover_agent.errors import PostgresFailed
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import USER, Node, look, until
from tests.contract.replication.test_tablespaces import fill, pair_with_spaces, whole

from . import test_in_place
from .test_in_place import Cluster

pytestmark = [pytest.mark.lab, pytest.mark.slow]

cluster = test_in_place.cluster


class Died(BaseException):
    """The agent came to the point where it was told to die."""


def settings_file(cluster: Cluster) -> str:
    """As the role `backup` writes it; and what PostgreSQL fetches WAL by."""
    node = cluster.db2
    get = f"pgbackrest --config={cluster.settings.config} --stanza=c archive-get %f %p"
    with node.plan.config_file.open("a") as file:
        file.write(f"restore_command='{get}'\n")
    path = node.plan.config_file.with_name("backup.json")
    path.write_text(
        json.dumps({"stanza": "c", "retention_days": 7, "config": cluster.settings.config, "user": USER})
    )
    return str(path)


def take(cluster: Cluster, settings: str, *, always: bool = True) -> Source:
    copies = cluster.db2.postgres.copies(always=always, settings_file=settings)
    with entered(cluster.db2.namespace):
        return copies.take("db1", lambda _: None)


def commands_of_walsenders(node: Node) -> str:
    return (node.plan.data_dir.parent / "log").read_text()


def follow(cluster: Cluster) -> None:
    cluster.db2.postgres.start_standby("db1")
    until(lambda: look(cluster.db2).streaming)
    until(lambda: cluster.db2.sql("SELECT what FROM rows") == cluster.db1.sql("SELECT what FROM rows"))


def test_a_copy_from_a_backup_gets_later_wal_from_the_archive_and_nothing_from_the_primary(
    cluster: Cluster,
) -> None:
    db1, db2 = cluster.db1, cluster.db2
    db1.sql("ALTER SYSTEM SET log_replication_commands = on")
    db1.sql("SELECT pg_reload_conf()")
    settings = settings_file(cluster)
    db1.sql("INSERT INTO rows VALUES ('2 since')")
    db1.postgres.archive_all(60)

    assert take(cluster, settings).backup

    stopped, end = look(db2), db2.postgres.wal_end()
    assert (stopped.state, stopped.standby_signal) == (ServerState.STOPPED, True)
    assert stopped.system_identifier == look(db1).system_identifier
    assert isinstance(end, int), "an agent that dies now knows how far this copy goes"
    assert "restore_command" not in (db2.plan.data_dir / "postgresql.auto.conf").read_text()
    follow(cluster)
    assert "START_REPLICATION" in commands_of_walsenders(db1)
    assert "BASE_BACKUP" not in commands_of_walsenders(db1)


def test_nothing_is_changed_where_the_primary_is_quicker(cluster: Cluster) -> None:
    source = take(cluster, settings_file(cluster), always=False)

    assert source.backup == ""
    assert "from the primary" in source.because
    assert look(cluster.db2) == Server(ServerState.ABSENT)


def test_the_primary_is_copied_while_a_logical_slot_has_no_consumer(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    db1, settings = cluster.db1, settings_file(cluster)
    db1.sql("ALTER SYSTEM SET wal_level = logical")
    db1.unit.kill(5)
    db1.postgres.start_primary()
    db1.sql("SELECT pg_create_logical_replication_slot('stopped', 'test_decoding')")
    monkeypatch.setattr(PostgresPlan, "brings_logical_slots", True)  # Debian 12's pgBackRest ends at 15

    with_slot = take(cluster, settings)
    db1.sql("SELECT pg_drop_replication_slot('stopped')")
    without_slot = take(cluster, settings)

    assert with_slot.backup == ""
    assert "stopped" in with_slot.because
    assert without_slot.backup


def test_old_data_is_kept_and_no_backup_is_copied_twice(cluster: Cluster) -> None:
    """Goal: a copy from which a node cannot go on does not lead to the same copy again."""
    settings = settings_file(cluster)
    first = take(cluster, settings).backup
    (cluster.db2.plan.data_dir / "old").touch()

    assert take(cluster, settings).backup == ""
    cluster.pgbackrest("--type=incr", "backup")
    second = take(cluster, settings).backup

    assert second.startswith(first), "the changes since the first"
    (kept,) = cluster.db2.plan.data_dir.parent.glob("main.kept-*")
    assert (kept / "old").exists()
    follow(cluster)


def test_a_copy_starts_again_after_the_agent_crashes(cluster: Cluster) -> None:
    def die() -> None:
        raise Died

    settings = settings_file(cluster)
    killpoints.arm("copied-before-place", die)
    with pytest.raises(Died):
        take(cluster, settings)
    assert look(cluster.db2) == Server(ServerState.ABSENT)

    with entered(cluster.db2.namespace):
        cluster.db2.postgres.clone("db1", lambda _: None)

    assert list(cluster.db2.plan.data_dir.parent.glob("main.clone-*")) == []
    follow(cluster)


def test_an_unreachable_repository_changes_nothing(cluster: Cluster) -> None:
    settings = settings_file(cluster)
    repository = Path(cluster.settings.config).with_name("repository")
    repository.rename(repository.with_name("away"))

    with entered(cluster.db2.namespace):
        source = cluster.db2.postgres.copies(always=True, settings_file=settings).take("db1", lambda _: None)

    assert source.backup == ""
    assert look(cluster.db2) == Server(ServerState.ABSENT)


def test_a_backup_that_lacks_a_file_is_given_up(cluster: Cluster) -> None:
    settings = settings_file(cluster)
    repository = Path(cluster.settings.config).with_name("repository")
    for bundle in repository.glob("backup/c/*F/bundle/*"):
        bundle.unlink()

    with pytest.raises(PostgresFailed, match=r"copy of the last backup: .*ERROR"):
        take(cluster, settings)

    assert look(cluster.db2) == Server(ServerState.ABSENT)


def test_tablespaces_come_along(cluster: Cluster) -> None:
    settings = settings_file(cluster)
    with ThreadPoolExecutor(1) as thread:
        pair = pair_with_spaces(cluster.db1, cluster.db2, thread)
        fill(pair)
        copies = cluster.db2.postgres.copies(always=True, settings_file=settings)
        without = pair.on_db2(lambda: copies.take("db1", lambda _: None))
        assert "other tablespaces" in without.because
        cluster.pgbackrest("--type=full", "backup")

        assert pair.on_db2(lambda: copies.take("db1", lambda _: None)).backup

        assert whole(pair)
        pair.start()
        assert pair.rows() == [(1000,)]
        cluster.db2.postgres.stop(10)
