"""A cluster from which Primacy was removed is plain PostgreSQL."""

import pytest

from tests.lab.conftest import SPEC

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]


def test_clients_write_at_the_same_address_without_any_agent(cluster, tmp_path):
    primary = cluster.wait_until_healthy(SPEC.nodes)["holder"]

    cluster.play("remove.yml", SPEC, print, tmp_path / "remove.log", "-e", "remove_confirm=primacy")

    assert cluster.status() is None
    written = "create table plain as select current_setting('cluster_name'); table plain"
    assert cluster.lab.execute(cluster.app, "psql", "service=writer", "-XAtqc", written).strip() == primary
