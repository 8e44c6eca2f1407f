"""A cluster of three nodes goes back to an earlier moment in place, and forward again as printed.

Also when its host is lost meanwhile.
"""

from __future__ import annotations

import json
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

import pytest

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for, wait_until
from tests.lab.conftest import SPEC

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

RESTORE_S = 900


def target_time(cluster: Cluster) -> str:
    """A whole second after every commit so far, and before every later one."""
    second = int(time.time()) + 2
    wait_until(second + 1)
    return time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(second))


def write(cluster: Cluster, row: str) -> None:
    cluster.change(f"insert into history values ('{row}')")  # noqa: S608  # words of ours


def rows(cluster: Cluster, node: str) -> list[str]:
    return cluster.ask(node, "select what from history order by what").split("\n")


def has_rows(cluster: Cluster, node: str, wanted: list[str]) -> bool:
    return rows(cluster, node) == wanted


def restore(cluster: Cluster, *words: str) -> dict[str, Any]:
    command = ("failoverctl", "restore", *words, "--json")
    told: dict[str, Any] = json.loads(
        cluster.lab.execute(cluster.primary(), *command, check=False, timeout_s=RESTORE_S)
    )
    assert "error" not in told, told
    return told


@pytest.mark.smoke
def test_back_with_all_nodes_and_forward_as_printed(cluster: Cluster) -> None:
    before = cluster.wait_until_whole(SPEC.nodes)
    cluster.change("create table if not exists history (what text); truncate history")
    write(cluster, "1 kept")
    moment = target_time(cluster)
    write(cluster, "2 thrown away")

    plan = restore(cluster, "--to", moment, "--dry-run")
    assert plan["wal_files"] >= 1
    assert rows(cluster, cluster.primary()) == ["1 kept", "2 thrown away"]
    began = time.time()
    told = restore(cluster, "--to", moment, "--yes")
    print(f"back in {time.time() - began:.0f} s, said: {plan['takes_about_s']} s")

    assert rows(cluster, cluster.primary()) == ["1 kept"]
    after = cluster.wait_until_whole(SPEC.nodes, RESTORE_S)
    print(f"whole again after {time.time() - began:.0f} s")
    assert after["epoch"] > before["epoch"]
    assert not after["paused"]
    for node in cluster.nodes():
        wait_for(f"the rows on {node}", partial(has_rows, cluster, node, ["1 kept"]), 60)
    wait_for("a full backup", lambda: is_backed_up_since(cluster, began), RESTORE_S)

    write(cluster, "3 since then")
    forward = told["forward"].split()
    assert forward[:2] == ["failoverctl", "restore"]
    restore(cluster, *forward[2:], "--yes")
    assert rows(cluster, cluster.primary()) == ["1 kept", "2 thrown away"]
    cluster.wait_until_whole(SPEC.nodes, RESTORE_S)


def is_backed_up_since(cluster: Cluster, began: float) -> bool:
    said = cluster.lab.execute(cluster.primary(), "failoverctl", "backup", "status", "--json", check=False)
    last = json.loads(said).get("last_backup")
    return bool(last) and last["kind"] == "full" and last["age_s"] < time.time() - began


def test_a_host_that_is_lost_meanwhile_goes_on_and_nobody_takes_its_place(cluster: Cluster) -> None:
    cluster.wait_until_whole(SPEC.nodes)
    primary = cluster.primary()
    cluster.change("create table if not exists history (what text)")
    cluster.change("truncate history")
    write(cluster, "1 kept")
    moment = target_time(cluster)
    write(cluster, "2 thrown away")

    with ThreadPoolExecutor(1) as person:
        command = ("failoverctl", "restore", "--to", moment, "--yes")
        typed = person.submit(cluster.lab.execute, primary, *command, check=False, timeout_s=RESTORE_S)
        wait_for("files that are copied", lambda: step(cluster, primary) in ("files", "replay"), 120)
        cluster.lab.fault("crash", primary)
        typed.exception()  # it ends with its host
    time.sleep(20)  # three times as long as a takeover needs
    states = [member["state"] for member in (cluster.status() or {"members": []})["members"]]
    assert states
    assert "running" not in states

    cluster.lab.fault("start", primary)
    cluster.wait_until_whole(SPEC.nodes, RESTORE_S)
    assert cluster.primary() == primary
    for node in cluster.nodes():
        wait_for(f"the rows on {node}", partial(has_rows, cluster, node, ["1 kept"]), 60)


def step(cluster: Cluster, node: str) -> str:
    status = cluster.status_of(node) or {}
    return str((status.get("restore") or {}).get("step", ""))
