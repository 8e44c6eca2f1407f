"""A running cluster moves to replication by certificate, and replaces its keys and its authority."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from cryptography import x509

from rehearsal.aws import client
from rehearsal.errors import BuildFailed
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

GIVEN = ("-e", json.dumps({"primacy_replication_auth": "certificate"}))
AUTHORITY = (*GIVEN, "-e", "rotate_authority=true")
TLS = "/etc/primacy/tls"
# Logs in with the ca.crt of before the rotation until it is told to stop, and records each refusal.
CLIENT = """
import os, sys, time, psycopg
with open(f"/root/logins-{sys.argv[1]}", "w", buffering=1) as out:
    while not os.path.exists("/root/stop-logins"):
        try:
            psycopg.connect(service=sys.argv[1], sslrootcert="/root/old-ca.crt", connect_timeout=9).close()
            print("ok", file=out)
        except psycopg.Error as error:
            print(time.strftime("%T"), repr(error), file=out)
        time.sleep(0.2)
"""
SERVICES = ("writer", "pool")


class Interrupted(Exception):
    pass


def secrets(cluster) -> Path:
    return Path(cluster.lab.environment()["PRIMACY_SECRETS_DIR"])


def authorities(cluster, host: str, path: str = f"{TLS}/ca.crt") -> list[x509.Certificate]:
    return x509.load_pem_x509_certificates(cluster.lab.execute(host, "cat", path).encode())


def test_replication_moves_to_certificates_without_a_failover(cluster, tmp_path):
    before = cluster.wait_until_healthy(3)

    cluster.play("hosts.yml", SPEC, print, tmp_path / "log", *GIVEN)

    assert cluster.wait_until_healthy(3)["epoch"] == before["epoch"]
    methods = "select distinct auth_method from pg_hba_file_rules where user_name <@ '{replicator,rewinder}'"
    assert {cluster.query(node, methods) for node in cluster.nodes()} == {"cert"}


def test_an_interrupted_rotation_of_the_authority_is_completed_and_refuses_no_login(cluster, tmp_path):
    before, (old,) = cluster.wait_until_healthy(3), authorities(cluster, "db1")
    cluster.lab.execute(cluster.app, "cp", "/etc/primacy/ca.crt", "/root/old-ca.crt")
    for service in SERVICES:
        cluster.lab.execute(
            cluster.app, "systemd-run", "--setenv=HOME=/root", "python3", "-c", CLIENT, service
        )
    installs = []

    def interrupt_among_the_new_certificates(task: str) -> None:
        installs.extend([task] if task == "Install and configure the agents" else [])
        if len(installs) == 2:
            raise Interrupted

    with pytest.raises(Interrupted):
        cluster.play(
            "rotate_certificates.yml", SPEC, interrupt_among_the_new_certificates, tmp_path / "1", *AUTHORITY
        )
    trusted = authorities(cluster, "db1")
    cluster.play("rotate_certificates.yml", SPEC, print, tmp_path / "2", *AUTHORITY)
    cluster.lab.execute(cluster.app, "touch", "/root/stop-logins")

    assert (len(trusted), trusted[0]) == (2, old)
    assert all(authorities(cluster, node) == trusted[1:] for node in cluster.nodes())
    assert authorities(cluster, cluster.app, "/etc/primacy/ca.crt") == trusted[1:]
    assert cluster.wait_until_healthy(3)["epoch"] == before["epoch"]
    for service in SERVICES:
        logins = cluster.lab.execute(cluster.app, "cat", f"/root/logins-{service}").splitlines()
        assert set(logins) == {"ok"}, service
        print(service, len(logins), "logins")


def test_the_controller_has_no_key_of_a_host_and_hosts_have_no_old_one(cluster):
    assert [key for key in secrets(cluster).glob("*/db?.key") if "PRIVATE" in key.read_text()] == []
    for node in cluster.nodes():
        kept = cluster.lab.execute(node, "find", "/etc/primacy/keys", "-type", "f").split()
        assert set(kept) == {key.read_text() for key in secrets(cluster).glob(f"*/{node}.key")}


def test_the_old_primary_is_rewound_with_its_certificate(cluster):
    lost = cluster.primary()
    cluster.lab.fault("crash", lost)
    wait_for("a new primary", lambda: (cluster.status() or {}).get("holder") not in (None, "", lost), 120)
    cluster.lab.fault("start", lost)

    assert cluster.wait_until_healthy(3)["holder"] != lost


def test_the_next_run_changes_nothing_and_passwords_can_return(cluster, tmp_path):
    assert cluster.play("hosts.yml", SPEC, print, tmp_path / "1", *GIVEN)["changed"] == 0
    before = cluster.wait_until_healthy(3)

    cluster.play("hosts.yml", SPEC, print, tmp_path / "2")

    assert cluster.wait_until_healthy(3)["epoch"] == before["epoch"]
    assert not any("sslcert" in cluster.query(node, "show primary_conninfo") for node in cluster.nodes())


def test_a_stopped_node_stops_a_rotation_before_it_starts(cluster, tmp_path):
    trusted = (secrets(cluster) / "ca.crt").read_bytes()
    ec2, stopped = client(cluster.lab, "ec2"), [cluster.lab.instance_id(cluster.successor())]
    ec2.stop_instances(InstanceIds=stopped, Force=True)
    ec2.get_waiter("instance_stopped").wait(
        InstanceIds=stopped, WaiterConfig={"Delay": 1, "MaxAttempts": 120}
    )

    with pytest.raises(BuildFailed, match="RotationRefused"):
        cluster.play("rotate_certificates.yml", SPEC, print, tmp_path / "log", *AUTHORITY)

    assert (secrets(cluster) / "ca.crt").read_bytes() == trusted
