"""The monitor is quiet about a replica that is powered off, and reports one that runs and is broken."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from tests.unit.monitor.test_alert_sources import config, names, watcher

from primacy.node.monitor import events
from primacy.node.monitor.alerts import conditions
from primacy.node.monitor.alerts.conditions import Seen
from primacy.node.monitor.context import Monitor

MEMBERS = [
    {"name": "db1", "address": "127.0.0.1", "az": "a"},
    {"name": "db2", "address": "127.0.0.2", "az": "b"},
    {"name": "read1", "address": "127.0.0.3", "az": "a", "replica": True},
]
LAG = {"name": "replay-lag", "node": "read1", "subject": "", "since": 1, "severity": "warning"}
REPORT = {"age_s": 0, "agent_up": True, "alerts": [LAG | {"shared": False, "stale": False}], "database": {}}


def seen(state: str, agents: dict[str, bool | None]) -> Seen:
    cluster = {"members": [{"name": "read1", "state": state}]} if state else None
    return Seen(0, "db1", cluster=cluster, agents=agents, replicas=frozenset({"read1"}))


@pytest.mark.parametrize(
    ("state", "is_agent_up", "raised"),
    [("silent", None, []), ("silent", True, ["node_down"]), ("streaming", None, ["monitor_down"])],
)
def test_only_a_replica_that_runs_can_be_down(
    state: str, is_agent_up: bool | None, raised: list[str]
) -> None:
    checks = (conditions.node_down, conditions.monitor_down)

    assert [c.__name__ for c in checks if c(seen(state, {"read1": is_agent_up}), 0)] == raised


def test_a_replica_that_is_off_does_not_hide_that_no_agent_runs() -> None:
    assert conditions.no_primary(seen("", {"db1": False, "db2": False, "read1": None}), 0)
    assert conditions.no_primary(seen("", {"db1": False, "db2": None, "read1": None}), 0) is None


def test_the_alerts_of_a_replica_end_when_it_is_powered_off(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monitor = Monitor(config(tmp_path, members=MEMBERS))
    answers: list[Any] = [None, REPORT]
    monkeypatch.setattr(monitor, "ask", lambda *_: answers.pop())
    watching = watcher(tmp_path, monitor)

    watching.ask("read1")
    assert names(watching) == [("replay-lag", False)]

    watching.ask("read1")
    assert (names(watching), watching.alerts({})["silent"]) == ([], ["db2"])
    assert list(watching.database({})["nodes"]) == ["db1", "db2"]
    assert watching.alerts({"node": "read1"})["silent"] == ["read1"]


def test_a_replica_leaves_the_delivery_of_events_to_the_other_nodes(tmp_path: Path) -> None:
    (file := tmp_path / "targets.json").write_text('{"webhook_url": "http://127.0.0.1:1/"}')
    monitor = Monitor(config(tmp_path, node="read1", members=MEMBERS, events_file=file))
    monitor.stopping.set()

    events.start(monitor)

    assert monitor.routes == {}
