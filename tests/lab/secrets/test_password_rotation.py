"""Clients notice no rotation of their password, directly or through either pooler."""

from __future__ import annotations

import json
import subprocess
import time
from typing import Any

import pytest

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.operator.command import PRIMACY, environment
from tests.lab.secrets.login_clients import LoginClients, logging_in
from tests.lab.secrets.test_store import client

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

ROTATED = {
    "primacy_secrets": "secrets-manager",
    "postgresql_roles": [{"name": "app", "password_file": "app", "rotate_days": 30}],
    # Without its login roles in the first entry, the second would refuse them.
    "postgresql_hba_entries": [
        {"database": "all", "user": "app", "address": "all"},
        {"database": "app", "user": "all", "address": "all", "method": "reject"},
    ],
}


def secret(cluster: Cluster) -> dict[str, Any]:
    manager = client(cluster, "secretsmanager")
    (name,) = (s["Name"] for s in manager.list_secrets()["SecretList"] if s["Name"].endswith("/roles/app"))
    return dict(json.loads(manager.get_secret_value(SecretId=name)["SecretString"]))


def rotate(cluster: Cluster, *words: str) -> str:
    done = subprocess.run(
        [PRIMACY, "rotate", *words], env=environment(cluster), capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def rotated(cluster: Cluster, clients: LoginClients, times: int) -> list[dict[str, Any]]:
    """The clients keep each login during the next rotation."""
    published = []
    for _ in range(times):
        assert 'at="primary,pool"' in rotate(cluster, "--yes")
        published.append(secret(cluster))
        clients.use(published[-1])
    return published


def test_ten_rotations_and_a_power_loss_refuse_no_login_outside_the_outage(
    cluster: Cluster, tmp_path
) -> None:
    first, began = cluster.primary(), time.time()
    cluster.play("move_secrets.yml", SPEC, print, tmp_path / "move", "-e", json.dumps(ROTATED))
    with logging_in(cluster, per_s=2) as early:
        cluster.play("site.yml", SPEC, print, tmp_path / "site", "-e", json.dumps(ROTATED))
        assert [attempt for attempt in early.attempts() if attempt.error] == []
    published = [secret(cluster)]
    rotate(cluster)
    assert secret(cluster) == published[0]

    with logging_in(cluster) as clients:
        published += rotated(cluster, clients, 5)
        assert cluster.primary() == first
        crashed_at = time.time()
        cluster.lab.fault("crash", first)
        wait_for("another primary", lambda: cluster.primary() != first, 120)
        clients.use(published[-1])
        served_at, second = time.time(), cluster.primary()
        published += rotated(cluster, clients, 5)
        attempts = clients.attempts()

    print(f"{len(attempts)} logins, outage of {served_at - crashed_at:.0f} s")
    assert [a for a in attempts if a.error and not (a.ended > crashed_at and a.began < served_at)] == []
    assert [each["username"] for each in published] == ["app_a", "app_b"] * 5 + ["app_a"]
    assert cluster.primary() == second
    cluster.lab.fault("start", first)
    cluster.wait_until_healthy(SPEC.nodes)
    for node in cluster.nodes():
        cluster.lab.execute(node, "systemctl", "start", "failover-rotation.service", timeout_s=120)
        journal = cluster.lab.execute(node, "journalctl", "-o", "cat", f"--since=@{began:.0f}", timeout_s=120)
        assert not any(each["password"] in journal for each in published)
        assert "SCRAM-SHA-256$4096" not in journal


def test_pgbouncer_admits_each_new_password_and_the_one_before(cluster: Cluster, tmp_path) -> None:
    given = json.dumps(ROTATED | {"primacy_pooler": "pgbouncer"})
    cluster.play("site.yml", SPEC, print, tmp_path / "site", "-e", given)

    with logging_in(cluster) as clients:
        rotated(cluster, clients, 4)

        assert [attempt for attempt in clients.attempts() if attempt.error] == []
