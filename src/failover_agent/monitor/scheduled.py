"""Serves `/scheduled`: the last switchover that was scheduled, read from DynamoDB on request."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from failover_agent import schedule
from failover_agent.errors import StoreUnreachable

if TYPE_CHECKING:
    from failover_agent.monitor.context import Monitor
    from failover_agent.ports import LeaseStore

RETRY_S = 15.0


class Scheduled:
    """After a failed read, requests get the last known note at once, so that `status` stays quick."""

    def __init__(self, store: Callable[[], LeaseStore]) -> None:
        self._store = store
        self._note: schedule.Note | None = None
        self._stale = False

    def answer(self, _query: Mapping[str, str]) -> dict[str, object]:
        if not self._stale:
            self._read()
        note = self._note
        return {"switchover": schedule.as_of(note, time.time()) if note else None, "stale": self._stale}

    def retry(self) -> None:
        if self._stale:
            self._read()

    def _read(self) -> None:
        try:
            self._note, self._stale = schedule.read(self._store()), False
        except StoreUnreachable:
            self._stale = True


def start(monitor: Monitor) -> None:
    scheduled = Scheduled(monitor.notes)
    monitor.route("/scheduled", scheduled.answer)
    monitor.every("scheduled", RETRY_S, scheduled.retry)
