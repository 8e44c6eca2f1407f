"""Which second a restore is tried with, and what is found wrong with the copy."""

from __future__ import annotations

import random

import pytest

from failover_agent.errors import ProofRefused
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.checks import Check
from primacy.node.backup.markers import Row, parse
from primacy.node.backup.restore_check import (
    choose,
    differences,
    refuse_an_earlier_version,
    refuse_what_cannot_be_compared,
    span,
)
from primacy.node.backup.runner import faults_in
from primacy.node.backup.schedule import is_verification_due
from primacy.node.backup.wal_gaps import Backup, Restorable, UnrecoverablePeriod, WalGap, name_of
from primacy_base.common.window import DAY_S, Window, parse_window

SEGMENT = 16 << 20
FIRST = name_of(1, 2)
BACKUP = Backup("b", "full", 100, 130, FIRST, FIRST, 2 * SEGMENT + 40, 2 * SEGMENT + 100, 1, 1)
# One a minute, each in a segment of its own, which arrives a minute later.
ROWS = [Row(60.0 * n + 0.5, n * SEGMENT + 200, 700 + n) for n in range(2, 20)]


def seen(*gaps: UnrecoverablePeriod, latest: float = 840) -> Restorable:
    return Restorable(BACKUP.ended, latest, gaps)


def test_a_target_time_has_a_marker_before_it_and_a_commit_after_it() -> None:
    assert span(seen(), ROWS) == (181, 840)


def test_a_restore_test_of_a_new_cluster_is_refused() -> None:
    for some in (ROWS[:2], []):
        with pytest.raises(ProofRefused, match="first backup ended"):
            span(seen(latest=150), some)
    with pytest.raises(ProofRefused, match="no backup"):
        span(Restorable(None, None, ()), ROWS)


@pytest.mark.parametrize("at", [150.0, 900.0])
def test_an_untestable_time_is_refused_with_the_testable_range(at: float) -> None:
    with pytest.raises(ProofRefused, match="1970-01-01T00:03:01Z to 1970-01-01T00:14:00Z"):
        refuse_what_cannot_be_compared(seen(), ROWS, at)


def test_a_target_time_before_a_major_upgrade_has_its_own_refusal() -> None:
    earlier = (Catalog(True, major_version="17"),)
    upgraded = Catalog(True, (BACKUP,), major_version="18", earlier=earlier)

    refuse_an_earlier_version(upgraded, BACKUP.ended)
    refuse_an_earlier_version(Catalog(True, (BACKUP,)), 50)
    with pytest.raises(ProofRefused) as refused:
        refuse_an_earlier_version(upgraded, 50)
    assert "primacy restore" in refused.value.hint


def test_the_random_target_time_is_in_no_gap_and_the_planner_accepts_it() -> None:
    gap = UnrecoverablePeriod(480, 700, WalGap(FIRST, FIRST))
    chances = (random.Random(seed) for seed in range(200))  # noqa: S311  # no secret

    found = [choose(seen(gap), ROWS, chance, lambda at: at > 250) for chance in chances]

    assert 250 < min(found) < 300
    assert not [at for at in found if 480 < at < 700]


def test_the_copy_has_what_was_committed_by_then_and_nothing_later() -> None:
    at = 610.0
    then = [row for row in ROWS if row.at <= at]

    assert differences(ROWS, then, at) == ""
    assert differences(ROWS, then[:-1], at) == "", "the last may have been committed after the moment"
    assert differences(ROWS[3:], then, at) == "", "the cluster has removed some since"
    assert "2 restore markers are missing" in differences(ROWS, then[:-3] + then[-1:], at)
    assert "after the target time" in differences(ROWS, ROWS, at)
    assert "not in the cluster" in differences(ROWS, [*then, Row(200.0, 1, 1)], at)
    assert "no restore marker" in differences(ROWS, [], 60.0)


def test_a_marker_is_parsed() -> None:
    assert parse("1798130817123456 0/5000028 731\n") == [Row(1798130817.123456, 0x5000028, 731)]


def test_verification_is_weekly_in_the_window_and_sooner_after_a_fault() -> None:
    week, noon = 7 * DAY_S, 20_000 * DAY_S + DAY_S / 2
    old = Backup("b", "full", noon - week - 60, noon - week, FIRST, FIRST, 1, 2, 1, 1)

    def due(ended_ago: float | None, wrong: str = "", window: Window | None = None) -> bool:
        last = None if ended_ago is None else Check(noon - ended_ago, 1, wrong)
        return is_verification_due(noon, [old], last, window or Window())

    assert (due(None), due(week), due(week - 60)) == (True, True, False)
    assert (due(DAY_S, "lost"), due(DAY_S - 60, "lost")) == (True, False)
    assert not due(None, window=parse_window("02:00-04:00"))
    assert not is_verification_due(noon, [], None, Window())


def test_the_first_faults_of_a_verification_are_named() -> None:
    """As pgBackRest 2.45 says it; 2.55 says nothing where all is well."""
    files = [f"file missing '20261224-202533F/pg_data/{n}.gz'" for n in range(5)]
    begin = "2026-12-24 20:25:42.917 P00   INFO: verify command begin 2.45: --output=text --stanza=shop\n"
    faults = "".join(
        f"2026-12-24 20:25:43.212 P0{n % 2 + 1}   INFO: {file}\n" for n, file in enumerate(files * 2)
    )
    result = "  backup: 20261224-202533F, status: invalid, total files checked: 964, total valid files: 963"

    assert faults_in(f"{begin}stanza: shop\nstatus: ok\n") == faults_in(begin) == ""
    assert faults_in(f"{begin}{faults}stanza: shop\nstatus: error\n{result}\n") == (
        f"{'; '.join(files[:3])}; and 2 more"
    )
    assert "status: invalid" in faults_in(f"{begin}stanza: shop\nstatus: error\n{result}\n")
