"""A running standby that has diverged late in a segment is rewound at once, and serves no reader (N9)."""

from __future__ import annotations

import pytest

from failover_agent.core.model import NodeReport
from failover_agent.core.replication.streaming import with_verified_stream
from primacy_base.common.wait import poll
from tests.contract.postgres_nodes import SOON_S, look, until

from .test_agents import World, world  # noqa: F401  # a fixture is asked for by its name

pytestmark = pytest.mark.lab

# Each of the receiver's attempts then gets 14 MB before it is refused.
MOST_OF_A_SEGMENT = "SELECT pg_logical_emit_message(true, 'filler', repeat('x', 14000000))"


def diverge(world: World) -> None:  # noqa: F811
    """Leave db2 as the primary with row 1, and db1 stopped with rows 1 and 2."""
    db1, db2 = world.nodes["db1"], world.nodes["db2"]
    world.start("db1")
    world.start("db2")
    until(lambda: world.settled("db1", "db2"))
    db1.sql("SELECT pg_switch_wal()")
    db1.sql(MOST_OF_A_SEGMENT)
    db1.sql("CREATE TABLE t AS SELECT 1 AS i")
    end = look(db1).received_lsn
    until(lambda: look(db2).replayed_lsn >= end)

    world.lose_power("db2")
    db1.sql("INSERT INTO t VALUES (2)")
    world.lose_power("db1")
    world.start("db2")
    until(lambda: world.route() == "db2" and world.status("db2").get("rule") == "serve")


def test_a_diverged_standby_is_rewound_before_it_counts_as_streaming_or_admits_readers(world) -> None:  # noqa: F811
    db1, db2 = world.nodes["db1"], world.nodes["db2"]
    diverge(world)
    db1.postgres.start_standby("db2")
    until(lambda: db1.sql("TABLE t") == [(1,), (2,)])
    knocking = next(server for _ in poll(SOON_S, 0.005) if (server := look(db1)).streaming)
    primary = NodeReport("db2", "", "", look(db2), epoch=2, holds_lease=True)
    assert not with_verified_stream(knocking, primary).streaming
    log = world.place / "db1.log"
    log.write_text("")

    world.start("db1")

    until(lambda: "event=reads-open" in log.read_text())
    before_the_readers = log.read_text().partition("event=reads-open")[0]
    assert "event=diverged-kept" in before_the_readers
    before_the_rewind = before_the_readers.partition("rule=rewind")[0]
    assert "rule=following" not in before_the_rewind
    assert "rule=connecting" not in before_the_rewind
    assert db1.sql("TABLE t") == [(1,)]
