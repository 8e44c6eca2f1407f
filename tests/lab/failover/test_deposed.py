"""Primaries that are deposed without knowing it: whatever they do, clients hear nothing of it.

The faults last well over the ttl; `./run measure` does the same for a whole minute.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace

import pytest

from rehearsal.scenarios.faults import cut_off, host_paused
from rehearsal.scenarios.sealing import replay_blocked
from rehearsal.scenarios.steps import StepResult, TestRun
from tests.lab.conftest import SPEC
from tests.lab.judgement import assert_in_order, assert_safe

pytestmark = pytest.mark.lab

LONG_S = 15.0  # over twice the ttl

FAULTS: dict[str, Callable[[TestRun], StepResult]] = {
    "its agent stops, PostgreSQL goes on, replay is blocked": replay_blocked,
    "nothing reaches it nor leaves it": cut_off,
}


def assert_deposed_in_time(run: TestRun, fault: Callable[[TestRun], StepResult]) -> None:
    assert run.ttl_s * 2 < LONG_S
    victim = run.cluster.primary()

    step = fault(replace(run, still_s=LONG_S))

    assert_safe(step)
    assert_in_order(step, "detected", "claimed", "promoted", "opened", "first_write")
    status = run.cluster.wait_until_healthy(SPEC.nodes)
    assert status["holder"] != victim


@pytest.mark.parametrize("fault", FAULTS, ids=lambda fault: FAULTS[fault].__name__)
def test_a_deposed_primary_acknowledges_nothing_once_its_lease_ended(run: TestRun, fault: str) -> None:
    """Goal: gate, lease and seals alone keep the promise. `late` is counted from the API's own history."""
    assert_deposed_in_time(run, FAULTS[fault])


def test_in_mode_async_too_where_no_commit_waits_for_a_standby_that_could_tell(run: TestRun) -> None:
    """Goal: without seals, gate and lease keep the promise; what is lost was acknowledged within a second.

    Method: the mode is switched while clients write, there and back. The host stands still and wakes up
    believing itself primary: the one deposed node that could answer clients.
    """
    before = run.cluster.status()
    with in_mode("async", run) as in_async:
        assert_deposed_in_time(in_async, host_paused)
    assert before is not None
    assert run.cluster.mode() == before["mode"]


@contextmanager
def in_mode(mode: str, run: TestRun) -> Iterator[TestRun]:
    """Clients are promised what `mode` promises while the block runs."""
    run.cluster.switch_mode(mode)
    try:
        yield replace(run, mode=mode)
    finally:
        run.cluster.switch_mode(run.mode)
