"""Two nodes lose either one, with a client that has no keepalives."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

import pytest

from rehearsal.clients.recorder import DEFAULT_SETTINGS, Recorder
from rehearsal.scenarios import faults
from rehearsal.scenarios.leases import last_write
from rehearsal.scenarios.steps import TestRun
from rehearsal.waiting import wait_until
from tests.lab.clusters import TWO_NODES
from tests.lab.labs import CONNECT_S, copy_of

pytestmark = pytest.mark.lab


@pytest.fixture(scope="module")
def run() -> Iterator[TestRun]:
    with copy_of(TWO_NODES) as cluster:
        given = {"connect_s": CONNECT_S, "conninfo": f"service=writer {DEFAULT_SETTINGS}"}
        with Recorder(cluster.lab, cluster.app, cluster.nodes(), **given) as recorder:
            yield TestRun(cluster, recorder, 2, print, mode="quorum", still_s=0)


def test_commits_go_on_without_the_standby_before_its_walsender_times_out(run: TestRun) -> None:
    """S6."""
    primary = run.cluster.wait_until_healthy(2)["holder"]

    step = faults.standby_lost(run)

    print(step)
    assert step.good
    assert run.cluster.wait_until_healthy(2)["holder"] == primary
    assert "replication timeout" not in run.cluster.journal(primary, step.began_at, "primacy-postgresql")


@pytest.mark.parametrize("fault", [faults.cut_off, faults.agent_stopped])
def test_in_async_mode_the_standby_claims_before_the_lease_expires_and_only_one_node_writes(
    run, fault
) -> None:
    """F7."""
    cluster = run.cluster
    cluster.switch_mode("async")
    address = cluster.nodes()[cluster.wait_until_healthy(2)["holder"]]
    wait_until(run.recorder.acks()[-1].received + run.ttl_s)  # P1: a standby that has just started waits

    step = fault(replace(run, mode="async"))

    print(step)
    assert step.good
    renewed_at = last_write(cluster.lab, address, step.began_at - run.ttl_s, step.healed_at)
    assert step.began_at + step.phases["claimed"] < renewed_at + run.ttl_s
