"""N6: only the holder archives, and nobody takes an old timeline past its fork."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.unit.core.test_rules import MINE

from failover_agent.core.backup.archive import (
    TimelineHistory,
    Unarchived,
    is_streamed,
    why_not_archive,
    why_not_back_up,
    why_not_restore,
)

MIB = 1 << 20
SEGMENT = "000000020000000000000003"  # of timeline 2, bytes 48 to 64 MiB
# The primary is on timeline 3; 2 was left in the middle of segment 4, 1 exactly at the end of segment 2.
LINE = TimelineHistory(3, ((1, 48 * MIB), (2, 70 * MIB)))


def test_only_who_holds_the_lease_archives() -> None:
    assert why_not_archive(MINE, SEGMENT) == ""
    assert "lease" in why_not_archive(None, SEGMENT)


def test_before_its_promotion_a_holder_archives_nothing_but_the_history() -> None:
    promoting = replace(MINE, was_primary=False)

    assert why_not_archive(promoting, SEGMENT)
    assert why_not_archive(promoting, "00000003.history") == ""
    assert why_not_archive(None, "00000003.history"), "an abandoned promotion must not name a timeline"


def test_only_beside_the_primary_a_backup_runs() -> None:
    assert why_not_back_up(MINE) == ""
    assert "lease" in why_not_back_up(None)
    assert "not seen as primary" in why_not_back_up(replace(MINE, was_primary=False))


@pytest.mark.parametrize(
    "name", ["", "../passwd", "00000002", SEGMENT + "0", SEGMENT + ".part", SEGMENT + "\n"]
)
def test_a_file_that_is_no_wal_is_neither_archived_nor_restored(name: str) -> None:
    assert why_not_archive(MINE, name)
    assert why_not_restore(LINE, name, 16 * MIB)


@pytest.mark.parametrize("name", [SEGMENT + ".partial", SEGMENT + ".00000028.backup"])
def test_files_that_belong_to_a_segment_are_archived_and_restored(name: str) -> None:
    assert why_not_archive(MINE, name) == ""
    assert why_not_restore(LINE, name, 16 * MIB) == ""


@pytest.mark.parametrize(
    ("name", "may"),
    [
        ("000000030000000000000004", True),  # the primary's own timeline
        ("0000000300000000000000FF", True),
        ("000000020000000000000003", True),  # ends before the fork
        ("000000020000000000000004", False),  # holds the fork, and what lies beyond
        ("000000020000000000000005", False),
        ("000000010000000000000002", True),  # ends exactly at the fork
        ("000000010000000000000003", False),
        ("000000040000000000000004", False),  # nobody's, or not yet recorded
        ("00000002.history", True),
        ("00000003.history", True),
        ("00000004.history", False),
    ],
)
def test_an_old_timeline_is_taken_up_to_its_fork(name: str, may: bool) -> None:
    assert (why_not_restore(LINE, name, 16 * MIB) == "") is may


def test_the_size_of_a_segment_decides_where_it_ends() -> None:
    assert why_not_restore(LINE, "000000020000000000000000", 64 * MIB) == ""
    assert why_not_restore(LINE, "000000020000000000000001", 64 * MIB)
    assert why_not_restore(LINE, "000000020000000000000001", 16 * MIB) == ""


ALL = [
    "000000010000000000000001",
    "000000010000000000000002",
    "000000010000000000000003",  # holds the fork: timeline 2 has a copy of what counts
    "000000020000000000000003",
    "000000020000000000000004",
    "000000020000000000000005",  # received in part
    "00000002.history",
    "00000004.history",  # of a timeline that another node had
]
ENDS = ((1, 56 * MIB), (2, 90 * MIB))  # the fork in the middle of segment 3, the end in that of 5


@pytest.mark.parametrize(
    ("last_archived", "again"),
    [
        ("000000010000000000000001", [ALL[1], ALL[6], ALL[3], ALL[4]]),
        ("000000020000000000000003", [ALL[4]]),
        ("000000020000000000000004", []),
        ("000000010000000000000009", [ALL[6], ALL[3], ALL[4]]),  # by a deposed primary, past the fork
        ("000000070000000000000004", [*ALL[:2], ALL[6], *ALL[3:5]]),  # of a line that this node is not on
        ("", [*ALL[:2], ALL[6], *ALL[3:5]]),  # nothing is known
    ],
)
def test_a_new_primary_offers_whole_segments_of_its_line_that_the_archive_may_lack(
    last_archived: str, again: list[str]
) -> None:
    assert Unarchived(last_archived, ENDS).among(ALL, 16 * MIB) == again


def test_nothing_is_restored_while_no_node_serves() -> None:
    assert "no node serves" in why_not_restore(None, SEGMENT, 16 * MIB)


@pytest.mark.parametrize(
    ("name", "oldest_mib", "streams"),
    [
        ("000000030000000000000005", 80, True),  # bytes 80 to 96 MiB, which the primary has
        ("000000030000000000000005", 96, False),  # it has lost them
        ("000000030000000000000005", 0, False),  # it does not say
        ("000000020000000000000003", 16, True),  # of a timeline that it has left
        ("00000003.history", 96, True),
        ("00000003.history", 0, False),
    ],
)
def test_wal_that_the_primary_still_has_is_streamed(name: str, oldest_mib: int, streams: bool) -> None:
    assert is_streamed(LINE, oldest_mib * MIB, name, 16 * MIB) is streams
