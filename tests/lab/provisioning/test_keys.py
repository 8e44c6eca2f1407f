"""Who can read which key on the nodes, and passwords that change while a node is down."""

from __future__ import annotations

import time

import pytest

from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

TLS = "/etc/primacy/tls"
SECRETS = ("/etc/primacy/secrets/replication", "/etc/primacy/secrets/rewind")
ASK = """
import http.client, ssl, sys
context = ssl.create_default_context(cafile="/etc/primacy/tls/ca.crt")
context.load_cert_chain(sys.argv[2], sys.argv[3])
agent = http.client.HTTPSConnection(sys.argv[1], 8009, context=context, timeout=25)
try:
    agent.request("POST", "/pulse-key", "{}")
    print(agent.getresponse().status)
except (ssl.SSLError, ConnectionResetError, BrokenPipeError):
    print("refused")
"""


def address(cluster: Cluster, node: str) -> str:
    return next(host["private_ip"] for host in cluster.lab.hosts() if host["name"] == node)


def test_postgresql_cannot_act_as_the_agent(cluster: Cluster) -> None:
    cluster.wait_until_healthy(SPEC.nodes)
    own = [cluster.query("db1", f"show ssl_{part}_file") for part in ("cert", "key")]
    for_backups = [f"{TLS}/replication.crt", f"{TLS}/replication.key"]  # shown to the standby that is read

    def ask(node: str, *files: str) -> str:
        return cluster.lab.execute("db1", "python3", "-c", ASK, address(cluster, node), *files).strip()

    assert f"{TLS}/node.key" not in own
    for node in ("db1", "db2"):
        assert ask(node, f"{TLS}/node.crt", f"{TLS}/node.key") == "200"
        assert ask(node, *own) in ("refused", "403")  # the latter on a cluster that a release has built
        assert ask(node, *for_backups) == "403"
    find = ("find", "/etc/primacy", "-name", "*.key", "-readable")
    readable = cluster.lab.execute("db1", "runuser", "-u", "postgres", "--", *find, check=False).split()
    assert set(readable) == {own[1], for_backups[1]}


def test_every_member_reports_when_its_certificates_expire(cluster: Cluster) -> None:
    for member in cluster.wait_until_healthy(SPEC.nodes)["members"]:
        assert set(member["certificates_expire_at"]) == {"agent", "postgresql", "authority"}


def test_a_wrong_password_is_logged_with_the_clients_address(cluster: Cluster) -> None:
    primary, since = cluster.wait_until_healthy(SPEC.nodes)["holder"], time.time()

    cluster.lab.execute(cluster.app, "psql", "service=writer password=wrong", "-Xc", "", check=False)

    def failures() -> list[str] | None:
        lines = cluster.journal(primary, since, "primacy-postgresql").splitlines()
        return [line for line in lines if "password authentication failed" in line]

    assert address(cluster, cluster.app) in wait_for("the log line", failures, timeout_s=30)[0].split()


def test_a_node_that_missed_a_password_change_rejoins_and_leads_with_the_new_one(cluster: Cluster) -> None:
    away = cluster.wait_until_healthy(SPEC.nodes)["holder"]
    cluster.lab.fault("crash", away)
    for node in set(cluster.nodes()) - {away}:
        cluster.lab.execute(node, "sh", "-c", 'echo changed | tee "$@"', "-", *SECRETS)  # as site.yml does
    wait_for(
        "a new primary", lambda: (cluster.status() or {}).get("holder") not in (None, "", away), timeout_s=120
    )

    cluster.lab.fault("start", away)
    cluster.wait_until_healthy(SPEC.nodes)
    cluster.switch_over(away)

    assert cluster.wait_until_healthy(SPEC.nodes)["holder"] == away
    for node in cluster.nodes():
        assert cluster.lab.execute(node, "cat", *SECRETS).split() == ["changed", "changed"]
