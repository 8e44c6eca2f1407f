"""The plot of a failure places every acknowledged write correctly, and shows the outage as a gap."""

from __future__ import annotations

from itertools import count, pairwise
from xml.etree import ElementTree

import pytest

from rehearsal.clients.history import Ack
from rehearsal.demos.plot import BLOCKS, COLUMNS, MARGIN, Curve, Moment, as_text, curve
from rehearsal.demos.svg import as_svg

CUT_AT, BACK_AFTER_S = 1_800_000_000.0, 2.5
SVG = "{http://www.w3.org/2000/svg}"


def writes(begin: float, end: float, per_second: int, via: str = "writer") -> list[Ack]:
    """Return acks spread evenly over [begin, end), in seconds since the power loss."""
    number = round((end - begin) * per_second)
    moments = [CUT_AT + begin + (n + 0.5) / per_second for n in range(number)]
    return [Ack(via, n, at - 0.002, at, "db1", 1) for n, at in zip(count(), moments, strict=False)]


OUTAGE = [*writes(-9, 0, 100), *writes(BACK_AFTER_S, 20, 50)]
MOMENTS = [Moment(0, "power cut"), Moment(2.4, "db2 takes over"), Moment(BACK_AFTER_S, "first write")]


def test_the_curve_shows_the_rate_before_the_failure_none_during_it_and_the_new_one_after_it() -> None:
    shown = curve(OUTAGE, CUT_AT, BACK_AFTER_S)
    middles = [shown.begins_s + shown.step_s * (column + 0.5) for column in range(COLUMNS)]
    before = [rate for at, rate in zip(middles, shown.rates, strict=True) if at < 0]
    during = [
        rate for at, rate in zip(middles, shown.rates, strict=True) if 0 < at < BACK_AFTER_S - shown.step_s
    ]
    after = [rate for at, rate in zip(middles, shown.rates, strict=True) if at > BACK_AFTER_S + shown.step_s]

    assert sum(before) / len(before) == pytest.approx(100, rel=0.02)
    assert len(during) > COLUMNS / 5
    assert set(during) == {0}
    assert sum(after) / len(after) == pytest.approx(50, rel=0.02)


def test_the_curve_counts_every_write_of_its_client_once_and_none_of_the_others() -> None:
    shown = curve([*OUTAGE, *writes(-9, 20, 10, via="db2")], CUT_AT, BACK_AFTER_S)
    inside = [ack for ack in OUTAGE if shown.begins_s <= ack.received - CUT_AT < shown.ends_s]

    assert 0 < len(inside) < len(OUTAGE)
    assert sum(shown.rates) * shown.step_s == pytest.approx(len(inside))


@pytest.mark.parametrize("back_after_s", [0.4, 2.5, 40.0])
def test_the_curve_leaves_room_before_the_failure_and_after_the_first_write(back_after_s: float) -> None:
    shown = curve(OUTAGE, CUT_AT, back_after_s)

    assert shown.begins_s == pytest.approx(-3, abs=shown.step_s)
    assert shown.ends_s >= back_after_s + 4 - shown.step_s


@pytest.mark.parametrize(
    ("highest", "top"), [(0, 1), (1, 1), (9.9, 10), (86, 100), (100, 100), (101, 200), (480, 500)]
)
def test_the_axis_ends_at_a_round_number(highest: float, top: float) -> None:
    assert Curve(-1, 1, (0, highest, 0)).top == top


def test_the_text_fits_a_terminal_and_shows_the_outage_as_an_empty_space() -> None:
    shown = curve(OUTAGE, CUT_AT, BACK_AFTER_S)

    lines = as_text(shown, MOMENTS)

    assert max(map(len, lines)) <= 80
    lowest = next(line for line, below in pairwise(lines) if "┼" in below)
    bars = lowest[MARGIN:].ljust(COLUMNS)
    empty = [column for column, bar in enumerate(bars) if bar == " "]
    assert empty == [column for column, rate in enumerate(shown.rates) if rate == 0]
    assert set(bars) <= set(BLOCKS)


def test_the_text_points_at_every_moment_below_the_second_in_which_it_was() -> None:
    *_, seconds, cut, takeover, first = as_text(curve(OUTAGE, CUT_AT, BACK_AFTER_S), MOMENTS)

    assert cut.index("▲") == seconds.index("0 s")
    assert seconds.rindex("2") < takeover.index("▲") < first.index("▲") < seconds.rindex("3")
    assert [line.partition("▲ ")[2] for line in (cut, takeover, first)] == [one.words for one in MOMENTS]


def test_a_single_write_can_be_seen() -> None:
    lines = as_text(Curve(-1, 0.1, (100, 0, 1, 0, *[100] * 10)), [])

    assert "█ ▁ █" in "\n".join(lines)


def test_the_picture_is_valid_and_says_in_words_what_it_shows() -> None:
    title = "db1 <fails> & returns"

    picture = ElementTree.fromstring(as_svg(curve(OUTAGE, CUT_AT, BACK_AFTER_S), MOMENTS, title))  # noqa: S314  # our own

    assert picture.tag == f"{SVG}svg"
    named = {element.get("id"): element.text for element in picture.iter() if element.get("id")}
    title_id, description_id = picture.get("aria-labelledby", "").split()
    assert (picture.get("role"), named[title_id]) == ("img", title)
    assert all(moment.words in (named[description_id] or "") for moment in MOMENTS)
    written = [element.text for element in picture.iter(f"{SVG}text")]
    assert {title, *(moment.words for moment in MOMENTS)} <= set(written)


def test_the_picture_marks_the_moments_in_their_order_inside_of_it() -> None:
    picture = ElementTree.fromstring(as_svg(curve(OUTAGE, CUT_AT, BACK_AFTER_S), MOMENTS, "-"))  # noqa: S314  # our own

    marks = [e.get("d", "") for e in picture.iter(f"{SVG}path") if e.get("class") == "mark"]
    places = [float(mark.removeprefix("M").partition(" ")[0]) for mark in marks]
    assert len(places) == len(MOMENTS)
    assert 0 < places[0] < places[1] < places[2] < float(picture.get("width", 0))


def test_the_picture_has_colours_for_dark_screens() -> None:
    assert "prefers-color-scheme: dark" in as_svg(curve(OUTAGE, CUT_AT, BACK_AFTER_S), MOMENTS, "-")
