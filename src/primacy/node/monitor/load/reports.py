"""Computes the answers of /load and /top, and the earlier blocking chains, from the hourly files.

Load is the average number of active sessions over the seconds that have a sample. Memory does not grow with
the period: one pass finds the largest names, and a second one adds up only those.
"""

from __future__ import annotations

import json
import math
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from primacy.node.monitor.load.files import HOUR_S, HourFiles
from primacy.node.monitor.load.sample import DIMENSIONS, OTHER, Locks
from primacy.node.monitor.load.store import SAMPLED, STEPS_S

BY = ("wait", *DIMENSIONS)
LARGEST = 10
CANDIDATES = 100
EARLIER_CHAINS = 20
PLOT_STEPS_S = (1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1200, 1800)  # then whole hours

_SOURCES = "source IN (SELECT id FROM sources WHERE CASE WHEN ?1 IS NULL THEN is_primary ELSE node = ?1 END)"
_ROWS = f"FROM load WHERE {_SOURCES} AND step = ?2 AND dimension = ?3 AND at >= ?4 AND at < ?5"
_NAME = "(SELECT names.name FROM names WHERE id = {})"


@dataclass(frozen=True, slots=True)
class Period:
    since: int
    until: int
    node: str | None = None  # None: whichever node was the primary


def load(files: HourFiles, period: Period, by: str, points: int) -> dict[str, Any]:
    """Return the load over time, as one series for each of the largest names and one for the rest."""
    least = math.ceil((period.until - period.since) / points)
    step = next((one for one in PLOT_STEPS_S if one >= least), math.ceil(least / HOUR_S) * HOUR_S)
    # Whole steps keep a point's value the same from one request to the next.
    times = range(period.since - period.since % step, period.until, step)[-points:]
    reader = _Reader(files, Period(times[0], times[-1] + step, period.node), step)
    sampled: Counter[int] = Counter()
    nodes = {}
    for at, node, n in sorted(reader.sampled(), key=lambda row: row[2]):
        sampled[at] += n
        nodes[at] = node
    sums: dict[str, Counter[int]] = defaultdict(Counter)
    for name, at, n in reader.sums(by, f"at - at % {step}"):
        sums[name][at] += n

    def values(of: Counter[int]) -> list[float | None]:
        return [round(of[at] / sampled[at], 3) if at in sampled else None for at in times]

    return {
        "node": period.node,
        "by": by,
        "since": times[0],
        "until": times[-1] + step,
        "step_s": step,
        "sampled_s": sampled.total(),
        "times": list(times),
        "nodes": [nodes.get(at) for at in times],
        "total": values(sum(sums.values(), Counter())),
        "series": [
            {"name": name, "average": _ratio(of.total(), sampled.total()), "values": values(of)}
            for name, of in _ranked(sums)
        ],
    }


def top(files: HourFiles, period: Period, dimensions: tuple[str, ...] = BY) -> dict[str, Any]:
    """Return the largest names of each dimension, with the wait events of each."""
    reader = _Reader(files, period, HOUR_S)
    sampled = sum(n for _, _, n in reader.sampled())
    answer: dict[str, Any] = {"node": period.node, "since": period.since, "until": period.until}
    for by in dimensions:
        sums: dict[str, Counter[str]] = defaultdict(Counter)
        for name, wait, n in reader.sums(by, _NAME.format("wait")):
            sums[name][wait] += n
        total = sum(of.total() for of in sums.values())
        answer |= {"sampled_s": sampled, "average": _ratio(total, sampled) if sampled else None}
        answer[by] = [
            {
                "name": name,
                "average": _ratio(of.total(), sampled),
                "share": _ratio(of.total(), total),
                "waits": [{"name": wait, "average": _ratio(n, sampled)} for wait, n in of.most_common()],
            }
            for name, of in _ranked(sums)
        ]
    return answer


def earlier_locks(files: HourFiles, period: Period) -> list[Locks]:
    """Return the chains with most waiting sessions of each of the last minutes that had any, newest first."""
    query = f"SELECT look FROM locks WHERE {_SOURCES} AND at >= ?2 AND at < ?3 ORDER BY at DESC LIMIT ?4"  # noqa: S608
    chains: list[Locks] = []
    for hour in reversed(files.hours(period.since, period.until)):
        if room := EARLIER_CHAINS - len(chains):
            rows = files.read(hour, query, period.node, period.since, period.until, room)
            chains += [json.loads(text) for (text,) in rows]
    return chains


def _ratio(part: int, whole: int) -> float:
    return round(part / max(whole, 1), 3)  # a sample can arrive between two passes


def _ranked(sums: dict[str, Counter[Any]]) -> list[tuple[str, Counter[Any]]]:
    return sorted(sums.items(), key=lambda item: (item[0] == OTHER, -item[1].total(), item[0]))


def _spans(since: int, until: int, steps: tuple[int, ...]) -> Iterator[tuple[int, int, int]]:
    """Cover the period exactly, with the longest steps that fit: yield each step and its part."""
    if since >= until:
        return
    step, finer = steps[0], steps[1:]
    first, last = since + -since % step, until - until % step
    if first >= last:
        yield from _spans(since, until, finer)
    else:
        yield from _spans(since, first, finer)
        yield step, first, last
        yield from _spans(last, until, finer)


class _Reader:
    """Queries one period in all its files. The SQL is composed from this module's constants only."""

    def __init__(self, files: HourFiles, period: Period, step_s: int) -> None:
        self._files = files
        self._node = period.node
        self._step_s = step_s
        steps = tuple(step for step in STEPS_S if step_s % step == 0)
        self._parts = [
            (hour, *span)
            for hour in files.hours(period.since, period.until)
            for span in _spans(max(period.since, hour), min(period.until, hour + HOUR_S), steps)
        ]

    def sampled(self) -> Iterator[tuple[int, str, int]]:
        """Yield a step's start, a node, and a number of its samples."""
        node = "(SELECT node FROM sources WHERE id = source)"
        return self._rows(
            f"SELECT at - at % {self._step_s}, {node}, sum(n) {_ROWS} GROUP BY 1, source", SAMPLED
        )

    def sums(self, by: str, within: str) -> Iterator[tuple[str, Any, int]]:
        """Yield one of the largest names or OTHER, a value of `within`, and a sum of sessions."""
        # Every dimension has all wait events, and that of databases has the fewest rows.
        column, dimension = (
            ("wait", DIMENSIONS.index("database")) if by == "wait" else ("name", DIMENSIONS.index(by))
        )
        sizes: Counter[str] = Counter()
        largest = f"SELECT {column} AS k, sum(n) AS n {_ROWS} GROUP BY 1 ORDER BY 2 DESC LIMIT {CANDIDATES}"
        for name, n in self._rows(f"SELECT {_NAME.format('k')}, n FROM ({largest})", dimension):  # noqa: S608
            sizes[name] += n
            if len(sizes) > 20 * CANDIDATES:
                sizes = Counter(dict(sizes.most_common(10 * CANDIDATES)))
        del sizes[OTHER]
        names = [name for name, _ in sizes.most_common(LARGEST)]
        marks = ", ".join(f"?{6 + index}" for index in range(len(names)))
        chosen = f"SELECT id FROM names WHERE dimension IN (?3, -2) AND name IN ({marks})"  # noqa: S608
        kept = f"CASE WHEN {column} IN ({chosen}) THEN {column} END"
        groups = f"SELECT {kept} AS k, {within} AS w, sum(n) AS n {_ROWS}"
        query = f"SELECT {_NAME.format('k')}, w, n FROM ({groups} GROUP BY 1, 2)"  # noqa: S608
        for name, value, n in self._rows(query, dimension, *names):
            yield OTHER if name is None else name, value, n

    def _rows(self, query: str, dimension: int, *more: str) -> Iterator[Any]:
        for hour, step, since, until in self._parts:
            yield from self._files.read(hour, query, self._node, step, dimension, since, until, *more)
