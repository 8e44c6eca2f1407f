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


def test_every_server_was_started_with_the_library_and_no_node_has_a_compiler(cluster):
    leftovers = "ls -d /usr/bin/*gcc* /usr/include/postgresql /var/cache/primacy-build 2>/dev/null; true"
    for node in cluster.nodes():
        assert cluster.query(node, "select setting from pg_settings where name ~ '^primacy_commit'") == "on"
        assert cluster.query(node, "show local_preload_libraries") == ""
        assert cluster.lab.execute(node, "sh", "-c", leftovers) == ""
