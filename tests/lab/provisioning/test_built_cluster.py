"""A cluster as `site.yml` leaves it."""

from functools import partial

import pytest

from rehearsal.waiting import wait_for
from tests.lab.backups import backups
from tests.lab.conftest import SPEC

pytestmark = pytest.mark.lab


def test_the_cluster_is_healthy_and_serves_writers_readers_and_pooled_clients(cluster):
    status = cluster.wait_until_healthy(SPEC.nodes)

    assert status["mode"] == "quorum"
    assert backups(cluster, status["holder"], "status")["last_backup"]
    for service in ("writer", "reader", "pool"):  # after a boot, the last two may follow the writer
        words = ("psql", f"service={service}", "-XAtc", "select 1")
        query = partial(cluster.lab.execute, cluster.app, *words, check=False)
        assert wait_for(f"an answer from service={service}", query, 60, every_s=1) == "1\n"
