"""Every PostgreSQL version that Primacy promises, once through what a cluster's life brings."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.scenarios.faults import cut_off
from rehearsal.scenarios.steps import TestRun, power_loss, switchover
from tests.lab.judgement import assert_all_there, assert_one_writer, assert_safe
from tests.support.copying import lose_data
from tests.support.releases import CHANGED_VERSION, another_release

pytestmark = pytest.mark.long


def test_the_server_runs_the_requested_version(run: TestRun, spec: ClusterSpec) -> None:
    number = run.cluster.query(run.cluster.primary(), "SHOW server_version_num")

    assert int(number) // 10000 == spec.postgres


def test_a_standby_takes_over_after_a_power_loss(run: TestRun) -> None:
    victim = run.cluster.primary()

    assert_safe(power_loss(run))

    assert run.cluster.primary() != victim


def test_a_switchover_loses_nothing(run: TestRun) -> None:
    step = switchover(run, to=run.cluster.successor())

    assert_safe(step)
    assert step.lost == 0


def test_a_primary_that_wrote_on_alone_is_rewound(run: TestRun) -> None:
    """Cut off, it takes writes until its lease ends: they are in nobody else's WAL."""
    began, victim = time.time(), run.cluster.primary()

    assert_safe(cut_off(run))

    assert "rewind" in rules(run.cluster, victim, began)


def test_a_standby_without_its_data_copies_the_primary(run: TestRun, spec: ClusterSpec) -> None:
    cluster, began = run.cluster, time.time()
    standby = cluster.successor()

    lose_data(cluster, standby)

    cluster.wait_until_healthy(spec.nodes)
    assert "clone" in rules(cluster, standby, began)


def test_the_agents_are_upgraded_without_a_failover(
    run: TestRun, spec: ClusterSpec, tmp_path: Path, log: Path
) -> None:
    cluster, before = run.cluster, run.cluster.wait_until_healthy(spec.nodes)
    source = another_release(tmp_path / "source")

    cluster.play("upgrade_agent.yml", spec, print, log, "-e", f"failover_agent_source={source}")

    after = cluster.wait_until_healthy(spec.nodes)
    assert (after["holder"], after["epoch"]) == (before["holder"], before["epoch"])
    assert all(member["version"].startswith(CHANGED_VERSION) for member in after["members"]), after
    assert_one_writer(run.recorder)
    assert_all_there(run.recorder)


def rules(cluster: Cluster, node: str, since: float) -> set[str]:
    """The rules that the node's agent followed since then, by its journal."""
    words = ("journalctl", "-u", "failover-agent", "-o", "cat", "--no-pager", f"--since=@{int(since)}")
    journal = cluster.lab.execute(node, *words)
    return {word.removeprefix("rule=") for word in journal.split() if word.startswith("rule=")}
