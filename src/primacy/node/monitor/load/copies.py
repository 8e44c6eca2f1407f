"""Copies the primary's samples to a standby, so that they outlive the primary.

The newest come from the primary's memory, so they are copied even if its disk is full. What a standby missed
while it was down, or before it existed, follows from the primary's files, newest first, a little each turn.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from primacy.node.monitor.load import sample, store
from primacy.node.monitor.load.files import HOUR_S, HOURS, HourFiles

RECENT_S = 30  # the primary keeps so many samples in memory
FETCH_S = 60  # of older samples in one request
FETCHES = 3  # in one turn
COMPARE_EVERY_S = 6 * HOUR_S


class Copier:
    def __init__(self, files: HourFiles, ask: Callable[..., Any]) -> None:
        self._files = files
        self._ask = ask
        self._primary = ""
        self._after = 0  # the second of the last sample copied
        self._compared_at: float | None = None
        self._hours: list[int] = []  # of which the primary has more
        self._minutes: list[int] = []  # the same, within the hour being copied

    def copy(self, primary: str, now: float) -> None:
        """Take one turn. An unreachable primary is no failure: what it samples meanwhile is copied later."""
        if primary != self._primary:
            self._primary, self._after = primary, 0
        if (answer := self._ask(primary, "/load/recent", after=self._after)) is None:
            return
        samples = sample.from_json(answer)
        store.add(self._files, samples)
        if samples:
            if samples[0].at > self._after + RECENT_S // 6:
                self._compared_at = None  # some may have left the primary's memory
            self._after = samples[-1].at
        if self._compared_at is None or abs(now - self._compared_at) > COMPARE_EVERY_S:
            if (hours := self._lacking(HOUR_S, now - (HOURS - 2) * HOUR_S, now)) is None:
                return
            self._hours, self._minutes, self._compared_at = hours, [], now
        self._catch_up()

    def _catch_up(self) -> None:
        if not self._minutes and self._hours and self._files.has_room():
            hour = self._hours[-1]
            if (minutes := self._lacking(FETCH_S, hour, hour + HOUR_S)) is None:
                return
            self._hours, self._minutes = self._hours[:-1], minutes
        for minute in reversed(self._minutes[-FETCHES:]):
            if (answer := self._ask(self._primary, "/load/stored", since=minute)) is None:
                return
            store.add(self._files, sample.from_json(answer))
            self._minutes.pop()

    def _lacking(self, step_s: int, since: float, until: float) -> list[int] | None:
        """Return the steps of which the primary has more samples than this node, oldest first."""
        theirs = self._ask(self._primary, "/load/coverage", step_s=step_s, since=since, until=until)
        if theirs is None:
            return None
        ours = store.coverage(self._files, step_s, since, until)
        return sorted(at for at, samples in theirs if samples > ours.get(at, 0))
