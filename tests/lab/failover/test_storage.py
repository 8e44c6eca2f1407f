"""A primary whose volume fails it: what was acknowledged is on the node that serves next."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from rehearsal.scenarios.faults import disk_full, storage_hung
from rehearsal.scenarios.steps import StepResult, TestRun
from tests.lab.conftest import SPEC
from tests.lab.judgement import assert_in_order, assert_safe

pytestmark = pytest.mark.lab

FAILS: dict[str, Callable[[TestRun], StepResult]] = {
    "it does not answer": storage_hung,
    "it is full": disk_full,  # which also waits for the alarm, and for its end
}


@pytest.mark.parametrize("how", FAILS)
def test_a_primary_leaves_a_volume_that_fails_it_without_a_loss_and_comes_back(
    run: TestRun, how: str
) -> None:
    victim = run.cluster.primary()

    step = FAILS[how](run)

    assert_safe(step)
    assert step.lost == 0
    assert_in_order(step, "detected", "claimed", "promoted", "opened", "first_write")
    status = run.cluster.wait_until_healthy(SPEC.nodes)
    assert status["holder"] != victim
