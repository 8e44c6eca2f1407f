"""Which of the partner's archived WAL a takeover replays (X9). Segments have 100 bytes here."""

from __future__ import annotations

import pytest

from failover_agent.core.model import Fork, Server, ServerState
from failover_agent.core.regions.archived_wal import Listing, Segment, plan_replay

pytestmark = pytest.mark.guard

FIRST = {(1, 100), (1, 200), (1, 300)}


def plan(position: int, segments, histories=None, partial=(), timeline: int = 1):
    standby = Server(ServerState.STANDBY, "s1", timeline, position, position)
    return plan_replay(standby, Listing(100, histories or {}, frozenset(segments), frozenset(partial)))


@pytest.mark.parametrize(("position", "starts"), [(150, [100, 200, 300]), (300, [300]), (400, []), (450, [])])
def test_replay_begins_with_the_segment_that_the_standby_is_in(position: int, starts: list[int]) -> None:
    found = plan(position, FIRST)

    assert ([segment.start for segment in found.segments], found.left_out) == (starts, "")


def test_replay_ends_at_a_gap_and_names_it() -> None:
    found = plan(150, FIRST - {(1, 200)})

    assert (found.segments, bool(found.left_out)) == ((Segment(1, 100, 200),), True)


def test_the_newest_timeline_is_followed_past_an_abandoned_one() -> None:
    histories = {3: (Fork(1, 350),), 5: (Fork(1, 250),)}  # a failover, then a restore to before it

    found = plan(150, FIRST | {(3, 300), (3, 400), (5, 200)}, histories)

    assert (found.segments, found.left_out) == ((Segment(1, 100, 200), Segment(5, 200, 300)), "")


@pytest.mark.parametrize(("fork", "last"), [(250, Segment(1, 200, 250)), (200, Segment(1, 100, 200))])
def test_an_old_timeline_ends_at_its_fork_even_if_the_new_one_has_no_segment(
    fork: int, last: Segment
) -> None:
    assert plan(150, FIRST, {3: (Fork(1, fork),)}).segments[-1] == last


@pytest.mark.parametrize(("first_fork", "ends"), [(280, [280]), (240, [240]), (210, [])])
def test_a_partial_segment_counts_only_up_to_the_first_fork_in_it(first_fork: int, ends: list[int]) -> None:
    histories = {3: (Fork(1, first_fork),), 5: (Fork(1, 280),)}

    assert [segment.end for segment in plan(220, (), histories, {(1, 200)}).segments] == ends


@pytest.mark.parametrize(
    ("timeline", "position", "is_replayed"), [(1, 250, True), (1, 251, False), (2, 150, False)]
)
def test_nothing_is_replayed_onto_wal_that_the_partner_has_abandoned(timeline, position, is_replayed) -> None:
    found = plan(position, FIRST | {(2, 100), (3, 200)}, {3: (Fork(1, 250),)}, timeline=timeline)

    assert (bool(found.segments), bool(found.left_out)) == (is_replayed, not is_replayed)
