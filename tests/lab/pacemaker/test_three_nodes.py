"""Faults, and an operator who knows only Pacemaker, on three nodes under it."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator

import pytest

from rehearsal.cluster import Cluster
from rehearsal.scenarios.faults import cut_off, disk_full, frozen_agent, postmaster_killed, storage_hung
from rehearsal.scenarios.steps import StepResult, TestRun, give_power_back, power_loss, wait_for_another
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.lab.judgement import assert_all_there, assert_one_writer, assert_safe
from tests.lab.labs import copy_of, written_to
from tests.lab.logs import unbounded_logs

from .looks import SOON_S, promotions, runs_postgresql, serving, shown, wait_until_agreed, why_no_primary

pytestmark = pytest.mark.lab

SPEC = clusters.PACEMAKER
WORDS = {"ours": ("failoverctl", "confirm-fenced", "--yes"), "its own": ("stonith_admin", "--confirm")}


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with copy_of(SPEC) as made:
        yield made


@pytest.fixture
def run(cluster: Cluster) -> Iterator[TestRun]:
    """Whatever a test does, nothing is lost, there is one writer, and the cluster becomes whole by itself."""
    wait_until_agreed(cluster)
    with written_to(cluster, SPEC) as run:
        yield run
        wait_until_agreed(cluster)
        assert_one_writer(run.recorder)
        assert_all_there(run.recorder)


@pytest.mark.parametrize("fault", [power_loss, cut_off, postmaster_killed, storage_hung, disk_full])
def test_another_node_takes_over(run: TestRun, fault: Callable[[TestRun], StepResult]) -> None:
    old = run.cluster.primary()

    assert_safe(fault(run))

    assert wait_until_agreed(run.cluster) != old


@pytest.mark.parametrize("word", WORDS)
def test_while_ec2_is_unavailable_no_node_is_promoted_until_an_operator_confirms_the_fence(
    run: TestRun, word: str
) -> None:
    cluster, lab = run.cluster, run.cluster.lab
    old, other, nats = cluster.primary(), cluster.successor(), lab.running("nat")
    try:
        for host in (*nats, old):
            lab.fault("crash", host)
        why_no_primary(cluster, other)
        assert serving(cluster) == []

        lab.execute(other, *WORDS[word], old)

        assert cluster.primary() != old
    finally:
        for host in (*nats, old):
            give_power_back(lab, host)


def test_a_move_moves_the_primary_and_the_doctor_names_what_it_leaves(run: TestRun) -> None:
    cluster, lab = run.cluster, run.cluster.lab
    old, new, began = cluster.primary(), cluster.successor(), time.time()

    lab.execute(old, "crm_resource", "--move", "--resource", "postgresql-clone", "--promoted", "--node", new)

    try:
        wait_for_another(run, old, began)
        assert wait_until_agreed(cluster) == new
        found = lab.execute(new, "failoverctl", "doctor", "--json", check=False, timeout_s=SOON_S)
        assert "cli-prefer-postgresql-clone" in found
    finally:
        lab.execute(new, "crm_resource", "--clear", "--resource", "postgresql-clone")


def test_a_node_in_standby_hands_over_and_runs_no_postgresql(run: TestRun) -> None:
    cluster, lab = run.cluster, run.cluster.lab
    old, began = cluster.primary(), time.time()

    lab.execute(old, "crm_standby", "--node", old, "--update", "on")

    try:
        wait_for_another(run, old, began)
        wait_for("PostgreSQL's end", lambda: not runs_postgresql(cluster, old), SOON_S)
    finally:
        lab.execute(old, "crm_standby", "--node", old, "--update", "off")


def test_in_maintenance_mode_a_lost_primary_is_not_replaced(run: TestRun) -> None:
    cluster, lab = run.cluster, run.cluster.lab
    old, other = cluster.primary(), cluster.successor()
    lab.execute(other, "crm_attribute", "--name", "maintenance-mode", "--update", "true")
    try:
        lab.fault("crash", old)
        why_no_primary(cluster, other)
        assert serving(cluster) == []
    finally:
        lab.execute(other, "crm_attribute", "--name", "maintenance-mode", "--delete")

    assert cluster.primary() != old


def test_postgresql_is_stopped_without_its_agent_and_no_node_is_fenced_for_it(run: TestRun) -> None:
    """D7."""
    cluster = run.cluster
    node = cluster.successor()

    with frozen_agent(cluster, node):
        wait_for("PostgreSQL's end", lambda: not runs_postgresql(cluster, node), SOON_S, every_s=1)
        assert "Online: [ db1 db2 db3 ]" in shown(cluster, node)


def test_a_primary_whose_agent_is_stopped_is_replaced_and_not_promoted_again(run: TestRun) -> None:
    cluster, lab = run.cluster, run.cluster.lab
    old, began = cluster.primary(), time.time()

    lab.execute(old, "systemctl", "stop", "failover-agent", timeout_s=SOON_S)

    (new,) = wait_for("another primary", lambda: set(serving(cluster)) - {old}, SOON_S, every_s=1)
    wait_until_agreed(cluster)  # the new primary has fenced the old one, whose agent starts at boot
    assert promotions(cluster, new, began) != []
    assert promotions(cluster, old, began) == []


def test_after_all_that_no_log_and_no_series_of_scheduler_inputs_is_without_a_limit(cluster: Cluster) -> None:
    assert unbounded_logs(cluster.lab) == set()
    assert int(cluster.lab.execute("db1", "crm_attribute", "--name=pe-error-series-max", "--query", "-q")) > 0
