"""A cluster as `site.yml` leaves it."""

import pytest

from tests.lab.backups import backups
from tests.lab.conftest import SPEC

pytestmark = pytest.mark.lab


def test_the_cluster_is_healthy_and_serves_writers_readers_and_pooled_clients(cluster):
    status = cluster.wait_until_healthy(SPEC.nodes)

    assert status["mode"] == "quorum"
    assert backups(cluster, status["holder"], "status")["last_backup"]
    for service in ("writer", "reader", "pool"):
        assert cluster.lab.execute(cluster.app, "psql", f"service={service}", "-XAtc", "select 1") == "1\n"
