"""The history on real hosts: a switchover, a power loss, an async loss, and their snapshots."""

from __future__ import annotations

import json
from typing import Any

import pytest

from ec2_lab.daemon import Endpoint
from ec2_lab.model import LabPaths
from rehearsal.cluster import Cluster
from rehearsal.scenarios.steps import give_power_back
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.operator.command import primacy

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

PATIENCE_S = 90.0
MONITOR = "/run/failover-monitor/monitor.sock"
NO_REPLICATION = (
    "add table inet history_test; add chain inet history_test out { type filter hook output priority 0; };"
    " add rule inet history_test out tcp sport { 5432, 5433 } drop"
)


def ctl(cluster: Cluster, node: str, *words: str) -> Any:
    return json.loads(cluster.lab.execute(node, "failoverctl", *words, "--json", timeout_s=120))


def newest_change(cluster: Cluster, node: str, old: str, rules: set[str]) -> dict[str, Any]:
    """Wait until the change away from `old` has its duration, its routes and the snapshots of `rules`."""

    def complete() -> dict[str, Any] | None:
        change: dict[str, Any] = ctl(cluster, node, "history", "--limit", "1")["changes"][0]
        saved = {snapshot["rule"] for snapshot in change["snapshots"]}
        routed = any(phase["name"] == "routed" for phase in change["phases"])
        done = change["old"] == old and change["without_primary_s"] and routed and saved >= rules
        return change if done else None

    try:
        return wait_for(f"the change from {old} in the history", complete, PATIENCE_S)
    finally:
        print(cluster.lab.execute(node, "failoverctl", "history", "--limit", "1"))


def successor_of(cluster: Cluster, old: str) -> str | None:
    holder = (cluster.status() or {}).get("holder")
    return str(holder) if holder and holder != old else None


def phases(change: dict[str, Any], node: str) -> set[str]:
    return {phase["name"] for phase in change["phases"] if phase["node"] == node}


def test_a_switchover_is_recorded_with_its_reason_although_the_monitor_was_stopped(cluster: Cluster) -> None:
    cluster.wait_until_healthy(SPEC.nodes)
    old, reason = cluster.primary(), 'kernel update, "ticket" 7'
    cluster.lab.execute(old, "systemctl", "stop", "failover-monitor")
    try:
        new = ctl(cluster, old, "switchover", "--yes", "--reason", reason)["target"]
    finally:
        cluster.lab.execute(old, "systemctl", "start", "failover-monitor")

    change = newest_change(cluster, new, old, {"switchover", "claim"})

    assert (change["kind"], change["new"], change["reason"]) == ("switchover", new, reason)
    assert change["by"]
    assert (change["measured_on"], change["lost"]["state"]) == (old, "nothing")
    assert phases(change, old) == {"closed", "released", "successor-seen"}
    for snapshot in change["snapshots"]:
        again = ctl(cluster, snapshot["node"], "explain", "--snapshot", snapshot["file"])
        assert (again["rule"], again["same"]) == (snapshot["rule"], True)


def test_a_power_loss_is_recorded_and_can_be_read_without_agent_or_monitor(cluster: Cluster) -> None:
    cluster.wait_until_healthy(SPEC.nodes)
    old = cluster.primary()
    cluster.lab.fault("crash", old)
    try:
        new = wait_for("another primary", lambda: successor_of(cluster, old), PATIENCE_S)
        change = newest_change(cluster, new, old, {"claim"})
    finally:
        give_power_back(cluster.lab, old)

    assert (change["kind"], change["new"], change["by"]) == ("failover", new, None)
    assert phases(change, new) >= {"last-seen", "suspected", "claimed", "promoted", "opened"}
    assert (change["measured_on"], change["measured_between"][0]) == (new, "last-seen")
    assert change["lost"]["state"] == "nothing"

    cluster.wait_until_healthy(SPEC.nodes)
    other = next(node for node in cluster.nodes() if node not in (old, new))
    served = cluster.lab.get(other, MONITOR, "/history?limit=1")
    assert served is not None
    assert served["changes"][0]["phases"] == change["phases"]
    cluster.lab.execute(other, "systemctl", "stop", "failover-monitor", "failover-agent")
    try:
        assert ctl(cluster, other, "history")["changes"][0]["phases"] == change["phases"]
    finally:
        cluster.lab.execute(other, "systemctl", "start", "failover-monitor", "failover-agent", timeout_s=120)
    cluster.wait_until_healthy(SPEC.nodes)


def test_the_controller_reads_the_same_history_with_and_without_the_inventory(cluster: Cluster) -> None:
    node = cluster.primary()
    name = ctl(cluster, node, "status")["cluster"]
    named = ("--cluster", name, "--region", Endpoint.read(LabPaths(cluster.lab.name)).region)
    on_the_node = [(change["epoch"], change["cause"]) for change in ctl(cluster, node, "history")["changes"]]

    for words in ((), named):
        changes = json.loads(primacy(cluster, "history", "--json", *words).stdout)["changes"]
        assert [(change["epoch"], change["cause"]) for change in changes] == on_the_node
    refused = primacy(cluster, "history", *named, "--table", "missing", check=False)
    assert (refused.returncode, "HINT" in refused.stderr) == (1, True)


def test_the_loss_of_an_async_failover_is_unknown_until_the_old_primary_is_rewound(cluster: Cluster) -> None:
    cluster.wait_until_healthy(SPEC.nodes)
    cluster.switch_mode("async")
    old = cluster.primary()
    cluster.change("CREATE TABLE IF NOT EXISTS lost_in_history (n int)")
    cluster.wait_for_replay()
    cluster.lab.execute(old, "nft", NO_REPLICATION)  # until the power is cut
    cluster.as_superuser(
        old, "psql", "-h", "/run/postgresql", "-Xqc", "INSERT INTO lost_in_history VALUES (2)"
    )
    cluster.lab.fault("crash", old)
    try:
        new = wait_for("another primary", lambda: successor_of(cluster, old), PATIENCE_S)
        assert newest_change(cluster, new, old, {"claim"})["lost"]["state"] == "unknown"
        assert cluster.query(new, "SELECT n FROM lost_in_history WHERE n = 2") == ""
    finally:
        give_power_back(cluster.lab, old)

    def lost_bytes() -> int | None:
        size: int | None = ctl(cluster, new, "history")["changes"][0]["lost"]["bytes"]
        return size

    assert wait_for("the bytes that the rewind counted", lost_bytes, PATIENCE_S) > 0
    print(cluster.lab.execute(new, "failoverctl", "history", "--limit", "1"))
