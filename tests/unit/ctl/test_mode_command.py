"""`failoverctl config --mode` reports the new mode, never a stale copy of the lease."""

from __future__ import annotations

import json
from typing import Any

import pytest
from tests.support.one_agent import OneAgent

from primacy.node.ctl import main as ctl

SET = {"k": 1, "members": ["db2"], "version": 2, "commits_hang_for": [], "in_place": True, "waiting_for": ""}
OLD = {**SET, "members": ["db7"]}


def ordered(agent: OneAgent, *args: str, reads_at: int, before: str = "async") -> str:
    """Switch the mode through a standby that sees the new lease from its `reads_at`-th response on."""
    answers = 0

    def cluster(_: object) -> dict[str, Any]:
        nonlocal answers
        answers += 1
        if answers >= reads_at:
            return {"mode": "quorum", "sync": SET}
        return {"mode": before, "sync": None if before == "async" else OLD}

    agent.answers["/cluster"] = cluster
    agent.answers["/mode"] = lambda body: {"ok": True, "changed": True, "before": before, **body}
    done = agent.run("config", "--mode", "quorum", *args)
    assert done.exit_code == 0, done.output
    assert agent.requests[0] == ("/mode", {"mode": "quorum"})
    return done.stdout


@pytest.mark.parametrize("reads_at", [1, 3])
def test_the_sync_set_is_shown_from_the_new_lease(agent: OneAgent, reads_at: int) -> None:
    shown = ordered(agent, reads_at=reads_at)

    assert "mode quorum (was async)" in shown
    assert "commits wait for any 1 of db2 (version 2)" in shown


@pytest.mark.parametrize("before", ["async", "strict"])
def test_a_node_that_has_not_read_the_new_mode_shows_no_sync_set(
    agent: OneAgent, monkeypatch: pytest.MonkeyPatch, before: str
) -> None:
    monkeypatch.setattr(ctl, "READ_S", 0.0)

    shown = " ".join(ordered(agent, reads_at=99, before=before).split())
    result = json.loads(ordered(agent, "--json", reads_at=99, before=before))

    assert f"mode quorum (was {before})" in shown
    assert f"has not read the change from DynamoDB yet, and still shows mode {before}" in shown
    assert "commits wait for no" not in shown
    assert "db7" not in shown
    assert (result["mode"], result["changed"], result["sync"], result["read_here"]) == (
        "quorum",
        True,
        None,
        False,
    )


def test_json_has_the_sync_set_once_the_new_mode_is_read(agent: OneAgent) -> None:
    result = json.loads(ordered(agent, "--json", reads_at=2))

    assert (result["mode"], result["sync"], result["read_here"]) == ("quorum", SET, True)


def test_showing_the_mode_sends_no_command(agent: OneAgent) -> None:
    agent.answers["/cluster"] = lambda _: {"mode": "quorum", "sync": SET}

    done = agent.run("config")

    assert done.stdout.startswith("mode quorum\ncommits wait for any 1 of db2")
    assert [path for path, _ in agent.requests] == ["/cluster"]
