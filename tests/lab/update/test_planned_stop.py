"""A planned stop of a standby: it leaves the sync set and loses its readers while PostgreSQL still runs."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

import pytest

from rehearsal.cluster import Cluster
from rehearsal.scenarios.steps import TestRun
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.failover.test_surroundings import BOOT_S, client, reboot
from tests.lab.judgement import assert_all_there, own_standby, reads_from
from tests.lab.sessions import restart_agent

pytestmark = pytest.mark.lab

SOON_S = 90.0


def test_drain_returns_when_nothing_relies_on_the_standby_and_undrain_brings_it_back(run: TestRun) -> None:
    cluster, node = run.cluster, own_standby(run.cluster)
    wait_for(f"{node} in use", lambda: reads_from(cluster) == node and node in members(cluster), SOON_S)

    with no_failed_commit(run):
        assert ctl(cluster, node, "drain")["left_sync_set"] is True

        assert node not in cluster.query(cluster.primary(), "show synchronous_standby_names")
        assert reads_from(cluster) not in ("", node)
        assert [m["name"] for m in ctl(cluster, node, "status")["members"] if m["drained"]] == [node]

        assert ctl(cluster, node, "undrain")["changed"] is True
        wait_for(f"{node} in the sync set", lambda: node in members(cluster), SOON_S)


def test_the_only_standby_leaves_before_its_postgresql_stops_at_an_ec2_stop_and_at_a_reboot(
    run: TestRun,
) -> None:
    """With the third node stopped, every commit waits for one standby, as in a cluster of two."""
    cluster, node = run.cluster, own_standby(run.cluster)
    primary = cluster.primary()
    (third,) = cluster.nodes().keys() - {node, primary}
    began = time.time()

    with no_failed_commit(run), stopped(cluster, third):
        wait_for(f"{node} alone", lambda: (members(cluster), reads_from(cluster)) == ([node], node), SOON_S)
        rebooted = time.time()
        reboot(cluster.lab, [node])
        wait_for(f"{node} in the sync set again", lambda: members(cluster) == [node], BOOT_S)

    assert cluster.primary() == primary
    for name, since, left in ((third, began, f"members={node}"), (node, rebooted, "k=0")):
        stop = min(moments(cluster, name, since, "primacy-postgresql", "Stopping"))
        assert min(moments(cluster, primary, since, "failover-agent", "event=waits-for", left)) < stop
    assert min(moments(cluster, primary, rebooted, "failover-agent", "event=endpoint-led")) < stop


def test_strict_mode_refuses_to_drain_its_last_standby_and_a_reboot_still_ends(run: TestRun) -> None:
    cluster, mode = run.cluster, run.mode
    first, last = sorted(cluster.nodes().keys() - {cluster.primary()})
    cluster.switch_mode("strict")
    try:
        with stopped(cluster, first):
            assert ctl(cluster, last, "drain")["error"] == "DrainRefused"

            reboot(cluster.lab, [last])
            assert members(cluster) == [last]
    finally:
        cluster.switch_mode(mode)
    assert_all_there(run.recorder)


def test_restarts_of_the_agent_and_of_the_drain_unit_neither_begin_nor_end_a_drain(cluster: Cluster) -> None:
    cluster.wait_until_healthy(SPEC.nodes)
    node, began = cluster.successor(), time.time()

    restart_agent(cluster, node)
    cluster.lab.execute(node, "systemctl", "restart", "failover-drain")
    assert moments(cluster, node, began, "failover-agent", "event=draining") == []

    assert ctl(cluster, node, "drain")["changed"] is True
    restart_agent(cluster, node)
    assert ctl(cluster, node, "undrain")["changed"] is True


def test_a_standby_reboots_although_its_primary_does_not_answer(cluster: Cluster) -> None:
    cluster.wait_until_healthy(SPEC.nodes)
    primary, node, began = cluster.primary(), cluster.successor(), time.time()
    cluster.order(primary, "pause")
    cluster.lab.execute(primary, "systemctl", "stop", "failover-agent")
    try:
        reboot(cluster.lab, [node])
    finally:
        cluster.lab.execute(primary, "systemctl", "start", "failover-agent")
        cluster.order(primary, "resume")

    assert moments(cluster, node, began, "failover-agent", "event=draining")
    assert moments(cluster, node, began, "failover-agent", "event=drained ") == []
    cluster.wait_until_healthy(SPEC.nodes)


def ctl(cluster: Cluster, node: str, *words: str) -> dict[str, Any]:
    return dict(
        json.loads(cluster.lab.execute(node, "failoverctl", *words, "--json", check=False, timeout_s=60))
    )


def members(cluster: Cluster) -> list[str]:
    """The sync set, as the primary has written it to the lease."""
    status = cluster.status_of(cluster.primary())
    return list(status["sync"]["members"]) if status else []


def moments(cluster: Cluster, node: str, since: float, unit: str, *words: str) -> list[float]:
    """When the unit logged a line with all of `words`. The lab's hosts share one clock."""
    text = cluster.lab.execute(node, "journalctl", "-u", unit, "-o", "short-unix", f"--since=@{since:.3f}")
    return [float(line.split()[0]) for line in text.splitlines() if all(word in line for word in words)]


@contextmanager
def no_failed_commit(run: TestRun) -> Iterator[None]:
    """The writer numbers its attempts, so a failed one leaves a hole."""
    began = time.time()
    yield
    wait_for("a write", partial(run.recorder.acked_since, time.time()), SOON_S)
    ids = [ack.id for ack in run.recorder.sent_since(began)]
    assert ids == list(range(ids[0], ids[-1] + 1))
    assert_all_there(run.recorder)


@contextmanager
def stopped(cluster: Cluster, node: str) -> Iterator[None]:
    ec2, ids = client(cluster.lab), [cluster.lab.instance_id(node)]
    ec2.stop_instances(InstanceIds=ids)
    ec2.get_waiter("instance_stopped").wait(InstanceIds=ids, WaiterConfig={"Delay": 1, "MaxAttempts": 120})
    try:
        yield
    finally:
        ec2.start_instances(InstanceIds=ids)
        cluster.wait_until_healthy(SPEC.nodes)
