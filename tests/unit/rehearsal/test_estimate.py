"""The demo's time estimate follows the last run, corrected by the pace of the current one."""

from __future__ import annotations

from pathlib import Path

import pytest

from rehearsal.demos.estimate import USUAL_S, expectation, foreword, in_words, left_s, recall, remember
from rehearsal.demos.stages import OF_PLAYBOOK

EXPECTED = {"machines": 60.0, "postgresql": 60.0, "agent": 30.0}


def test_the_estimate_is_the_stages_not_begun_plus_the_rest_of_the_running_one() -> None:
    assert left_s(EXPECTED, {"machines": 0.0}) == pytest.approx(150)
    assert left_s(EXPECTED, {"machines": 20.0}) == pytest.approx(130)
    assert left_s(EXPECTED, {"machines": 60.0, "postgresql": 0.0}) == pytest.approx(90)


def test_a_stage_that_takes_longer_than_expected_takes_nothing_from_those_to_come() -> None:
    assert left_s(EXPECTED, {"machines": 500.0}) == pytest.approx(90)


def test_a_slow_machine_corrects_the_estimate_upwards_and_a_quick_one_downwards() -> None:
    slow, as_expected, quick = (
        left_s(EXPECTED, {"machines": seconds, "postgresql": 0.0}) for seconds in (120.0, 60.0, 30.0)
    )

    assert quick < as_expected < slow < 2 * as_expected


def test_an_unexpected_stage_changes_no_estimate() -> None:
    assert left_s(EXPECTED, {"new": 99.0, "machines": 0.0}) == pytest.approx(150)
    assert left_s(EXPECTED, {"new": 99.0}) == pytest.approx(150)


def test_the_last_run_on_this_machine_counts_more_than_what_is_usual() -> None:
    assert expectation(["region", "machines"], {"machines": 7.0, "gone": 5.0}) == {
        "region": USUAL_S["region"],
        "machines": 7.0,
    }


def test_every_stage_of_the_playbook_has_a_usual_time() -> None:
    assert set(OF_PLAYBOOK) <= set(USUAL_S)


@pytest.mark.parametrize(
    ("seconds", "words"),
    [
        (0, "5 s"),
        (42, "40 s"),
        (57, "55 s"),
        (58, "1 min"),
        (64, "1 min"),
        (119, "2 min"),
        (161, "2 min 40 s"),
    ],
)
def test_an_estimate_sounds_no_more_exact_than_it_is(seconds: float, words: str) -> None:
    assert in_words(seconds) == words


def test_the_estimate_says_what_it_rests_on() -> None:
    first = foreword(200, ran_here=False, loads=True)
    later = foreword(200, ran_here=True, loads=False)

    assert "3 min 20 s" in first
    assert "3 min 20 s" in later
    phrases = ("typical runs", "last run on this machine", "downloads")
    assert [phrase in first for phrase in phrases] == [True, False, True]
    assert [phrase in later for phrase in phrases] == [False, True, False]


def test_a_run_is_remembered_apart_from_runs_of_another_size(tmp_path: Path) -> None:
    file = tmp_path / "runs" / "durations.json"
    remember(file, "3 nodes", {"image": 70.04, "region": 4.0})
    remember(file, "2 nodes", {"region": 3.0})

    remember(file, "3 nodes", {"region": 5.0})

    assert recall(file, "3 nodes") == {"image": 70.0, "region": 5.0}, "the image is not loaded every time"
    assert recall(file, "2 nodes") == {"region": 3.0}
    assert recall(file, "4 nodes") == {}


@pytest.mark.parametrize("content", ["", "{", "[1]", '{"3 nodes": {"region": "long"}}'])
def test_a_damaged_memory_is_none(tmp_path: Path, content: str) -> None:
    file = tmp_path / "durations.json"
    file.write_text(content)

    assert recall(file, "3 nodes") == {}
    remember(file, "3 nodes", {"region": 5.0})
    assert recall(file, "3 nodes") == {"region": 5.0}
