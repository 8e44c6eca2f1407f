"""Missing WAL is found along the cluster's line, and shown as moments that cannot be restored."""

from __future__ import annotations

from collections.abc import Iterable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from failover_agent.core.backup.archive import TimelineHistory
from primacy.node.backup.wal_gaps import (
    USUAL_SEGMENT,
    Backup,
    WalGap,
    gaps_in_wal,
    is_on,
    name_of,
    number_of,
    restorable,
    segment_bytes,
    wal_ranges,
)

FORK = 10 * USUAL_SEGMENT + 4096  # within segment 10
ONE = TimelineHistory(1, ())
TWO = TimelineHistory(2, ((1, FORK),))


def wal(timeline: int, numbers: Iterable[int]) -> set[str]:
    return {name_of(timeline, number) for number in numbers}


def times_of(names: Iterable[str], backups: list[Backup]):
    """The last record of segment 7 is of second 700."""
    return restorable(wal_ranges(names, TWO), backups, TWO, lambda number: (number - 1) * 100.0)


def backup(number: int, timeline: int = 1, kind: str = "full") -> Backup:
    """Of one segment, which ends half-way through it."""
    name, at, begin = name_of(timeline, number), number * 100.0, number * USUAL_SEGMENT
    return Backup(f"b{number}", kind, at, at + 50, name, name, begin, begin + USUAL_SEGMENT // 2, 1, 1)


@given(st.sets(st.integers(3, 18)), st.sampled_from([USUAL_SEGMENT, 1 << 20, 1 << 30]))
def test_exactly_the_deleted_segments_are_gaps(gone: set[int], size: int) -> None:
    line = TimelineHistory(2, ((1, 10 * size + 5),))
    whole = [name_of(1 if number < 10 else 2, number, size) for number in range(2, 20)]
    left = {name for name in whole if number_of(name, size) not in gone}

    found = gaps_in_wal(left, line, whole[0], size)

    named = {
        n
        for wal_gap in found
        for n in range(number_of(wal_gap.first, size), number_of(wal_gap.last, size) + 1)
    }
    assert named == gone


@pytest.mark.parametrize(
    ("names", "line", "missing"),
    [
        (wal(1, range(2, 8)), ONE, []),
        (wal(1, {2, 3, 6}), ONE, [WalGap(name_of(1, 4), name_of(1, 5))]),
        (wal(1, range(2, 10)) | wal(2, {10, 11}), TWO, []),
        # The old primary's last ones never arrived.
        (wal(1, range(2, 8)) | wal(2, {10, 11}), TWO, [WalGap(name_of(1, 8), name_of(1, 9))]),
        # What the old timeline has beyond the fork takes no part, and replaces nothing.
        (wal(1, range(2, 13)) | wal(2, {11}), TWO, [WalGap(name_of(2, 10), name_of(2, 10))]),
        # Just promoted: the archiver still has time for the rest.
        (wal(1, range(2, 8)), TWO, []),
        (set(), ONE, []),
    ],
)
def test_a_timeline_history_is_followed_over_its_forks(
    names: set[str], line: TimelineHistory, missing: list[WalGap]
) -> None:
    assert gaps_in_wal(names, line, name_of(1, 2)) == missing


def test_a_segment_at_the_end_of_a_file_of_4_gib_is_followed_by_the_first_of_the_next() -> None:
    assert name_of(1, 255) == "0000000100000000000000FF"
    assert name_of(1, 256) == "000000010000000100000000"
    assert gaps_in_wal(wal(1, {254, 255, 256}), ONE, name_of(1, 254)) == []


def test_a_backup_beyond_the_fork_is_of_no_use_to_the_cluster() -> None:
    assert is_on(TWO, backup(9))
    assert is_on(TWO, backup(11, timeline=2))
    assert not is_on(TWO, backup(11))
    assert not is_on(TimelineHistory(3, ((1, FORK),)), backup(11, timeline=2)), "nobody followed timeline 2"


@pytest.mark.parametrize("size", [1 << 20, USUAL_SEGMENT, 1 << 30])
def test_the_length_of_segments_is_learned_from_a_backup(size: int) -> None:
    begin = 77 * size + 40
    name = name_of(3, 77, size)

    assert segment_bytes([Backup("b", "full", 0, 1, name, name, begin, begin + 1, 1, 1)]) == size
    assert segment_bytes([]) == USUAL_SEGMENT


def test_a_backup_in_the_first_segment_of_4_gib_fits_every_segment_size():
    assert segment_bytes([backup(256)]) == segment_bytes([backup(256), backup(300)]) == USUAL_SEGMENT


def test_a_gap_that_a_later_backup_ended_stays_one() -> None:
    names = wal(1, range(2, 8)) | wal(2, range(10, 20))

    found = times_of(names, [backup(2), backup(12, timeline=2)])

    assert (found.earliest, found.latest) == (250, 1900)
    [gap] = found.gaps
    assert (gap.since, gap.until) == (700, 1250)


def test_nothing_later_than_a_gap_can_be_restored_before_the_next_backup() -> None:
    names = wal(1, range(2, 8)) | wal(2, range(10, 20))

    found = times_of(names, [backup(2), backup(5, kind="incr")])

    assert (found.earliest, found.latest) == (250, 700)
    assert [gap.until for gap in found.gaps] == [None]


def test_without_a_backup_in_the_timeline_history_nothing_can_be_restored() -> None:
    names = wal(1, range(2, 8)) | wal(2, range(10, 20))

    for backups in ([], [backup(11)]):
        assert times_of(names, backups).earliest is None
