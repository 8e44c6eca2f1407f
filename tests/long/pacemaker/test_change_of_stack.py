"""`change_stack.yml` dies after each step that changes who may decide, both ways (D5).

Clients write all the while, and the cluster is backed up.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from rehearsal.benchmarks.copies import RESTORE_S, Copy
from rehearsal.clients.history import longest_gap
from rehearsal.cluster import ROOT, Cluster, ClusterSpec
from rehearsal.errors import BuildFailed
from rehearsal.scenarios.steps import TestRun, give_power_back, power_loss
from rehearsal.waiting import wait_for
from tests.lab.judgement import assert_all_there, assert_one_writer, assert_safe
from tests.lab.labs import LAB, fresh_lab, written_to
from tests.lab.pacemaker.looks import SOON_S, serving, shown, wait_until_agreed
from tests.long.pacemaker.interruptions import kill_at

pytestmark = pytest.mark.long

AGENTS = ClusterSpec(3, "agents", "quorum", "patient")
PACEMAKER = replace(AGENTS, stack="pacemaker")
BACKED_UP = ("-e", "primacy_backup=true")
# Tasks of the role `pacemaker`. The playbook is killed when one of them is to begin.
THERE = ("Wait until all running nodes have joined Pacemaker", "Check for an unfinished change of stack")
BACK = (
    "Put Pacemaker into maintenance mode",
    "Look up which stack controls failover",
    "Stop Pacemaker, then Corosync",
    "Delete the stack record on the controller",
)
DECIDE = (ROOT / "roles/pacemaker/files/decide.sh").read_text()
DECIDE_STEPS = (
    "property primacy-changes-stack --update true",
    "property maintenance-mode --update true",
    "failoverctl stack pacemaker",
    "crm_resource --refresh --resource postgresql-clone",
    "property maintenance-mode --delete",
)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with fresh_lab(f"{LAB}-stacks") as lab:
        made = Cluster(lab)
        made.play("site.yml", AGENTS, print, tmp_path_factory.mktemp("logs") / "site.log", *BACKED_UP)
        lab.execute(made.primary(), "systemctl", "start", "failover-backup", timeout_s=RESTORE_S)
        yield made


@pytest.fixture
def run(cluster: Cluster) -> Iterator[TestRun]:
    with written_to(cluster, AGENTS) as run:
        yield run
        assert_one_writer(run.recorder)
        assert_all_there(run.recorder)


def test_with_a_node_off_it_is_refused(cluster: Cluster, tmp_path: Path) -> None:
    node = cluster.successor()
    cluster.lab.fault("crash", node)
    try:
        with pytest.raises(BuildFailed, match=node):
            cluster.play("change_stack.yml", PACEMAKER, print, tmp_path / "off.log", *BACKED_UP)
    finally:
        give_power_back(cluster.lab, node)

    assert cluster.wait_until_healthy(AGENTS.nodes)["stack"] == "agents"


def test_on_the_way_to_pacemaker_the_primary_serves_on(run: TestRun, tmp_path: Path) -> None:
    cluster = run.cluster
    before = cluster.wait_until_healthy(AGENTS.nodes)
    for task in THERE:
        kill_at(task, cluster, "change_stack.yml", PACEMAKER, tmp_path, *BACKED_UP)
        assert_one_authority_at_most(run, before["epoch"])
    for step in DECIDE_STEPS:
        cluster.lab.execute("db1", "sh", "-c", DECIDE[: DECIDE.index(step)] + step, timeout_s=SOON_S)
        assert_one_authority_at_most(run, before["epoch"])

    cluster.play("change_stack.yml", PACEMAKER, print, tmp_path / "there.log", *BACKED_UP)

    assert assert_one_authority_at_most(run, before["epoch"]) == "pacemaker"
    tell_the_longest_pause(run)
    assert_safe(power_loss(run))
    assert wait_until_agreed(cluster) != before["holder"]


def test_on_the_way_back_the_primary_serves_on(run: TestRun, tmp_path: Path) -> None:
    cluster = run.cluster
    before = cluster.wait_until_healthy(AGENTS.nodes)
    assert before["stack"] == "pacemaker", "the test before this one leaves it so"
    for task in BACK:
        kill_at(task, cluster, "change_stack.yml", AGENTS, tmp_path, *BACKED_UP)
        assert_one_authority_at_most(run, before["epoch"])

    cluster.play("change_stack.yml", AGENTS, print, tmp_path / "back.log", *BACKED_UP)

    assert assert_one_authority_at_most(run, before["epoch"]) == "agents"
    tell_the_longest_pause(run)
    assert_safe(power_loss(run))


def test_the_first_backup_leads_through_all_that_and_a_change_of_settings(
    cluster: Cluster, tmp_path: Path
) -> None:
    """A server that replays must have as many connections as the one that wrote."""
    cluster.play("hosts.yml", replace(AGENTS, max_connections=333), print, tmp_path / "more.log", *BACKED_UP)
    first = cluster.primary()
    for node in (*sorted(cluster.nodes().keys() - {first}), first):  # the old primary restarts each time
        cluster.wait_until_healthy(AGENTS.nodes)
        cluster.switch_over(node)
    primary = cluster.wait_until_healthy(AGENTS.nodes)["holder"]
    assert cluster.query(primary, "show max_connections") == "333"
    cluster.change("create table last as select 'row'")
    copy, count = Copy(cluster, cluster.successor(), time.time()), "select count(*) from rehearsal"
    cluster.change("drop table last")
    cluster.as_superuser(primary, "pgbackrest", "--stanza=primacy", "check", timeout_s=RESTORE_S)

    copy.restore()

    assert copy.read_and_remove("app", count) == [cluster.query(primary, count, "app")]
    told = json.loads(cluster.lab.execute(primary, "failoverctl", "backup", "status", "--json"))
    assert (told["gaps"], told["backups"]) == ([], 1)


def tell_the_longest_pause(run: TestRun) -> None:
    acks = run.recorder.acks()
    gap = longest_gap(acks, "writer", acks[0].received, acks[-1].received)
    print(f"longest pause of the writer: {gap.seconds if gap else None} s")


def assert_one_authority_at_most(run: TestRun, epoch: int) -> str:
    """And the same primary serves. Who decides, by the lease."""
    now, status = time.time(), run.cluster.wait_until_healthy(AGENTS.nodes)
    wait_for("a write", lambda: run.recorder.acked_since(now), SOON_S)
    assert (status["epoch"], serving(run.cluster)) == (epoch, [status["holder"]])
    said = shown(run.cluster, status["holder"], check=False)  # Pacemaker may be stopped, or not installed
    manages = "postgresql-clone" in said and "Resource management is DISABLED" not in said
    assert status["stack"] == "pacemaker" or not manages
    return str(status["stack"])
