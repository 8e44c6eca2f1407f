"""Clients notice no rotation of their password or the authority, directly or through either pooler."""

from __future__ import annotations

import json
import re
import subprocess
import time
from itertools import pairwise, permutations
from pathlib import Path
from typing import Any

import pytest

from primacy.node.rotation.settings import PATH
from rehearsal.aws import client
from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.conftest import SETTINGS, SPEC
from tests.lab.operator.command import PRIMACY, environment
from tests.lab.secrets.login_clients import LoginClients, logging_in
from tests.lab.secrets.test_store import controller

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

LOGINS = ("app_a", "app_b")
ROTATED = {
    **SPEC.variables,  # `primacy rotate` reads only the inventory, and would reconfigure pgpool without them
    "primacy_secrets": "secrets-manager",
    "primacy_replication_auth": "certificate",
    "postgresql_roles": [{"name": "app", "password_file": "app", "rotate_days": 30}],
    # Without its login roles in the first entry, the second would refuse them.
    "postgresql_hba_entries": [
        {"database": "all", "user": "app", "address": "all"},
        {"database": "app", "user": "all", "address": "all", "method": "reject"},
    ],
}


def secret(cluster: Cluster) -> dict[str, Any]:
    manager = client(cluster.lab, "secretsmanager")
    (name,) = (s["Name"] for s in manager.list_secrets()["SecretList"] if s["Name"].endswith("/roles/app"))
    return dict(json.loads(manager.get_secret_value(SecretId=name)["SecretString"]))


def rotate(cluster: Cluster, *words: str) -> str:
    done = subprocess.run(
        [PRIMACY, "rotate", *words], env=environment(cluster), capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout[-6000:] + done.stderr
    return done.stdout


def rotated(cluster: Cluster, clients: LoginClients, times: int) -> list[dict[str, Any]]:
    """The clients keep each login during the next rotation."""
    tried = json.loads(cluster.lab.execute(cluster.primary(), "cat", str(PATH)))["endpoints"]
    assert {endpoint["name"] for endpoint in tried} >= {"primary", "pool"}

    published = []
    for _ in range(times):
        said = rotate(cluster, "--yes")
        assert "app: the secret now names" in said
        assert set(re.findall(r"not tested at (\w+)", said)) <= {"reader"}, said
        published.append(secret(cluster))
        clients.use(published[-1])
    return published


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("pooler", ["pgpool", "pgbouncer"])
def test_ten_rotations_a_new_authority_and_a_power_loss_refuse_no_login_outside_the_outage(
    pooler: str, cluster: Cluster, tmp_path
) -> None:
    began, secrets = time.time(), Path(cluster.lab.environment()["PRIMACY_SECRETS_DIR"])
    operator = controller(cluster, tmp_path, secrets)
    operator.declare(**ROTATED, primacy_pooler=pooler, primacy_backup=True, postgresql_settings=SETTINGS)
    cluster, before = operator.cluster, cluster.wait_until_healthy(SPEC.nodes)
    operator.play("move_secrets.yml")
    with logging_in(cluster, ["writer"], per_s=1) as early:
        operator.play("site.yml")
        assert [attempt for attempt in early.attempts() if attempt.error] == []
    published, authority = [secret(cluster)], (secrets / "ca.crt").read_text()
    rotate(cluster)
    assert secret(cluster) == published[0]

    with logging_in(cluster) as clients:
        clients.use(published[0])
        published += rotated(cluster, clients, 5)
        assert cluster.wait_until_healthy(SPEC.nodes)["epoch"] == before["epoch"]
        crashed_at, first = time.time(), before["holder"]
        cluster.lab.fault("crash", first)
        wait_for("another primary", lambda: cluster.primary() != first, 120)
        clients.use(published[-1])
        served_at = time.time()
        published += rotated(cluster, clients, 5)
        cluster.lab.fault("start", first)
        after = cluster.wait_until_healthy(SPEC.nodes)
        rotate(cluster, "authority", "--yes")
        attempts = clients.attempts()

    print(f"{len(attempts)} logins in {time.time() - attempts[0].began:.0f} s")
    print(f"{sum(bool(a.error) for a in attempts)} failed; all worked after {served_at - crashed_at:.0f} s")
    assert [a for a in attempts if a.error and not (a.ended > crashed_at and a.began < served_at)] == []
    assert len({each["password"] for each in published}) == 11
    assert {(a["username"], b["username"]) for a, b in pairwise(published)} == {*permutations(LOGINS)}
    assert cluster.wait_until_healthy(SPEC.nodes)["epoch"] == after["epoch"] == before["epoch"] + 1
    assert secret(cluster)["ca"].strip() == (secrets / "ca.crt").read_text().strip() != authority.strip()
    for node in cluster.nodes():
        cluster.lab.execute(node, "systemctl", "start", "failover-rotation.service", timeout_s=120)
        journal = cluster.lab.execute(node, "journalctl", "-o", "cat", f"--since=@{began:.0f}", timeout_s=120)
        assert not any(each["password"] in journal for each in published)
        assert "SCRAM-SHA-256$4096" not in journal
