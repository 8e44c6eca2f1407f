"""A standby asks the archive for what the primary has lost, and for the rest only after a while (N6)."""

from __future__ import annotations

from tests.support.world import World

from failover_agent.runtime.stream_first import FIRST_S

SEGMENT_BYTES = 100
LOST, KEPT, HISTORY = "000000010000000000000000", "000000010000000000000001", "00000001.history"


def answers(world: World, name: str, seconds: float) -> list[bool]:
    """What PostgreSQL is told that does not stream and asks again each second."""
    told = []
    for _ in range(int(seconds)):
        told.append(bool(world.nodes["db2"].agent.may_restore(name, SEGMENT_BYTES)["may"]))
        world.run(1.0)
    return told


def test_an_archive_that_may_be_away_comes_after_the_stream(world: World) -> None:
    world.postgres("db1").oldest_wal = SEGMENT_BYTES
    world.run(5.0)
    for name in (KEPT, HISTORY):
        told = answers(world, name, 2 * FIRST_S)
        assert not any(told[: int(FIRST_S) - 1])
        assert told[-1], "something keeps it from streaming"
        world.run(2 * FIRST_S)  # it streams, and does not ask


def test_wal_that_the_primary_no_longer_has_is_taken_from_the_archive_at_once(world: World) -> None:
    world.postgres("db1").oldest_wal = SEGMENT_BYTES
    world.run(5.0)

    assert answers(world, LOST, 1.0) == [True]


def test_the_archive_is_skipped_only_by_a_node_that_streams(world: World) -> None:
    world.run(5.0)
    assert [world.postgres(name).prefers_streaming for name in ("db1", "db2")] == [False, True]

    world.postgres("db2").kill()
    world.postgres("db2").refuse_start = True
    world.run(5.0)
    assert not world.postgres("db2").prefers_streaming


def test_a_standby_that_returns_to_its_primary_starts_without_the_archive(world: World) -> None:
    world.run(5.0)
    before = world.postgres("db2").restore_pauses

    world.postgres("db2").kill()
    world.run(5.0)

    assert world.postgres("db2").restore_pauses == before + 1
