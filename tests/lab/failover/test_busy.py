"""A busy database changes its primary without checkpoints."""

from __future__ import annotations

import time

import pytest

from rehearsal.scenarios.faults import POSTGRES_UNIT
from rehearsal.scenarios.steps import TestRun, power_loss, switchover

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

FILL = "drop table if exists busy; create table busy as select md5(n::text) from generate_series(1, 100000) n"
MUCH_WAL = "select pg_logical_emit_message(true, 'test', repeat('x', 1 << 20)) from generate_series(1, 130)"


def test_a_switchover_writes_no_checkpoint_and_the_old_primary_needs_no_rewind(run: TestRun) -> None:
    cluster = run.cluster
    old, new = cluster.wait_until_healthy(3)["holder"], cluster.successor()
    cluster.settle()  # an old restartpoint would explain the WAL by archive_timeout
    cluster.change(FILL)  # without dirty buffers, the promotion's own checkpoint would be over at once
    cluster.change(MUCH_WAL)
    cluster.wait_for_replay()

    step = switchover(run, new)

    assert (step.lost, step.double) == (0, 0)
    for node in (old, new):
        assert "checkpoint starting: immediate" not in cluster.journal(node, step.began_at, POSTGRES_UNIT)
    assert "received immediate shutdown" in cluster.journal(old, step.began_at, POSTGRES_UNIT)
    assert "name=rewind" not in cluster.journal(old, step.began_at)


def test_primaries_that_fail_before_their_first_checkpoint_are_rewound(run: TestRun) -> None:
    cluster, began = run.cluster, time.time()
    for _ in range(3):
        cluster.wait_until_healthy(3)
        cluster.change(MUCH_WAL)

        assert power_loss(run).good

    assert not any("name=clone" in cluster.journal(node, began) for node in cluster.nodes())
