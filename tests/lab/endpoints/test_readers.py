"""Clients that only read: led to the standby of their zone, and away from it for as long as it is unfit."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from rehearsal.cluster import Cluster
from rehearsal.scenarios.steps import TestRun
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.judgement import assert_all_there, assert_one_writer, own_standby, reads_from

pytestmark = pytest.mark.lab

SOON_S = 60.0
BACK_S = 240.0  # it boots, streams again, and has to be well for a while
BEYOND_THE_LIMIT = (
    "select count(pg_logical_emit_message(false, 'lag', repeat('x', 1000000))) from generate_series(1, 40)"
)


def test_a_standby_that_lags_gets_no_reads_and_gets_them_back(run: TestRun) -> None:
    cluster, own, primary = run.cluster, own_standby(run.cluster), run.cluster.primary()
    wait_for(f"reads from {own}", lambda: reads_from(cluster) == own, SOON_S)

    with replay_stopped(cluster, own):
        cluster.query(primary, BEYOND_THE_LIMIT)
        # On a busy machine the other standby lags too at first, and the primary serves reads meanwhile.
        (other,) = cluster.nodes().keys() - {own, primary}
        wait_for(f"reads from {other}", lambda: reads_from(cluster) == other, BACK_S)

    wait_for(f"reads from {own} again", lambda: reads_from(cluster) == own, SOON_S)
    assert_one_writer(run.recorder)


def test_reads_go_on_when_the_zones_own_standby_loses_its_power_and_come_back_to_it(run: TestRun) -> None:
    cluster, own, primary = run.cluster, own_standby(run.cluster), run.cluster.primary()
    wait_for(f"reads from {own}", lambda: reads_from(cluster) == own, SOON_S)

    lost_at = time.time()
    cluster.lab.fault("crash", own)
    try:
        instead = wait_for("reads from another node", lambda: reads_but(cluster, own), SOON_S)
        print(f"reads went on after {time.time() - lost_at:.2f} s")
    finally:
        cluster.lab.fault("start", own)

    assert instead != primary, "another standby is there"
    wait_for(f"reads from {own} again", lambda: reads_from(cluster) == own, BACK_S)
    assert cluster.wait_until_healthy(SPEC.nodes)["holder"] == primary
    assert_one_writer(run.recorder)
    assert_all_there(run.recorder)


def reads_but(cluster: Cluster, own: str) -> str | None:
    """Which other node a new reading client meets; None: none, or still `own`."""
    met = reads_from(cluster)
    return met if met not in ("", own) else None


@contextmanager
def replay_stopped(cluster: Cluster, node: str) -> Iterator[None]:
    """Its startup process stands still: WAL still comes, and none of it shows."""
    process = ("pkill", "--full", "postgres: .*startup", "--signal")
    cluster.lab.execute(node, *process, "STOP")
    try:
        yield
    finally:
        cluster.lab.execute(node, *process, "CONT")
