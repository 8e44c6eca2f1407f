"""The shortest way to an IAM login; `test_iam.py` has the rest."""

from __future__ import annotations

import json

import pytest

from ec2_lab.api.web_identity import CONTROLLER
from rehearsal.aws import client
from tests.lab.conftest import SPEC
from tests.lab.operator.command import primacy

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

GIVEN = {
    "postgresql_roles": [{"name": "app", "password_file": "app"}, {"name": "analyst", "attributes": "LOGIN"}],
    "postgresql_iam_logins": [{"role": "analyst", "principals": [CONTROLLER]}],
}


def test_a_token_logs_in_only_as_its_role(cluster, tmp_path):
    client(cluster.lab, "iam").enable_outbound_web_identity_federation()
    cluster.change("create role analyst login")

    cluster.play("hosts.yml", SPEC, print, tmp_path / "log", "-e", json.dumps(GIVEN), "--limit=localhost,db")

    for role, expected in (("analyst", "analyst"), ("app", "")):
        password = f"PGPASSWORD={primacy(cluster, 'token', role).stdout.strip()}"
        psql = ("psql", "service=writer user=analyst", "-XAtc", "select current_user")
        assert cluster.lab.execute(cluster.app, "env", password, *psql, check=False).strip() == expected
