"""Two real agents: a standby that has received invalid WAL streams again without help."""

from __future__ import annotations

import pytest

from tests.contract.postgres_nodes import until

from .test_agents import World, world  # noqa: F401  # a fixture is asked for by its name
from .test_agents_liveness import STREAMS_BY_ITS_SLOT

pytestmark = pytest.mark.lab

PAGE_BYTES = 8192


def test_a_standby_fetches_a_segment_again_that_it_received_damaged(world: World) -> None:  # noqa: F811
    """A cascading standby sends a recycled file while it replays another timeline's from the archive."""
    db1, db2 = world.nodes["db1"], world.nodes["db2"]
    world.start("db1")
    world.start("db2")
    until(lambda: world.settled("db1", "db2") and db1.sql(STREAMS_BY_ITS_SLOT) == [("db2",)])
    db2.sql("SELECT pg_wal_replay_pause()")
    for table in ("before", "damaged"):
        db1.sql("SELECT pg_switch_wal()")
        db1.sql(f"CREATE TABLE {table} AS SELECT 1")
    ((segment, end),) = db1.sql("SELECT pg_walfile_name(lsn), lsn - '0/0' FROM pg_current_wal_lsn() lsn")
    until(lambda: db2.sql("SELECT pg_last_wal_receive_lsn() - '0/0'") >= [(end,)])
    with (db2.plan.wal_dir / str(segment)).open("r+b") as file:
        file.write(bytes(PAGE_BYTES))

    db2.sql("SELECT pg_wal_replay_resume()")

    until(lambda: db1.sql("SELECT coalesce(replay_lsn - '0/0', 0) FROM pg_stat_replication") >= [(end,)], 90)
    assert db2.sql("TABLE damaged") == [(1,)]
