"""`failoverctl upgrade` follows one attempt to its end, whichever agents restart meanwhile."""

from __future__ import annotations

from typing import Any

import pytest

from failover_agent.errors import NoAgent, UpgradeFailed
from primacy.node.ctl.upgrade import follow


def status(state: str, *, serves: bool, attempt: str = "2", why: str = "") -> dict[str, Any]:
    last = {"attempt": attempt, "state": state, "under_way": state in ("running", "switching"), "why": why}
    return {"members": [{"state": "running" if serves else "stopped"}], "upgrade": last | {"nodes": {}}}


def followed(*answers: dict[str, Any] | None) -> dict[str, Any]:
    """Give one answer every 10 s; None is an agent that is restarting."""
    left = list(answers)

    def read() -> dict[str, Any]:
        if (answer := left.pop(0)) is None:
            raise NoAgent("no answer", hint="It is a test.")
        return answer

    return follow("2", read, answers, 100, now=lambda: 10.0 * (len(answers) - len(left)))


def test_upgrade_outlasts_a_stale_status_and_the_restart_of_its_agent() -> None:
    earlier = status("undone", serves=True, attempt="1")
    last = followed(earlier, status("running", serves=False), None, status("done", serves=True))

    assert last["state"] == "done"


def test_an_undo_is_reported_only_once_the_old_version_serves() -> None:
    with pytest.raises(UpgradeFailed) as raised:
        followed(
            status("undone", serves=False, why="too early"),
            status("undone", serves=True, why="db2: no space"),
        )

    assert raised.value.value == "db2: no space"


def test_an_order_that_died_with_the_primary_counts_as_undone() -> None:
    with pytest.raises(UpgradeFailed) as raised:
        followed(*[status("done", serves=True, attempt="1")] * 3)

    assert raised.value.expected == "a complete upgrade"


def test_upgrade_does_not_wait_forever() -> None:
    with pytest.raises(UpgradeFailed) as raised:
        followed(*[status("switching", serves=False)] * 11, status("done", serves=True))

    assert raised.value.expected == "a primary that serves clients"
