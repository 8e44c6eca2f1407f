"""`failoverctl pause` and `resume` report the new and the previous state, as text and as JSON."""

from __future__ import annotations

import json
from typing import Any

import pytest
from tests.support.one_agent import OneAgent

SINCE = "2026-11-29T14:52:29Z"


@pytest.fixture
def pausing(agent: OneAgent) -> OneAgent:
    """An agent that remembers when it was paused."""
    now = ""

    def order(body: dict[str, Any]) -> dict[str, Any]:
        nonlocal now
        before, now = now, (now or SINCE) if body["pause"] else ""
        expected = {"paused": bool(now), "since": now, "before": bool(before), "before_since": before}
        return expected | {"ok": True, "changed": bool(before) != bool(now), "holder": "db1"}

    agent.answers["/pause"] = order
    return agent


def run(agent: OneAgent, *args: str) -> str:
    done = agent.run(*args)
    assert done.exit_code == 0, done.output
    return done.stdout.strip()


def test_the_text_shows_the_start_of_the_pause_and_the_previous_state(pausing: OneAgent) -> None:
    assert run(pausing, "pause") == f"failover paused at {SINCE}"
    assert run(pausing, "pause") == f"failover was already paused at {SINCE}"
    assert run(pausing, "resume") == f"failover resumed; it had been paused since {SINCE}"
    assert run(pausing, "resume") == "failover was not paused"


def test_json_shows_the_start_of_the_pause_and_the_previous_state(pausing: OneAgent) -> None:
    assert json.loads(run(pausing, "pause", "--json")) == {
        "paused": True,
        "since": SINCE,
        "before": False,
        "before_since": "",
        "changed": True,
    }
    assert json.loads(run(pausing, "resume", "--json"))["changed"] is True
