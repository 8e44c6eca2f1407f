"""What a way back to an earlier moment begins with and throws away, and which moments it refuses."""

from __future__ import annotations

import pytest

from failover_agent.backup.going_back import LateStandby, late_standby, moment, show, way_back
from failover_agent.backup.holes import Backup
from failover_agent.backup.repository import Seen
from failover_agent.backup.schedule import due
from failover_agent.backup.window import Window
from failover_agent.core.archive import Line
from failover_agent.errors import RestoreRefused

SEGMENT = 16 << 20
NOON = moment("2026-12-24 12:00", 0)


def wal(timeline: int, number: int) -> str:
    return f"{timeline:08X}{0:08X}{number:08X}"


def backup(label: str, timeline: int, number: int, ended: float, kind: str = "full") -> Backup:
    name, lsn = wal(timeline, number), number * SEGMENT + 40
    return Backup(label, kind, ended - 5, ended, name, name, lsn, lsn + 100, 60_000_000, 1000)


def seen(**changes: object) -> Seen:
    """Backups with segments 2 and 6, and a segment a minute from noon on, up to 9."""
    backups = (backup("F", 1, 2, NOON + 10), backup("I", 1, 6, NOON + 250, "incr"))
    archived = {wal(1, number): NOON + 60 * (number - 1) for number in range(2, 10)}
    plain = {"backups": backups, "line": Line(1, ()), "first": wal(1, 2), "archived": archived}
    return Seen(True, **{**plain, **changes})  # type: ignore[arg-type]  # as the class has them


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("2026-12-24T12:00:00Z", "2026-12-24T12:00:00Z"),
        ("2026-12-24 12:00", "2026-12-24T12:00:00Z"),
        ("2026-12-24 12:00:00 UTC", "2026-12-24T12:00:00Z"),
        ("2026-12-24 13:00+01:00", "2026-12-24T12:00:00Z"),
        ("2026-12-24T12:00:00.125Z", "2026-12-24T12:00:00.125Z"),
        ("10 minutes ago", "2026-12-24T11:50:00Z"),
        ("1 hour ago", "2026-12-24T11:00:00Z"),
    ],
)
def test_a_time_is_taken_as_people_type_it_and_told_in_full(typed: str, meant: str) -> None:
    assert show(moment(typed, NOON)) == meant


def test_it_begins_with_the_last_backup_before_and_replays_up_to_the_moment() -> None:
    early, late = way_back(seen(), NOON + 200, NOON + 600), way_back(seen(), NOON + 260, NOON + 600)

    assert (early.backup.label, early.segments, early.lost_s, early.lost_segments) == ("F", 4, 400, 5)
    assert (late.backup.label, late.segments) == ("I", 1)


@pytest.mark.parametrize(
    ("until", "now", "why"),
    [
        (NOON + 700, NOON + 600, "in the future"),
        (NOON, NOON + 600, "before the first backup; expected 2026-12-24T12:00:10Z or later"),
    ],
)
def test_a_moment_that_cannot_be_restored_is_refused_with_the_nearest(
    until: float, now: float, why: str
) -> None:
    with pytest.raises(RestoreRefused, match=why):
        way_back(seen(), until, now)


def test_a_gap_names_both_of_its_ends() -> None:
    archived = dict(seen().archived)
    del archived[wal(1, 4)]

    with pytest.raises(RestoreRefused, match="12:02:00Z and before, or 2026-12-24T12:04:10Z and later"):
        way_back(seen(archived=archived), NOON + 200, NOON + 600)


def test_without_a_backup_there_is_no_way() -> None:
    with pytest.raises(RestoreRefused, match="no backup"):
        way_back(seen(backups=()), NOON + 200, NOON + 600)


def test_what_an_earlier_way_back_left_is_reached_by_its_timeline_alone() -> None:
    """Timeline 2 left 1 in segment 4; 5 to 9 of timeline 1 are what was thrown away."""
    archived = {**seen().archived, wal(2, 4): NOON + 900, wal(2, 5): NOON + 960}
    back = seen(archived=archived, line=Line(2, ((1, 4 * SEGMENT + 5000),)))

    for at in (NOON + 150, NOON + 300):
        with pytest.raises(RestoreRefused, match="expected --timeline 1 with it"):
            way_back(back, at, NOON + 1000)
    assert way_back(back, NOON + 100, NOON + 1000).backup.label == "F"
    assert way_back(seen(), NOON + 300, NOON + 1000, left=True).backup.label == "I"


def test_a_full_backup_follows_at_once_and_only_one() -> None:
    full = backup("F", 1, 2, NOON + 10)

    after = due(NOON + 600, [full], Line(1, ()), [], Window(), went_back_at=NOON + 500)
    assert (after.kind, after.at) == ("full", NOON + 600)
    later = backup("G", 2, 9, NOON + 620)
    assert due(NOON + 700, [full, later], Line(2, ()), [], Window(), went_back_at=NOON + 500).kind == "incr"


def test_of_the_standbys_that_replay_late_the_one_with_the_least_to_replay_goes_back() -> None:
    hour, minutes = LateStandby("db3", NOON - 3600, 900), LateStandby("db4", NOON - 600, 90)

    assert late_standby((hour, minutes), NOON - 60) == minutes
    assert late_standby((hour, minutes), NOON - 1200) == hour
    assert late_standby((hour, minutes), NOON - 3600) is None, "it has that moment behind it"
