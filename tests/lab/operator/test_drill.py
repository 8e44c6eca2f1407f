"""Drills on a live cluster: each passes, and ends in a healthy cluster even if the controller is killed."""

from __future__ import annotations

import json
import time
from pathlib import Path
from typing import Any

import pytest

from primacy.cli.commands.drill.remote import PROGRAM
from rehearsal import dead_ends
from rehearsal.aws import nat_of
from rehearsal.cluster import Cluster, is_healthy
from rehearsal.waiting import wait_for
from tests.lab.operator.command import primacy, start

pytestmark = pytest.mark.lab

DRILL_S = 900.0
LEFT = "select rolname from pg_roles where rolname = 'primacy_drill' union select 'none' order by 1"
Json = dict[str, Any]


@pytest.fixture
def primary(cluster: Cluster) -> str:
    """Wait until every node would accept a drill: an earlier test's primary may be in cooldown."""

    def accepted() -> bool:
        return all("notices" in on_node(cluster, node, "check", "nat") for node in cluster.nodes())

    wait_for("a cluster that would survive a drill", accepted, DRILL_S)
    return cluster.primary()


def on_node(cluster: Cluster, node: str, *words: str) -> Json:
    return dict(json.loads(cluster.lab.execute(node, *PROGRAM, *words, check=False, timeout_s=150) or "{}"))


def report_of(cluster: Cluster, node: str, drill_id: str) -> Json:
    return dict(
        wait_for(
            "a report", lambda: on_node(cluster, node, "follow", drill_id, "--seen=99").get("report"), DRILL_S
        )
    )


def a_standby(cluster: Cluster, primary: str) -> str:
    return min(cluster.nodes().keys() - {primary})


def started_at(cluster: Cluster, node: str) -> str:
    """Return when the node's init started. Lab hosts share the kernel's boot time."""
    return cluster.lab.execute(node, "systemctl", "show", "-P", "UserspaceTimestampMonotonic")


def assert_passed(cluster: Cluster, report: Json, primary: str) -> None:
    print(json.dumps(report))
    assert (report["result"], report["reasons"], report["lost_rows"]) == ("passed", [], 0)
    assert report["acknowledged_rows"] > 0
    assert report["outage_s"] > 0
    assert (report["old_primary"], report["new_primary"]) == (primary, cluster.primary())
    assert (report["new_primary"] == primary) == (report["kind"] == "nat")
    assert is_healthy(cluster.status() or {}, 3)
    assert cluster.query(cluster.primary(), LEFT) == "none"


@pytest.mark.parametrize("kind", ["switchover", "power-loss", "cut-off", "agent", "nat"])
def test_a_drill_ends_and_passes_though_the_controller_is_killed_during_the_fault(
    cluster: Cluster, primary: str, kind: str
) -> None:
    booted, nat, standby = (
        started_at(cluster, primary),
        nat_of(cluster.lab, primary),
        a_standby(cluster, primary),
    )
    with start(cluster, "drill", kind, "--yes") as process:
        assert process.stderr is not None
        said = []
        for line in process.stderr:
            said.append(line)
            if "is writing" in line:
                break
        assert "is writing" in said[-1], said
        if kind == "nat":  # only this fault needs the controller to begin
            wait_for("another NAT instance", lambda: nat_of(cluster.lab, primary) != nat, DRILL_S)
        process.kill()
    drill_id = next(line.split()[1] for line in said if "has begun" in line)

    if kind != "switchover":  # which may be over already
        assert on_node(cluster, standby, "check", "switchover")["value"].startswith(f"drill {drill_id}")
    assert_passed(cluster, report_of(cluster, standby, drill_id), primary)
    assert (started_at(cluster, primary) != booted) == (kind == "power-loss")
    assert nat_of(cluster.lab, primary) == nat


def test_a_drill_prints_saves_and_lists_its_report(cluster: Cluster, primary: str, tmp_path: Path) -> None:
    saved = tmp_path / "report.txt"

    done = primacy(
        cluster, "drill", "switchover", "--yes", "--json", "--report", str(saved), timeout_s=DRILL_S
    )

    report = json.loads(done.stdout)
    assert_passed(cluster, report, primary)
    assert saved.read_text() == primacy(cluster, "drill", "--show", "last").stdout
    assert primacy(cluster, "drill", "--list").stdout.splitlines()[1].split()[:2] == [report["id"], "passed"]


def test_nothing_changes_without_a_yes_or_while_failover_is_paused(cluster: Cluster, primary: str) -> None:
    before = on_node(cluster, primary, "list")

    unasked = primacy(cluster, "drill", "power-loss", check=False)
    cluster.order(primary, "pause")
    try:
        wait_for("the pause", lambda: (cluster.status_of("db1") or {}).get("paused"), DRILL_S)
        paused = primacy(cluster, "drill", "power-loss", "--yes", check=False)
    finally:
        cluster.order(primary, "resume")

    assert (unasked.returncode, paused.returncode) == (1, 1)
    assert "--yes" in unasked.stderr
    assert " resume`" in paused.stderr
    assert (on_node(cluster, primary, "list"), cluster.primary()) == (before, primary)


@pytest.mark.parametrize("kind", ["cut-off", "agent"])
def test_a_fault_expires_though_the_victims_part_is_killed(cluster: Cluster, primary: str, kind: str) -> None:
    with start(cluster, "drill", kind, "--yes", "--json") as process:
        standby = a_standby(cluster, primary)
        wait_for(
            "a failover",
            lambda: (cluster.status_of(standby) or {}).get("holder") not in (None, "", primary),
            DRILL_S,
            check=dead_ends.failure_of(process),
        )
        drill_id = on_node(cluster, standby, "list")["running"]
        cluster.lab.execute(primary, "systemctl", "kill", "--signal=KILL", f"failover-drill-{drill_id}")
        output, _ = process.communicate(timeout=DRILL_S)

    assert_passed(cluster, json.loads(output), primary)


def test_a_window_has_one_drill_however_often_the_nodes_look(cluster: Cluster, primary: str) -> None:
    opens, closes = time.gmtime(time.time() - 60), time.gmtime(time.time() + 3600)
    window = f"{time.strftime('%a %H:%M', opens)}-{time.strftime('%H:%M', closes)}"
    earlier = on_node(cluster, primary, "list")["reports"]

    def look() -> Json:
        for node in cluster.nodes():
            cluster.lab.execute(node, PROGRAM[0], "drill-timer", window, timeout_s=150)
        return on_node(cluster, primary, "list")

    report = report_of(cluster, primary, look()["running"])

    assert_passed(cluster, report, primary)
    assert look() == {"running": None, "reports": [report, *earlier]}
