"""A cluster of three nodes is restored in place: to a time and forward again, and when something fails."""

from __future__ import annotations

import base64
import json
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

import pytest

from rehearsal.cluster import ROOT, Cluster
from rehearsal.dead_ends import end_of
from rehearsal.waiting import wait_for
from tests.lab.backups import back_up_what_is_due, backups
from tests.lab.conftest import SPEC

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

PYTHON = "/opt/failover-agent/current/venv/bin/python"

RESTORE_S = 900
ROWS = "select what from history order by what"


def target_time(cluster: Cluster) -> str:
    """After every commit so far, as psql prints it."""
    return cluster.query(cluster.primary(), "select clock_timestamp()")


def write(cluster: Cluster, row: str) -> None:
    cluster.change(f"insert into history values ('{row}')")  # noqa: S608  # words of ours


def rows(cluster: Cluster, node: str) -> list[str]:
    return cluster.query(node, ROWS).split("\n")


def has_rows(cluster: Cluster, node: str, wanted: list[str]) -> bool:
    return cluster.try_query(node, ROWS) == "\n".join(wanted)


def restore_or_refusal(cluster: Cluster, *words: str) -> dict[str, Any]:
    command = ("failoverctl", "restore", *words, "--json")
    told: dict[str, Any] = json.loads(
        cluster.lab.execute(cluster.primary(), *command, check=False, timeout_s=RESTORE_S)
    )
    return told


def restore(cluster: Cluster, *words: str) -> dict[str, Any]:
    told = restore_or_refusal(cluster, *words)
    assert "error" not in told, told
    return told


def two_rows(cluster: Cluster) -> str:
    """Returns a time between them."""
    cluster.wait_until_healthy(SPEC.nodes, RESTORE_S)
    cluster.change("create table if not exists history (what text); truncate history")
    write(cluster, "1 kept")
    target = target_time(cluster)
    write(cluster, "2 thrown away")
    return target


def all_nodes_have(cluster: Cluster, wanted: list[str]) -> dict[str, Any]:
    status = cluster.wait_until_healthy(SPEC.nodes, RESTORE_S)
    for node in cluster.nodes():
        wait_for(f"the rows on {node}", partial(has_rows, cluster, node, wanted), 60)
    return status


def test_all_nodes_go_back_to_a_time(cluster: Cluster) -> None:
    target, before = two_rows(cluster), cluster.wait_until_healthy(SPEC.nodes)

    restore(cluster, "--to", target, "--yes")

    assert rows(cluster, cluster.primary()) == ["1 kept"]
    after = all_nodes_have(cluster, ["1 kept"])
    assert (after["epoch"] > before["epoch"], bool(after["paused"])) == (True, False)


def test_back_to_the_time_that_a_backup_prints_and_forward_as_printed(cluster: Cluster) -> None:
    """With a switchover and a backup in the time that is discarded, on a node in Chicago's time zone."""
    primary = cluster.wait_until_healthy(SPEC.nodes, RESTORE_S)["holder"]
    cluster.change("create table if not exists history (what text); truncate history")
    write(cluster, "1 kept")
    back_up_what_is_due(cluster)  # a full one follows every restore
    create = ("env", "TZ=America/Chicago", "failoverctl", "backup", "create", "--hurry", "--json")
    target = json.loads(cluster.lab.execute(primary, *create, timeout_s=RESTORE_S))["ended"]
    cluster.order(primary, "switchover", "--yes")
    primary = cluster.wait_until_healthy(SPEC.nodes)["holder"]
    write(cluster, "2 thrown away")
    back_up_what_is_due(cluster)
    assert "label" in backups(cluster, primary, "create", "--hurry")

    assert restore(cluster, "--to", target, "--dry-run")["wal_files"] >= 1
    assert rows(cluster, primary) == ["1 kept", "2 thrown away"]
    began = time.time()
    told = restore(cluster, "--to", target, "--yes")

    all_nodes_have(cluster, ["1 kept"])
    wait_for("a full backup", lambda: is_backed_up_since(cluster, began), RESTORE_S)
    assert backups(cluster, primary, "status")["gaps"] == []
    write(cluster, "3 since then")
    forward = told["forward"].split()
    assert forward[:2] == ["failoverctl", "restore"]
    restore(cluster, *forward[2:], "--yes")
    all_nodes_have(cluster, ["1 kept", "2 thrown away"])


def test_a_restore_that_fails_its_verification_ends_with_the_old_data(cluster: Cluster) -> None:
    two_rows(cluster)
    primary = cluster.primary()
    cluster.query(primary, "create database halfway")
    cluster.query(primary, "update pg_database set datconnlimit = -2 where datname = 'halfway'")
    target = target_time(cluster)
    cluster.query(primary, "drop database halfway")
    write(cluster, "3 the last")

    told = restore_or_refusal(cluster, "--to", target, "--yes")

    assert (told["error"], "halfway" in told["value"]) == ("RestoreFailed", True)
    after = all_nodes_have(cluster, ["1 kept", "2 thrown away", "3 the last"])
    assert (after["holder"] != primary, bool(after["paused"])) == (True, False)


def test_a_named_backup_of_release_0_1_1_is_listed_and_restored(cluster: Cluster) -> None:
    """That release's own code takes it, on a node."""
    primary = cluster.wait_until_healthy(SPEC.nodes, RESTORE_S)["holder"]
    cluster.change("create table if not exists history (what text); truncate history")
    write(cluster, "1 kept")
    back_up_what_is_due(cluster)
    source = ("git", "archive", "--format=tar.gz", "24e36fc:src", "failover_agent")
    packed = base64.b64encode(
        subprocess.run(source, cwd=ROOT, capture_output=True, check=True).stdout
    ).decode()
    program = "from failover_agent.cli.ctl import main; main()"
    script = (
        f'mkdir /root/old && cd /root/old && printf %s "$@" | base64 -d | tar xz && {PYTHON} -c "{program}"'
    )
    parts = (packed[at : at + 100_000] for at in range(0, len(packed), 100_000))
    cluster.lab.execute(
        primary, "sh", "-c", f"{script} backup create old --hurry", "sh", *parts, timeout_s=RESTORE_S
    )
    write(cluster, "2 thrown away")
    listed = cluster.as_superuser(primary, "pgbackrest", "repo-ls", "manual")

    assert (listed.split(), backups(cluster, primary, "list")["snapshots"][0]["name"]) == (["old"], "old")
    restore(cluster, "--to-backup", "old", "--yes")

    all_nodes_have(cluster, ["1 kept"])


def is_backed_up_since(cluster: Cluster, began: float) -> bool:
    said = cluster.lab.execute(cluster.primary(), "failoverctl", "backup", "status", "--json", check=False)
    last = json.loads(said).get("last_backup")
    return bool(last) and last["kind"] == "full" and last["age_s"] < time.time() - began


def test_a_host_lost_during_the_restore_continues_it_and_no_node_takes_its_place(cluster: Cluster) -> None:
    moment, primary = two_rows(cluster), cluster.primary()

    with ThreadPoolExecutor(1) as person:
        command = ("failoverctl", "restore", "--to", moment, "--yes")
        typed = person.submit(cluster.lab.execute, primary, *command, check=False, timeout_s=RESTORE_S)
        copying = ("files", "replay")
        wait_for("files that are copied", lambda: step(cluster, primary) in copying, 120, check=end_of(typed))
        cluster.lab.fault("crash", primary)
        typed.exception()  # it ends with its host
    time.sleep(20)  # three times as long as a takeover needs
    states = [member["state"] for member in (cluster.status() or {"members": []})["members"]]
    assert states
    assert "running" not in states

    cluster.lab.fault("start", primary)
    cluster.wait_until_healthy(SPEC.nodes, RESTORE_S)
    assert cluster.primary() == primary
    for node in cluster.nodes():
        wait_for(f"the rows on {node}", partial(has_rows, cluster, node, ["1 kept"]), 60)


def step(cluster: Cluster, node: str) -> str:
    status = cluster.status_of(node) or {}
    return str((status.get("restore") or {}).get("step", ""))
