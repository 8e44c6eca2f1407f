"""Finds out since when no drill has passed, on a cluster that schedules them."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Mapping
from pathlib import Path

from failover_agent.ports import LeaseStore
from primacy.node.monitor.alerts.conditions import DAY_S, Json
from primacy.node.schedule import DRILL_REPORTS

EVERY_S = 300.0
WINDOW_FILE = Path("/etc/systemd/system/failover-schedule.service.d/drill.conf")  # of primacy_drill_window


class Drills:
    def __init__(self, store: Callable[[], LeaseStore]) -> None:
        self._store = store
        self._read_at = self._passed_at = 0.0
        self.facts: Json | None = None  # empty without a window

    def read(self) -> None:
        """Read all reports at first, and later only this month's. A failed read changes nothing."""
        try:
            scheduled_at = WINDOW_FILE.stat().st_mtime
        except FileNotFoundError:
            self.facts = {}
            return
        now = time.time()
        earlier, month = (time.strftime("%Y%m", time.gmtime(at)) for at in (self._read_at - DAY_S, now))
        items = self._store().records(DRILL_REPORTS + (month if month == earlier else ""))
        if not isinstance(items, Mapping):
            return
        reports = (json.loads(item["json"]) for item in items.values())
        self._passed_at = max([self._passed_at, *(r["began_at"] for r in reports if r["result"] == "passed")])
        self._read_at = now
        self.facts = {"scheduled_at": scheduled_at, "passed_at": self._passed_at}
