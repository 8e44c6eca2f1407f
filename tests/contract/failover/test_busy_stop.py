"""A primary stops for a successor without a slow checkpoint, and only if the successor has all its WAL."""

from __future__ import annotations

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

import psycopg
import pytest

from failover_agent.adapters.postgres.server import process
from failover_agent.core.model import ServerState
from tests.contract.failover.test_stopping import (  # noqa: F401  # fixtures
    STOP_S,
    children,
    connect,
    has_everything_of,
    pair,
    stopped,
    whole,
    writing,
)
from tests.contract.postgres_nodes import Node, look, until

pytestmark = pytest.mark.lab

REDO = "SELECT redo_lsn FROM pg_control_checkpoint()"


def write(node: Node, rows: int) -> None:
    node.sql("TRUNCATE t")
    node.sql("CHECKPOINT")
    node.sql(f"INSERT INTO t SELECT generate_series(1, {rows})")


def stop_for_db2(node: Node, archives: bool = False) -> None:
    node.postgres.stop(STOP_S, archives=archives, successor="db2")
    assert not children(node, "checkpointer")
    node.postgres.await_exit()
    assert (look(node).state, node.unit.processes()) == (ServerState.STOPPED, [])


@pytest.mark.parametrize(
    ("rows", "archives", "is_clean"),
    [(1, False, False), (1, True, True), (50_000, False, False), (50_000, True, True)],
)
def test_the_checkpoint_is_skipped_if_the_archive_can_wait(
    pair,  # noqa: F811
    rows,
    archives,
    is_clean,
) -> None:
    db1, db2 = pair
    write(db1, rows)

    stop_for_db2(db1, archives)

    assert look(db1).clean is is_clean
    assert has_everything_of(db2, db1)


@pytest.mark.parametrize(("rows", "is_clean"), [(1, True), (50_000, False)])
def test_without_an_archive_the_checkpoint_is_skipped_only_if_it_is_large(pair, rows, is_clean) -> None:  # noqa: F811
    db1, db2 = pair
    config = db1.plan.config_file.read_text()
    db1.postgres.stop(STOP_S)
    db1.plan.config_file.write_text(f"{config}archive_mode=off\n")
    db1.postgres.start_primary()
    db1.plan.config_file.write_text(config)
    write(db1, rows)
    until(lambda: look(db1).replicas == ("db2",))

    stop_for_db2(db1)

    assert look(db1).clean is is_clean
    assert has_everything_of(db2, db1)


def test_the_successor_has_asynchronous_commits_and_the_wal_of_open_transactions(pair) -> None:  # noqa: F811
    db1, db2 = pair
    write(db1, 50_000)
    with stopped(children(db1, "walwriter")), connect(db1) as hasty, closing(connect(db1)) as unfinished:
        unfinished.execute("BEGIN; INSERT INTO t SELECT generate_series(1, 200000)")
        hasty.execute("SET synchronous_commit = off")
        hasty.execute("INSERT INTO t VALUES (-1)")
        with writing(db1):
            stop_for_db2(db1)

    assert not look(db1).clean
    assert has_everything_of(db2, db1)
    until(lambda: db2.sql("SELECT count(*) FROM t WHERE i = -1") == [(1,)])


@pytest.mark.parametrize("synchronous_commit", ["off", "local"])
def test_local_clients_that_keep_reconnecting_write_nothing_that_the_successor_lacks(
    pair,  # noqa: F811
    synchronous_commit,
) -> None:
    db1, db2 = pair
    write(db1, 50_000)
    acknowledged, done = [], threading.Event()

    def client(first: int) -> None:
        for value in itertools.takewhile(lambda _: not done.is_set(), itertools.count(first, -4)):
            with suppress(psycopg.Error), closing(connect(db1)) as session:
                session.execute(f"SET synchronous_commit = {synchronous_commit}")
                session.execute("INSERT INTO t VALUES (%s)", (value,))
                acknowledged.append(value)

    with ThreadPoolExecutor() as pool:
        try:
            for first in range(-4, 0):
                pool.submit(client, first)
            until(lambda: len(acknowledged) > 20)
            stop_for_db2(db1)
        finally:
            done.set()

    assert not look(db1).clean
    assert has_everything_of(db2, db1)
    until(lambda: set(acknowledged) <= {value for (value,) in db2.sql("SELECT i FROM t WHERE i < 0")})


def test_the_shutdown_is_clean_if_the_successor_does_not_confirm_the_wal(pair) -> None:  # noqa: F811
    db1, db2 = pair
    with stopped(children(db2, "walreceiver")):
        write(db1, 50_000)

        stop_for_db2(db1)

    assert look(db1).clean


def test_a_primary_with_one_standby_checkpoints_before_a_switchover(pair) -> None:  # noqa: F811
    """Its crash recovery would leave the successor without a standby."""
    db1, _db2 = pair
    write(db1, 50_000)
    before = db1.sql(REDO)

    db1.postgres.checkpoint_before_stop(archives=False)

    assert db1.sql(REDO) != before


@pytest.mark.parametrize(("rows", "is_large"), [(1, False), (600_000, True)])
def test_a_large_checkpoint_is_forced_only_for_a_pg_rewind_that_needs_it(pair, rows, is_large) -> None:  # noqa: F811
    db1, _db2 = pair
    write(db1, rows)
    before = db1.sql(REDO)

    db1.postgres.checkpoint_for_rewind()

    assert (db1.sql(REDO) == before) is (is_large and db1.plan.version >= 16)


def test_a_kill_that_lets_processes_linger_leaves_none_that_can_write(pair) -> None:  # noqa: F811
    db1, _ = pair
    with writing(db1), stopped(children(db1, "walwriter")):
        assert not any(map(process.is_exiting, children(db1, "walwriter")))
        db1.postgres.kill(may_linger=True)
        alive = {pid for pid in db1.unit.processes() if not process.is_exiting(pid)}
        assert alive.isdisjoint(db1.unit.processes())
        end = db1.postgres.wal_end()

    until(lambda: db1.unit.processes() == [])
    assert isinstance(end, int)
    assert db1.postgres.wal_end() == end
