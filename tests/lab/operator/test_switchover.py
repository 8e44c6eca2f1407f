"""Dry runs, scheduled switchovers and `status` on real hosts."""

from __future__ import annotations

import json
import time
from typing import Any

import pytest

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for

pytestmark = pytest.mark.lab


def ctl(cluster: Cluster, node: str, *words: str) -> Any:
    argv = ("env", "PRIMACY_OPERATOR=alice", "failoverctl", *words, "--json")
    return json.loads(cluster.lab.execute(node, *argv, timeout_s=120, check=False))


def standbys(cluster: Cluster) -> list[str]:
    return sorted(set(cluster.nodes()) - {cluster.primary()})


def test_a_dry_run_names_the_standby_that_cannot_take_over(cluster: Cluster) -> None:
    epoch = cluster.wait_until_healthy(3)["epoch"]
    good, bad = standbys(cluster)
    cluster.lab.execute(bad, "systemctl", "stop", "failover-agent")
    try:
        best, named = (ctl(cluster, good, "switchover", "--dry-run", *to) for to in ((), ("--to", bad)))
    finally:
        cluster.lab.execute(bad, "systemctl", "start", "failover-agent")

    assert (best["target"], named["possible"]) == (good, False)
    assert {s["name"]: s["can_take_over"] for s in best["standbys"]} == {good: True, bad: False}
    assert cluster.wait_until_healthy(3)["epoch"] == epoch


def test_a_cancelled_switchover_leaves_the_status_of_every_node(cluster: Cluster) -> None:
    one, other = standbys(cluster)

    scheduled = ctl(cluster, one, "switchover", "--at", "tomorrow 3am", "--yes")["switchover"]
    wait_for("it is shown", lambda: ctl(cluster, other, "status")["scheduled_switchover"] == scheduled, 30)

    assert ctl(cluster, other, "switchover", "--cancel")["changed"]
    assert ctl(cluster, one, "status")["scheduled_switchover"] is None


def test_a_scheduled_switchover_runs_once_although_the_primary_has_changed(cluster: Cluster) -> None:
    cluster.wait_until_healthy(3)
    since, first, (second, _) = time.time(), cluster.primary(), standbys(cluster)
    ctl(cluster, first, "pause")  # so that it waits for the other switchover, however slow that is
    try:
        ctl(cluster, first, "switchover", "--to", first, "--at", "in 20 s", "--reason", "go back", "--yes")
        assert ctl(cluster, first, "switchover", "--to", second, "--yes")["target"] == second
        epoch = cluster.wait_until_healthy(3)["epoch"]
    finally:
        ctl(cluster, first, "resume")

    wait_for("it is done", lambda: "state=done" in cluster.journal(second, since, "failover-schedule"), 240)
    for node in cluster.nodes():
        cluster.lab.execute(node, "systemctl", "start", "failover-schedule.service")

    status = cluster.wait_until_healthy(3)
    assert (status["holder"], status["epoch"]) == (first, epoch + 1)
    order = f'event=order kind=switchover by=alice reason="go back" to={first} epoch={epoch} '
    assert cluster.journal(second, since).count(order) == 1


def test_the_service_does_not_start_while_nothing_is_due(cluster: Cluster) -> None:
    def is_skipped() -> bool:
        cluster.lab.execute("db1", "systemctl", "start", "failover-schedule.service")
        shown = cluster.lab.execute("db1", "systemctl", "show", "-P", "ConditionResult", "failover-schedule")
        return shown.strip() == "no"

    wait_for("its condition fails", is_skipped, 90, every_s=3)  # systemd allows five starts in 10 s


def test_a_new_primary_analyzes_its_tables_once(cluster: Cluster) -> None:
    cluster.wait_until_healthy(3)
    old = cluster.primary()
    cluster.query(old, "CREATE TABLE public.housekept AS SELECT 1 AS n")
    since = time.time()
    new = ctl(cluster, old, "switchover", "--yes")["target"]
    cluster.wait_until_healthy(3)

    wait_for(
        "it is done", lambda: "housekeeping-done" in cluster.journal(new, since, "failover-housekeeping"), 300
    )

    assert cluster.query(new, "SELECT pg_stat_get_analyze_count('public.housekept'::regclass)") == "1"
    cluster.query(new, "DROP TABLE public.housekept")
    for node in (old, new):
        cluster.lab.execute(node, "systemctl", "start", "failover-housekeeping.service")
    assert cluster.journal(new, since, "failover-housekeeping").count("housekeeping-done") == 1
