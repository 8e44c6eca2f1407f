"""The routes /load, /top, /locks and /logins, and those from which standbys copy samples."""

from __future__ import annotations

import contextlib
import math
import os
import sqlite3
import time
from collections.abc import Mapping
from typing import Any

from primacy.node.monitor.context import Monitor
from primacy.node.monitor.load import reports, sample, store
from primacy.node.monitor.load.copies import FETCH_S
from primacy.node.monitor.load.files import HOUR_S, HOURS, HourFiles
from primacy.node.monitor.load.logins import FailedLogins
from primacy.node.monitor.load.recorder import Recorder

POINTS, POINTS_MAX = 120, 1000
NUMBER_MAX = 1e11  # milliseconds exceed it

Query = Mapping[str, str]


class Routes:
    def __init__(self, monitor: Monitor, files: HourFiles, recorder: Recorder, logins: FailedLogins) -> None:
        self._monitor = monitor
        self._me = monitor.config.node
        self._files = files
        self._recorder = recorder
        self._logins = logins

    def load(self, query: Query) -> Any:
        period, by = self._period(query), (_by(query) or ("wait",))[0]
        points = _number(query, "points", POINTS)
        if points < 1:
            raise ValueError(f"points is {points}; use 1 to {POINTS_MAX}")
        return self._from(period.node, "/load", query) or {
            **reports.load(self._written(), period, by, min(points, POINTS_MAX)),
            "cpus": os.cpu_count(),
        }

    def top(self, query: Query) -> Any:
        period, by = self._period(query), _by(query)
        return self._from(period.node, "/top", query) or {
            **reports.top(self._written(), period, by or reports.BY),
            "cpus": os.cpu_count(),
            "answered_by": self._me,
        }

    def _holder(self) -> str:
        status = self._monitor.status()
        return status.get("holder", "") if status else ""

    def locks(self, query: Query) -> Any:
        period = self._period(query, HOURS * HOUR_S)
        node = period.node or self._holder() or self._me
        now = self._recorder.locks() if node == self._me else self._monitor.ask(node, "/locks/now")
        return {
            **(now or sample.unknown_locks(node)),
            "earlier": (self._from(period.node, "/locks", query) or {}).get("earlier")
            or reports.earlier_locks(self._written(), period),
        }

    def logins(self, query: Query) -> Any:
        period = self._period(query)
        if period.node in (None, self._me):
            self._written()
            return {"node": self._me, **self._logins.report(period.since, period.until)}
        unknown = {"node": period.node, "since": period.since, "total": None, "failures": []}
        return self._from(period.node, "/logins", query) or unknown

    def recent(self, query: Query) -> Any:
        """Return the samples in memory that follow the second `after`; all, if that is not among them."""
        recent, after = self._recorder.recent, _number(query, "after", 0)
        start = next((index + 1 for index, one in enumerate(recent) if one.at == after), 0)
        return sample.to_json(one for one in recent[start:] if one.primary)

    def stored(self, query: Query) -> Any:
        since = _number(query, "since", 0)
        return sample.to_json(store.of_primaries(self._written(), since, since + FETCH_S))

    def coverage(self, query: Query) -> Any:
        period, step_s = self._period(query), _number(query, "step_s", HOUR_S)
        if step_s not in (HOUR_S, FETCH_S):
            raise ValueError(f"step_s is {step_s}; use {FETCH_S} or {HOUR_S}")
        return list(store.coverage(self._written(), step_s, period.since, period.until).items())

    def _from(self, node: str | None, path: str, query: Query) -> Any:
        """Return the answer of another node. Without it, this node has the times when that was primary."""
        return self._monitor.ask(node, path, **query) if node and node != self._me else None

    def _written(self) -> HourFiles:
        with contextlib.suppress(OSError, sqlite3.Error):  # the periodic write reports it
            self._recorder.write()
        return self._files

    def _period(self, query: Query, default_s: int = HOUR_S) -> reports.Period:
        """Read `since`, `until` and `node`. A negative time counts back from now."""
        now = math.ceil(time.time())
        until = _number(query, "until", now)
        until += now if until < 0 else 0
        since = _number(query, "since", max(until - default_s, 0))
        since = max(since + now, 0) if since < 0 else since
        if since >= until:
            raise ValueError(f"since ({since}) is not before until ({until})")
        if node := query.get("node"):
            self._monitor.config.address_of(node)
        return reports.Period(since, until, node or None)


def _by(query: Query) -> tuple[str, ...]:
    names = tuple(query["by"].split(",")) if query.get("by") else ()
    if not set(names) <= set(reports.BY):
        raise ValueError(f"by is {query['by']!r}; use one of {', '.join(reports.BY)}")
    return names


def _number(query: Query, name: str, default: int) -> int:
    with contextlib.suppress(ValueError):
        if abs(value := float(query.get(name, default))) < NUMBER_MAX:
            return math.floor(value)
    raise ValueError(f"{name} is {query[name]!r}; use a number, and Unix seconds for a time")
