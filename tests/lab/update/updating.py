"""Helpers for the tests of update.yml."""

from __future__ import annotations

import json
import time
from collections.abc import Callable

from rehearsal.clients.history import longest_gap
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.scenarios.steps import TestRun
from rehearsal.waiting import wait_for
from tests.lab.judgement import assert_all_there, assert_one_writer
from tests.runner.features import LOGS

POSTGRES = "postgresql-17"
MINOR = (POSTGRES, "postgresql-client-17")
OTHERS = ["nat", "app"]


def update(
    cluster: Cluster, spec: ClusterSpec, *words: str, say: Callable[[str], None] = print, **settings: object
) -> str:
    """Run the playbook, and return its output."""
    LOGS.mkdir(parents=True, exist_ok=True)
    log = LOGS / f"{cluster.lab.name}-update.log"
    cluster.play("update.yml", spec, say, log, "-e", json.dumps(settings), *words)
    return log.read_text()


def publish(cluster: Cluster, *words: str) -> None:
    cluster.lab.call("publish-updates", *words, timeout_s=600)


def on(cluster: Cluster, hosts: list[str], *words: str) -> dict[str, str]:
    return {host: cluster.lab.execute(host, *words, timeout_s=120).strip() for host in hosts}


def versions(cluster: Cluster, package: str = POSTGRES) -> dict[str, str]:
    return on(cluster, [*cluster.nodes()], "dpkg-query", "-Wf${db:Status-Status} ${Version}", package)


def boots(cluster: Cluster, hosts: list[str]) -> dict[str, str]:
    return on(cluster, hosts, "cat", "/proc/sys/kernel/random/boot_id")


def starts(cluster: Cluster, unit: str = "primacy-postgresql") -> dict[str, str]:
    return on(cluster, [*cluster.nodes()], "systemctl", "show", "-P", "InvocationID", unit)


def changed(before: dict[str, str], after: dict[str, str]) -> set[str]:
    return {host for host in before if before[host] != after[host]}


def drained(cluster: Cluster) -> set[str]:
    status = wait_for("a status", cluster.status, timeout_s=60)
    return {member["name"] for member in status["members"] if member.get("drained")}


def assert_nothing_lost(run: TestRun, since: float) -> None:
    ended = time.time()
    wait_for("a write after the update", lambda: run.recorder.acked_since(ended), timeout_s=60)
    print("longest gap between writes:", longest_gap(run.recorder.acks(), "writer", since, ended))
    assert_one_writer(run.recorder)
    assert_all_there(run.recorder)
