"""Plot the acknowledged writes per second around a failure, as text."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from rehearsal.clients.history import Ack

COLUMNS, ROWS = 66, 8
BEFORE_S = 3.0  # shown before the failure
AFTER_S = 4.0  # shown after the last mark, at least: the labels need the room
BLOCKS = " ▁▂▃▄▅▆▇█"  # by eighths
MARGIN = 6  # for the numbers at the left


@dataclass(frozen=True, slots=True)
class Moment:
    """An event to mark on the time axis."""

    at_s: float  # since the failure
    words: str


@dataclass(frozen=True, slots=True)
class Curve:
    """Acknowledged writes per second, with one value every `step_s`."""

    begins_s: float  # since the failure: negative
    step_s: float
    rates: tuple[float, ...]

    @property
    def ends_s(self) -> float:
        return self.begins_s + self.step_s * len(self.rates)

    @property
    def top(self) -> float:
        """The upper end of the axis: the next round number above all rates."""
        highest = max((*self.rates, 1.0))
        unit = 10.0 ** math.floor(math.log10(highest))
        return next(unit * factor for factor in (1, 2, 5, 10) if unit * factor >= highest)

    def ticks_s(self) -> list[int]:
        """Return at most a dozen whole seconds to label the axis with."""
        every = next(n for n in (1, 2, 5, 10, 20, 60, 600) if (self.ends_s - self.begins_s) / n <= 12)
        return [s for s in range(math.ceil(self.begins_s), math.ceil(self.ends_s)) if s % every == 0]


def shown_after_s(last_mark_s: float) -> float:
    """Return how many seconds after the failure the plot covers."""
    return last_mark_s + max(AFTER_S, last_mark_s)


def curve(acks: Iterable[Ack], failure: float, last_mark_s: float, via: str = "writer") -> Curve:
    """Return the write rate of client `via` around the Unix time `failure`, by time of acknowledgement.

    The failure falls on a column boundary, so no value mixes writes from before and after it.
    """
    step_s = (BEFORE_S + shown_after_s(last_mark_s)) / COLUMNS
    before = round(BEFORE_S / step_s)
    columns = Counter(math.floor((ack.received - failure) / step_s) for ack in acks if ack.via == via)
    rates = tuple(columns[column] / step_s for column in range(-before, COLUMNS - before))
    return Curve(-before * step_s, step_s, rates)


def as_text(shown: Curve, moments: Sequence[Moment]) -> list[str]:
    """Render the bars, the axis and a pointer to each event, in at most 80 columns."""
    eighths = [math.ceil(rate / shown.top * ROWS * 8) for rate in shown.rates]
    labels = {ROWS - 1: f"{shown.top:g}", ROWS // 2 - 1: f"{shown.top / 2:g}"}
    lines = []
    for row in reversed(range(ROWS)):
        bars = "".join(BLOCKS[min(8, max(0, count - 8 * row))] for count in eighths)
        lines.append(f"{labels.get(row, ''):>{MARGIN - 2}} {'┤' if row in labels else '│'}{bars}")
    ticks = {_column(shown, second): second for second in shown.ticks_s()}
    axis = "".join("┬" if column in ticks else "─" for column in range(COLUMNS))
    lines.append(f"{'0':>{MARGIN - 2}} ┼{axis}")
    numbers = ""
    for column, second in ticks.items():
        numbers = numbers.ljust(MARGIN + column - (second < 0)) + (str(second) if second else "0 s")
    lines.append(numbers)
    lines += [f"{' ' * (MARGIN + _column(shown, moment.at_s))}▲ {moment.words}" for moment in moments]
    return [line.rstrip() for line in lines]


def _column(shown: Curve, at_s: float) -> int:
    # The 0.0005 puts an event on the boundary of two columns into the later one.
    return min(len(shown.rates) - 1, math.floor((at_s - shown.begins_s) / shown.step_s + 0.0005))
