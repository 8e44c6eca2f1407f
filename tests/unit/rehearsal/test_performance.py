"""The demo's final report follows from its steps, and makes any loss obvious."""

from __future__ import annotations

import json
from typing import Any

from rehearsal.clients.history import Ack
from rehearsal.demos.scenario import DemoResult
from rehearsal.scenarios.steps import StepResult

CUT_AT = 1_800_000_000.0
PHASES = {"detected": 2.5, "claimed": 2.51, "opened": 2.6, "first_write": 2.66}
ACKS = [
    Ack("writer", n, at, at, node, 1)
    for n, (at, node) in enumerate(
        [(CUT_AT - n / 80, "db1") for n in range(1, 400)]
        + [(CUT_AT + 2.66 + n / 80, "db2") for n in range(600)]
    )
]


def performed(phases: dict[str, float] = PHASES, **more: Any) -> DemoResult:
    lost_power = StepResult("power_loss", 2.64, phases, acked=700, began_at=CUT_AT, **more)
    return DemoResult(
        lost_power, StepResult("switchover", 0.57, acked=300), "db1", "db2", ACKS, {"agent": "0.1"}
    )


def test_the_end_tells_how_long_clients_waited_and_that_nothing_is_lost() -> None:
    lines = performed().lines()

    assert lines[0] == "db1 loses power: clients wait 2.6 s, no writes lost"
    assert "clients waiting for 0.6 s" in lines[-2]
    assert lines[-1] == "1000 acknowledged writes, none lost; no split brain."
    assert max(map(len, lines)) <= 80


def test_a_loss_and_a_second_primary_cannot_be_overlooked() -> None:
    shown = performed(lost=3, lost_beyond_mode=3, double=2)

    assert not shown.ok
    assert "3 WRITES LOST" in shown.lines()[0]
    assert "3 LOST; 2 CAME FROM A SECOND PRIMARY" in shown.lines()[-1]


def test_a_takeover_that_no_journal_tells_of_is_not_marked() -> None:
    assert [moment.at_s for moment in performed().moments()] == [0, 2.51, 2.66]
    assert [moment.at_s for moment in performed({"first_write": 2.66}).moments()] == [0, 2.66]


def test_programs_find_the_figures_under_the_names_that_they_had() -> None:
    report = json.loads(json.dumps(performed().as_json()))

    assert {"steps", "versions", "ok"} <= set(report)
    assert [step["name"] for step in report["steps"]] == ["power_loss", "switchover"]
    assert {"outage_s", "phases", "acked", "lost", "double", "late", "rejoined_s"} <= set(report["steps"][0])
