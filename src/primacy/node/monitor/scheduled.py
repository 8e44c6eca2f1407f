"""Serves `/scheduled`: the last switchover that was scheduled, read from DynamoDB on request.

While nothing is due, the file IDLE keeps failover-schedule.service from starting. It disappears with the
monitor's runtime directory, so a scheduled switchover also runs without a monitor.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from failover_agent.errors import StoreUnreachable
from primacy.node import schedule
from primacy.node.items import Attributes

if TYPE_CHECKING:
    from failover_agent.ports import LeaseStore
    from primacy.node.monitor.context import Monitor

IDLE = "nothing-due"
POLL_S = 20.0


class Scheduled:
    """After a failed read, requests get the last known item at once, so that `status` stays quick."""

    def __init__(self, store: Callable[[], LeaseStore], idle: Path) -> None:
        self._idle = idle
        self._store = store
        self._item: Attributes | None = None
        self._stale = False
        self._read_at: float | None = None

    def answer(self, query: Mapping[str, str]) -> dict[str, object]:
        """With `cached`, answer from the last poll, and as of its time: the item may have changed since."""
        cached = "cached" in query
        if not self._stale and not cached:
            self._read()
        read_at, item = self._read_at, self._item
        at = read_at if cached and read_at else time.time()
        return {"switchover": schedule.as_of(item, at) if item else None, "stale": self._stale or not read_at}

    def poll(self) -> None:
        self._read()
        item = self._item
        if item and item["state"] == "scheduled" and int(item["at"]) < time.time() + 2 * POLL_S:
            self._idle.unlink(missing_ok=True)
        else:
            self._idle.touch()

    def _read(self) -> None:
        try:
            self._item, self._stale = schedule.ITEM.read(self._store()), False
            self._read_at = time.time()
        except StoreUnreachable:
            self._stale = True


def start(monitor: Monitor) -> None:
    scheduled = Scheduled(monitor.store, monitor.config.run_dir / IDLE)
    monitor.route("/scheduled", scheduled.answer)
    monitor.every("scheduled", POLL_S, scheduled.poll)
