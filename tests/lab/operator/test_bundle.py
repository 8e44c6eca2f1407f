"""`primacy bundle` on hosts: planted secrets stay out, and a frozen node is named instead of awaited."""

from __future__ import annotations

import json
import tarfile
from pathlib import Path

import pytest

from rehearsal.cluster import Cluster
from tests.lab.conftest import SPEC
from tests.lab.operator.command import environment, primacy

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

STATEMENTS = (
    "CREATE TEMP TABLE bundled (mail text UNIQUE); INSERT INTO bundled VALUES ('PLANTED1'), ('PLANTED1')",
    "SELECT 'first line\nPLANTED2\nLOG:  statement: PLANTED3'::int",
    "DO $$ BEGIN RAISE EXCEPTION 'no credit for %', 'PLANTED4'; END $$",
    "ALTER ROLE nobody_here PASSWORD 'PLANTED5'",
    "SELECT pg_reload_conf()",
)
SETTING = "archive_cleanup_command = 'true --password PLANTED6'"


def contents(file: Path) -> dict[str, str]:
    with tarfile.open(file) as tar:
        found = {member.name.partition("/")[2]: tar.extractfile(member) for member in tar}
        return {name: content.read().decode() for name, content in found.items() if content}


def test_planted_secrets_and_values_are_in_no_file(cluster: Cluster, tmp_path: Path) -> None:
    primary = str(cluster.wait_until_healthy(SPEC.nodes)["holder"])
    password = Path(environment(cluster)["PRIMACY_SECRETS_DIR"], "passwords/replication").read_text().strip()
    cluster.lab.execute(primary, "sed", "-i", f"1i {SETTING}", "/etc/primacy/postgresql/postgresql.conf")
    for statement in STATEMENTS:
        cluster.as_superuser(primary, "psql", "-Xc", statement, check=False)
    as_a_unit = ("systemd-run", "--wait", "--unit=primacy-nat")  # a unit whose log is collected
    cluster.lab.execute(primary, *as_a_unit, "echo", f"marker {password} PLANTED6")
    logged = cluster.lab.execute(primary, "journalctl", "-u", "primacy-postgresql", "-n", "500")
    assert all(f"PLANTED{number}" in logged for number in range(1, 7))

    summary = json.loads(primacy(cluster, "bundle", str(tmp_path / "b.tar.gz"), "--json").stdout)

    files = contents(tmp_path / "b.tar.gz")
    assert summary["silent"] == {}
    assert [name for name, text in files.items() if "PLANTED" in text or password in text] == []
    assert "marker [removed] [removed]" in files[f"{primary}/logs/primacy-nat.log"]
    assert "INSERT INTO bundled VALUES (?)" in files[f"{primary}/logs/primacy-postgresql.log"]
    assert "archive_cleanup_command" in files[f"{primary}/settings/in-effect.conf"]
    assert {json.loads(files[f"{node}/status.json"])["holder"] for node in cluster.nodes()} == {primary}


def test_a_frozen_node_is_named_and_the_others_are_collected(cluster: Cluster, tmp_path: Path) -> None:
    primary = cluster.wait_until_healthy(SPEC.nodes)["holder"]
    frozen = max(set(cluster.nodes()) - {primary})

    cluster.lab.fault("pause", frozen)
    try:
        primacy(cluster, "bundle", str(tmp_path / "b.tar.gz"), "--timeout", "30")
    finally:
        cluster.lab.fault("resume", frozen)

    files = contents(tmp_path / "b.tar.gz")
    assert list(json.loads(files["summary.json"])["silent"]) == [frozen]
    assert f"{primary}/logs/failover-agent.log" in files
