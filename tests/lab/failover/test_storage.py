"""A primary whose volume fails it: what was acknowledged is on the node that serves next."""

from __future__ import annotations

import time
from collections.abc import Callable

import pytest

from rehearsal.cluster import Cluster
from rehearsal.scenarios.faults import DISK_FULL, disk_full, storage_hung
from rehearsal.scenarios.steps import StepResult, TestRun, wait_for_another
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.judgement import assert_in_order, assert_safe

pytestmark = pytest.mark.lab

SEGMENT_BYTES = 16 << 20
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


def test_a_deposed_primary_is_rewound_in_the_space_of_its_ballast(run: TestRun) -> None:
    """pg_rewind empties pg_wal before it fetches the new one, which then has room for the ballast too."""
    cluster = run.cluster
    lab = cluster.lab
    victim = cluster.primary()
    write_wal_until(cluster, victim, 20 * SEGMENT_BYTES)
    own_bytes = wal_bytes(cluster, victim)
    cut_at = time.time()

    lab.fault("cut", victim)
    try:
        wait_for_another(run, victim, cut_at)
        lab.fault("disk-fill", victim)
        wait_for("the alarm", lambda: DISK_FULL in (cluster.alarms(victim) or ()), timeout_s=60)
        others = cluster.nodes().keys() - {victim}
        (successor,) = (node for node in others if cluster.query(node, "select pg_is_in_recovery()") == "f")
        write_wal_until(cluster, successor, own_bytes + 5 * SEGMENT_BYTES)
        lab.fault("heal", victim)
        cluster.wait_until_streaming(victim, cut_at)
        journal = cluster.journal(victim, cut_at)
    finally:
        lab.fault("heal", victim)
        lab.fault("disk-empty", victim)

    assert "event=diverged-kept" in journal
    assert "event=alarm-over name=disk-full" not in journal
    assert "name=clone" not in journal
    wait_for("the alarm to end", lambda: cluster.alarms(victim) == [], timeout_s=120)
    cluster.wait_until_healthy(SPEC.nodes)


def wal_bytes(cluster: Cluster, node: str) -> int:
    return int(cluster.query(node, "select sum(size) from pg_ls_waldir()"))


def write_wal_until(cluster: Cluster, primary: str, size_bytes: int) -> None:
    while wal_bytes(cluster, primary) < size_bytes:
        cluster.query(primary, "select pg_current_xact_id(), pg_switch_wal()")
