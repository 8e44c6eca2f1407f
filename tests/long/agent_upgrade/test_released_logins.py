"""A cluster of 0.1.1 moves to Secrets Manager, rotation and every kind of login, without a failover.

It is built in this version's lab, because the released one has neither STS tokens nor a KDC's packages.
"""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from ec2_lab.api.web_identity import CONTROLLER
from rehearsal.aws import client
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import Cluster, without_speedups
from tests.lab.judgement import assert_all_there, assert_one_writer
from tests.lab.labs import CONNECT_S, LAB, WRITE_EVERY_S, fresh_lab
from tests.lab.logins import test_directory as directory
from tests.lab.operator.command import primacy
from tests.lab.secrets.test_password_rotation import rotate, secret
from tests.lab.secrets.test_store import controller

from .test_released_cluster import SPEC, Checkout

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]


def build_with(released: Checkout) -> None:
    released.run("setup")
    released.lab.fault("api", "instant-keys", "on")
    environment = without_speedups(os.environ | released.lab.environment())
    site = (released.place / ".venv/bin/ansible-playbook", "playbooks/site.yml", "-i", "inventory/lab")
    command = (*site, *SPEC.extra_vars())
    subprocess.run(command, cwd=released.place, env=environment, stdin=subprocess.DEVNULL, check=True)
    released.lab.fault("api", "instant-keys", "off")


def test_a_released_cluster_moves_to_all_of_it_without_a_failover(tmp_path_factory) -> None:
    with fresh_lab(f"{LAB}-logins") as lab:
        build_with(Checkout(tmp_path_factory.mktemp("released"), "24e36fc", lab))
        place, secrets = tmp_path_factory.mktemp("controller"), Path(lab.environment()["PRIMACY_SECRETS_DIR"])
        operator = controller(Cluster(lab), place, secrets)
        cluster, before = operator.cluster, operator.cluster.wait_until_healthy(SPEC.nodes)
        client(lab, "iam").enable_outbound_web_identity_federation()
        settings = directory.inventory(directory.start_servers(cluster, place).address)
        settings["postgresql_roles"][0]["rotate_days"] = 30
        settings["postgresql_roles"].append({"name": "operator", "attributes": "LOGIN"})
        operator.declare(
            **settings,
            postgresql_iam_logins=[{"role": "operator", "principals": [CONTROLLER]}],
            primacy_secrets="secrets-manager",
            primacy_replication_auth="certificate",
            primacy_audit=True,
            primacy_node_count=SPEC.nodes,
            primacy_mode=SPEC.mode,
        )

        with Recorder(
            lab, cluster.app, cluster.nodes(), every_s=WRITE_EVERY_S, connect_s=CONNECT_S
        ) as recorder:
            for playbook in ("move_secrets.yml", "site.yml"):
                cluster.play(playbook, SPEC, print, place / f"{playbook}.log")
            upgraded = cluster.wait_until_healthy(SPEC.nodes)
            rotate(cluster, "--yes")
            rotate(cluster, "authority", "--yes")

            # A released agent cannot extend its lease (L8). If that expires during the restart, the
            # playbook's pause lets only the same node claim it.
            assert upgraded["holder"] == before["holder"]
            assert upgraded["epoch"] - before["epoch"] in (0, 1)
            assert cluster.wait_until_healthy(SPEC.nodes)["epoch"] == upgraded["epoch"]
            assert_one_writer(recorder)
            assert_all_there(recorder)

        directory.check_logins(cluster)
        login, token = secret(cluster), primacy(cluster, "token", "operator").stdout.strip()
        for user, password in ((login["username"], login["password"]), ("operator", token)):
            assert directory.log_in(cluster, f"user={user} password={password}") == user
        assert cluster.play("site.yml", SPEC, print, place / "again.log")["changed"] == 0
