"""What the doctor says of a Pacemaker that decides: each case differs from a fine one in what decides."""

from __future__ import annotations

from dataclasses import replace

import pytest
from tests.unit.core.test_rules import ITEM

from failover_agent.core.model import Unknown
from failover_agent.core.monitoring.diagnostics import PacemakerSeen, pacemaker_is_able
from failover_agent.errors import PacemakerSilent, PacemakerUnable

DECIDES = ITEM.but(stack="pacemaker", schema_version=4)
FINE = PacemakerSeen(True, False, True, (), 3, ())


def test_one_that_can_do_its_work_is_fine_and_one_that_is_silent_is_not() -> None:
    assert pacemaker_is_able(FINE, DECIDES) == ()
    (silent,) = pacemaker_is_able(Unknown("no such program"), DECIDES)
    assert isinstance(silent, PacemakerSilent)
    assert "primacy config stack agents" in silent.hint


@pytest.mark.parametrize(
    ("change", "named"),
    [
        ({"has_quorum": False, "away": ("db2", "db3")}, "db2, db3"),
        ({"hands_off": True}, "primacy resume"),
        ({"fences": False}, "`primacy apply`"),
        ({"fence_devices": 0}, "`primacy apply`"),
        ({"left_by_moves": ("cli-prefer-postgresql-clone",)}, "--clear"),
    ],
)
def test_each_obstacle_to_a_failover_is_named_with_its_remedy(change: dict[str, object], named: str) -> None:
    (error,) = pacemaker_is_able(replace(FINE, **change), DECIDES)  # type: ignore[arg-type]
    assert isinstance(error, PacemakerUnable)
    assert named in error.hint


def test_hands_off_during_a_pause_is_as_it_should_be() -> None:
    paused = DECIDES.but(paused="2026-11-29T14:52:29Z")
    assert pacemaker_is_able(replace(FINE, hands_off=True), paused) == ()
