"""A primary leaves a degraded volume, but not a saturated one, nor for another slow one (N11).

The switchover comes last, because its cooldown would keep the primary in the other tests too.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from statistics import mean
from typing import Any

import pytest

from ec2_lab.hosts.disk_limits import BLKIO
from failover_agent.core.failover.degraded_volume import DEGRADED_S
from rehearsal.cluster import Cluster
from rehearsal.scenarios.slow_volume import stalling
from rehearsal.scenarios.steps import TestRun, wait_for_another
from rehearsal.waiting import wait_for, wait_until
from tests.lab.conftest import SPEC
from tests.lab.judgement import assert_all_there, assert_one_writer
from tests.lab.monitor.troubles import ask

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

ALARM = "volume-degraded"
PATIENCE_S = 120.0
WATCH_S = DEGRADED_S + 15
LOAD = "/srv/postgresql/load"
# Six writers keep 48 MiB queued, which takes 0.4 s at the limit.
WRITERS = (
    f"for _ in 1 2 3 4 5 6; do while dd if=/dev/zero of={LOAD} bs=8M count=1 oflag=direct conv=notrunc"
    " status=none; do :; done & done; wait"
)


@contextmanager
def saturated(cluster: Cluster, node: str) -> Iterator[None]:
    lab = cluster.lab
    lab.fault("disk-limit", node)
    lab.execute(node, "systemd-run", "--collect", "--unit=load", "sh", "-c", WRITERS)
    try:
        yield
    finally:
        lab.fault("disk-free", node)
        lab.execute(node, "systemctl", "stop", "load")
        lab.execute(node, "rm", LOAD)


def speed(cluster: Cluster, node: str) -> dict[str, Any]:
    status = wait_for(f"the status of {node}", lambda: cluster.status_of(node), PATIENCE_S)
    found: dict[str, Any] = next(m["health"]["speed"] for m in status["members"] if m["name"] == node)
    return found


def commit_s(run: TestRun, since: float) -> float:
    """Return the mean time of the next commits. Several can pass between two stalls."""
    wait_for("30 commits", lambda: len(run.recorder.sent_since(since)) >= 30, PATIENCE_S)
    return mean(ack.received - ack.sent for ack in run.recorder.sent_since(since))


def wait_until_quick(cluster: Cluster) -> None:
    def all_are_quick() -> bool:
        speeds = [speed(cluster, node) for node in cluster.nodes()]
        return all(
            one["write_s"] is not None and not one["slow"] and not one["probation_s"] for one in speeds
        )

    wait_for("quick volumes", all_are_quick, PATIENCE_S, every_s=2)


@pytest.mark.skipif(not BLKIO.exists(), reason="disk-limit needs cgroup v1")
def test_a_saturated_volume_causes_no_switchover(run: TestRun) -> None:
    cluster = run.cluster
    before = cluster.wait_until_healthy(SPEC.nodes)
    primary = str(before["holder"])

    with saturated(cluster, primary):
        wait_for("slow writes", lambda: speed(cluster, primary)["slow"], PATIENCE_S, every_s=2)
        wait_until(time.time() + WATCH_S)
        seen = speed(cluster, primary)

    print(seen)
    assert (seen["slow"], seen["degraded"]) == (True, False)
    assert cluster.wait_until_healthy(SPEC.nodes)["epoch"] == before["epoch"]


def test_three_slow_volumes_cause_no_switchover(run: TestRun) -> None:
    cluster = run.cluster
    before = cluster.wait_until_healthy(SPEC.nodes)
    primary = str(before["holder"])

    with ExitStack() as stack:
        for node in cluster.nodes():
            stack.enter_context(stalling(cluster.lab, node))
        wait_for(
            "a long alarm", lambda: speed(cluster, primary)["degraded_s"] > WATCH_S, PATIENCE_S, every_s=2
        )

    assert cluster.wait_until_healthy(SPEC.nodes)["epoch"] == before["epoch"]


def test_a_primary_alerts_and_leaves_its_degraded_volume_and_commits_are_quick_again(run: TestRun) -> None:
    cluster = run.cluster
    victim = cluster.primary()
    wait_until_quick(cluster)

    def is_alerted() -> bool:
        return (ALARM, victim) in {
            (one["name"], one["node"]) for one in ask(cluster, victim, "/alerts")["alerts"]
        }

    wait_for("earlier alerts to clear", lambda: not is_alerted(), PATIENCE_S, every_s=2)
    began = time.time()
    with stalling(cluster.lab, victim):
        slow_s = commit_s(run, time.time())
        wait_for("the alert", is_alerted, PATIENCE_S, every_s=1)
        alerted_at = time.time()
        moved_at = wait_for_another(run, victim, began)

        cluster.wait_until_streaming(victim, moved_at)
        quick_s = commit_s(run, time.time())

    print(f"alert after {alerted_at - began:.0f} s, moved after {moved_at - began:.0f} s")
    print(f"commits took {slow_s:.3f} s, then {quick_s:.3f} s")
    assert alerted_at < moved_at
    assert quick_s < slow_s / 2
    assert_one_writer(run.recorder)
    assert_all_there(run.recorder)

    def cause() -> str:
        history = cluster.lab.execute(cluster.primary(), "failoverctl", "history", "--limit", "1", "--json")
        return json.dumps(json.loads(history)["changes"][0])

    wait_for("the cause in the history", lambda: f"a volume of {victim} was degraded" in cause(), PATIENCE_S)
