"""What clients of a real cluster live through. Safety and order are asserted, never a tight time."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest

from rehearsal.cluster import Cluster
from rehearsal.scenarios.faults import postmaster_killed
from rehearsal.scenarios.steps import TestRun, power_loss, switchover
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.judgement import PATIENT, assert_in_order, assert_safe

pytestmark = pytest.mark.lab

# Writes WAL that no standby receives. Clients' commits wait from then on, so the fault must follow at once.
DIVERGE = """
kill -STOP $(psql -h /run/postgresql -XAtc 'select pid from pg_stat_replication')
psql -h /run/postgresql -Xq -c 'set synchronous_commit = local' -c 'create table diverged ()'
"""


@contextmanager
def a_client_without_timeouts(cluster: Cluster) -> Iterator[Callable[[], bool]]:
    """It waits for an answer, for long enough that the standbys have heard of it."""
    dsn = f"service=writer {PATIENT} keepalives=0 application_name=patient"
    run = ("systemd-run", "--unit=patient", "--collect", "--setenv=HOME=/root")
    cluster.lab.execute(cluster.app, *run, "psql", dsn, "-Xc", "select pg_sleep(3600)")
    known = "select now() > backend_start + '8 s' from pg_stat_activity where application_name = 'patient'"
    wait_for("the client to wait", lambda: cluster.try_query(cluster.primary(), known) == "t", 120, every_s=1)

    def state() -> str:
        return cluster.lab.execute(cluster.app, "systemctl", "is-active", "patient", check=False).strip()

    try:
        yield lambda: wait_for("the client to give up", lambda: state() != "active", 60)
    finally:
        cluster.lab.execute(cluster.app, "systemctl", "stop", "patient", check=False)


def test_after_a_power_loss_the_standby_takes_over_and_the_old_primary_comes_back(run: TestRun) -> None:
    victim = run.cluster.primary()

    with a_client_without_timeouts(run.cluster) as has_given_up:
        run.cluster.as_superuser(victim, "sh", "-ec", DIVERGE)
        step = power_loss(run)

        assert has_given_up(), "R2: else it waits for hours"
    assert_safe(step)
    assert_in_order(step, "detected", "claimed", "promoted", "opened", "first_write")
    status = run.cluster.wait_until_healthy(SPEC.nodes)
    assert status["holder"] != victim
    led = [e["target"] for e in status["endpoints"] if e["leads_to"] == "primary"]
    assert led == [status["holder"]]
    journal = run.cluster.journal(victim, step.began_at)
    assert "name=rewind step=done" in journal
    assert "name=clone" not in journal
    assert run.cluster.query(victim, "select to_regclass('diverged') is null") == "t"


def test_a_switchover_loses_nothing_and_needs_no_rewind(run: TestRun) -> None:
    old, target = run.cluster.primary(), run.cluster.successor()

    step = switchover(run, to=target)

    assert_safe(step)
    assert step.lost == 0
    assert run.cluster.primary() == target
    assert "name=rewind" not in run.cluster.journal(old, step.began_at)


def test_a_killed_postmaster_costs_no_acknowledged_write(run: TestRun) -> None:
    """N3: what is left of it is killed, and only who holds the end of its WAL goes on."""
    step = postmaster_killed(run)

    assert_safe(step)
    assert step.lost == 0
    assert_in_order(step, "detected", "opened", "first_write")
