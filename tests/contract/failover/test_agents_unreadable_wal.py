"""A standby that has received invalid WAL streams again without help. None is restarted in a loop."""

from __future__ import annotations

import pytest

from primacy_base.common.wait import poll
from tests.contract.namespaces import entered
from tests.contract.postgres_nodes import empty_nodes, look, until

from .test_agents import world  # noqa: F401  # a fixture is asked for by its name
from .test_agents_liveness import STREAMS_BY_ITS_SLOT

pytestmark = pytest.mark.lab

PAGE_BYTES = 8192
WAL_END = "SELECT pg_walfile_name(lsn), lsn - '0/0' FROM pg_current_wal_lsn() lsn"


@pytest.mark.parametrize(
    ("restore_command", "ends_at_boundary"),
    [("", False), ("sleep 1; false", False), ("", True)],
    ids=["no archive", "slow archive", "whole segment"],
)
def test_a_standby_streams_invalid_wal_again(world, restore_command, ends_at_boundary):  # noqa: F811
    """A cascading standby sends a recycled file while it replays another timeline's from the archive."""
    db1, db2 = world.nodes["db1"], world.nodes["db2"]
    world.start("db1")
    world.start("db2")
    until(lambda: world.settled("db1", "db2") and db1.sql(STREAMS_BY_ITS_SLOT) == [("db2",)])
    db2.sql(f"ALTER SYSTEM SET restore_command = '{restore_command}'")
    db2.sql("SELECT pg_reload_conf(), pg_wal_replay_pause()")
    for table in ("before", "damaged"):
        db1.sql("SELECT pg_switch_wal()")
        db1.sql(f"CREATE TABLE {table} AS SELECT 1")
    ((segment, end),) = db1.sql(WAL_END)
    if ends_at_boundary:
        db1.sql("SELECT pg_switch_wal()")
        ((_, end),) = db1.sql(WAL_END)
    until(lambda: db2.sql("SELECT pg_last_wal_receive_lsn() - '0/0'") >= [(end,)])
    with (db2.plan.wal_dir / str(segment)).open("r+b") as file:
        file.write(bytes(PAGE_BYTES))

    db2.sql("SELECT pg_wal_replay_resume()")

    until(lambda: db1.sql("SELECT coalesce(replay_lsn - '0/0', 0) FROM pg_stat_replication") >= [(end,)], 90)
    assert db2.sql("TABLE damaged") == [(1,)]


def test_local_wal_that_ends_within_a_record_is_unreadable_only_until_a_restart() -> None:
    """After a start, PostgreSQL reports the next segment as received, although it only asks for it."""
    with empty_nodes() as (db1, db2):
        db1.postgres.init(lambda _: None)
        db1.postgres.start_primary()
        with entered(db2.namespace):
            db2.postgres.clone("db1", lambda _: None)
        db2.postgres.start_standby("db1")
        until(lambda: look(db2).streaming)
        db2.sql("SELECT pg_wal_replay_pause()")
        db1.sql("CREATE TABLE before AS SELECT 1")
        db1.sql("SELECT pg_logical_emit_message(true, 'large', repeat('x', 20000000))")
        ((segment, end),) = db1.sql(WAL_END)
        until(lambda: look(db2).received_lsn >= end)
        db2.postgres.stop(30)
        db1.postgres.stop(30)
        (db2.plan.wal_dir / str(segment)).unlink()

        db2.postgres.start_standby("db1")
        until(lambda: look(db2).wal_unreadable)
        db2.postgres.stop(30)
        db2.postgres.start_standby("db1")
        until(lambda: db2.sql("SELECT pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn()") == [(True,)])

        assert not any(look(db2).wal_unreadable for _ in poll(2, 0.1))
