"""Faults that last while the primary keeps its lease, and second faults beside a slow or absent DynamoDB."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from rehearsal.scenarios.steps import TestRun, wait_for_another
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.judgement import assert_all_there, assert_one_writer, reads_from

pytestmark = pytest.mark.lab


@contextmanager
def fault(run: TestRun, begin: tuple[str, ...], end: tuple[str, ...]) -> Iterator[None]:
    """Afterwards the cluster must be healthy, with every acknowledged commit."""
    run.cluster.settle()
    run.cluster.lab.fault(*begin)
    try:
        yield
    finally:
        run.cluster.lab.fault(*end)
    run.cluster.wait_until_healthy(SPEC.nodes)
    assert_one_writer(run.recorder)
    assert_all_there(run.recorder)


def wait_for_a_write(run: TestRun) -> None:
    since = time.time()
    wait_for("a write", lambda: next(iter(run.recorder.sent_since(since)), None), timeout_s=120)


def wait_for_event(run: TestRun, node: str, event: str, since: float) -> None:
    wait_for(f"{event} on {node}", lambda: f"event={event}" in run.cluster.journal(node, since), timeout_s=90)


def wait_for_readers_on_a_standby(run: TestRun, primary: str) -> None:
    """After an earlier test's failover, the primary has them until a standby has been healthy for a while."""
    wait_for("readers on a standby", lambda: reads_from(run.cluster) not in ("", primary), timeout_s=60)


def test_an_operator_replaces_a_primary_whose_postmaster_is_suspended(run: TestRun) -> None:
    cluster = run.cluster
    cluster.wait_for_sync_set(2)  # a revocation is refused if the set changes meanwhile
    victim = cluster.primary()
    target = cluster.successor()

    with fault(run, ("suspend", victim, "bin/postgres -D"), ("unsuspend", victim)):
        command = ("failoverctl", "failover", "--force", "--to", target, "--yes", "--json")
        outcome = json.loads(cluster.lab.execute(victim, *command, timeout_s=180))
        wait_for_a_write(run)

    assert (outcome["from"], outcome["target"], cluster.primary()) == (victim, target, target)


def test_a_slow_store_still_allows_a_failover_and_keeps_readers_on_standbys(run: TestRun) -> None:
    cluster = run.cluster
    victim = cluster.primary()
    wait_for_readers_on_a_standby(run, victim)

    def lease_is_longer() -> bool:
        status = cluster.status()
        return bool(status and status["lease"] and status["lease"]["ttl_s"] > run.ttl_s)

    slow = ("api", "slow", "--service", "dynamodb")
    with fault(run, (*slow, "2"), (*slow, "0")):
        wait_for("a longer lease", lease_is_longer, timeout_s=60)
        assert reads_from(cluster) not in ("", victim)

        began = time.time()
        cluster.lab.fault("crash", victim)
        wait_for_another(run, victim, began)
        cluster.lab.fault("start", victim)


def test_without_the_store_the_primary_returns_after_a_cut_and_a_crash(run: TestRun) -> None:
    cluster = run.cluster
    primary = cluster.primary()
    standby = cluster.successor()
    wait_for_readers_on_a_standby(run, primary)  # no route can move during the outage

    with fault(run, ("api", "down"), ("api", "up")):
        began = time.time()
        wait_for_event(run, primary, "carried", began)
        cluster.lab.fault("cut", standby)
        wait_for_event(run, primary, "lease-lost", began)
        cluster.lab.fault("heal", standby)
        wait_for_a_write(run)

        crashed_at = time.time()
        cluster.lab.execute(primary, "systemctl", "kill", "--signal=KILL", "primacy-postgresql")
        wait_for_event(run, primary, "restart-in-place", crashed_at)
        wait_for_a_write(run)
        wait_for("readers on a standby", lambda: reads_from(cluster) not in ("", primary), timeout_s=60)

    assert cluster.primary() == primary
