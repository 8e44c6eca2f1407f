"""Who is promoted knows how far the lost primary had archived, and offers the rest to the archive (N8)."""

from __future__ import annotations

import pytest
from tests.support.world import World

from failover_agent.core.backup.archive import Unarchived
from failover_agent.core.backup.archiving import LATE_S, Archiving
from failover_agent.runtime.slots import EVERY_S

LAST = "000000010000000000000003"


def archives(world: World, name: str, last_wal: str) -> None:
    world.postgres(name).archiving = Archiving(last_wal, 1.0)
    world.run(2 * EVERY_S)


def offered_by_the_next(world: World) -> Unarchived | None:
    lost = world.primary()
    world.power_off(lost)
    world.run_until(lambda: any(world.acknowledges(name) for name in world.nodes if name != lost))
    return world.postgres(world.primary()).unarchived


class Repeating(World):
    archive_accepts_repeats = True


@pytest.fixture
def repeating() -> World:
    """Its archive accepts a segment that it has."""
    world = Repeating("db1", "db2", "db3")
    world.bring_up()
    return world


def test_the_last_archived_segment_is_remembered_after_the_primary_is_lost(repeating: World) -> None:
    archives(repeating, "db1", LAST)
    archives(repeating, "db1", "00000002.history")  # says nothing of segments

    offered = offered_by_the_next(repeating)

    assert offered is not None
    assert offered.after == LAST
    assert [timeline for timeline, _end in offered.ends][-1] == 1


def test_after_a_backup_the_segment_that_it_began_in_is_known(repeating: World) -> None:
    """On an idle server its label is the last file that was archived, for hours."""
    archives(repeating, "db1", f"{LAST}.00000028.backup")

    offered = offered_by_the_next(repeating)

    assert offered is not None
    assert offered.after == LAST


def test_a_node_that_knows_of_no_archived_segment_offers_all_that_it_has(repeating: World) -> None:
    offered = offered_by_the_next(repeating)

    assert offered is not None
    assert offered.after == ""


def test_the_status_of_every_node_tells_how_the_primary_archives(world: World) -> None:
    assert [node.agent.cluster()["archive"] for node in world.nodes.values()] == [None] * len(world.nodes)

    stuck = Archiving(LAST, 400.0, waits_s=395.0)  # one attempt that does not end
    world.postgres("db1").archiving = stuck
    world.run(3 * EVERY_S)

    for node in world.nodes.values():
        told = node.agent.cluster()["archive"]
        assert told == {"last_wal": LAST, "last_wal_age_s": 400.0, "waits_s": 395.0, "failing": True}


@pytest.mark.parametrize(
    ("archiving", "failing"),
    [
        (Archiving(LAST, 90_000.0), False),  # idle for a day
        (Archiving(LAST, 90_000.0, waits_s=1.0), False),  # then somebody wrote
        (Archiving(LAST, 3.0, refused=True, waits_s=2.0), False),  # it is tried again
        (Archiving(LAST, 30.0, refused=True, waits_s=29.0), True),
        (Archiving("", None, waits_s=LATE_S + 1), True),
    ],
)
def test_archiving_counts_as_failing_if_a_segment_waits_for_long(archiving: Archiving, failing: bool) -> None:
    assert archiving.failing is failing


def test_an_archive_that_refuses_repeats_is_offered_nothing_again(world: World) -> None:
    archives(world, "db1", LAST)

    assert offered_by_the_next(world) is None
