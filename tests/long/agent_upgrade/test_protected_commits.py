"""`apply` protects the commits of the last release's pair of nodes, and restarts no server for that."""

import pytest

from primacy_base.common import commit_library
from rehearsal.waiting import wait_for
from tests.lab.judgement import assert_all_there, assert_one_writer
from tests.lab.labs import written_to

from .test_released_units import RELEASE, SPEC, cluster_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(7200)]

STARTED = "select pg_postmaster_start_time()"
IS_LOADED = "select count(*) from pg_settings where name = 'primacy_commit.enabled'"
LIBRARY = str(commit_library.path_of(17))


def test_a_running_pair_becomes_synchronous_and_gets_the_library_in_sessions_then_at_its_start(tmp_path):
    log = tmp_path / "play.log"
    with cluster_of(RELEASE, SPEC) as cluster, written_to(cluster, SPEC) as run:
        primary, standby = cluster.primary(), cluster.successor()
        started = {node: cluster.query(node, STARTED) for node in (primary, standby)}
        assert cluster.mode() == "async"

        cluster.play("site.yml", SPEC, print, log, "--check")
        assert "replication mode: async -> quorum" in log.read_text()
        assert (cluster.mode(), cluster.query(primary, IS_LOADED)) == ("async", "0")

        cluster.play("site.yml", SPEC, print, log)
        assert (cluster.mode(), cluster.primary()) == ("quorum", primary)
        for node, at in started.items():
            assert (cluster.query(node, STARTED), cluster.query(node, IS_LOADED)) == (at, "1")

        cluster.lab.execute(standby, "mv", LIBRARY, "/root/")
        wait_for("a login without the library", lambda: cluster.try_query(standby, IS_LOADED) == "0", 30)
        cluster.lab.execute(standby, "mv", f"/root/{commit_library.NAME}.so", LIBRARY)

        cluster.play("update.yml", SPEC, print, log, "-e", "update_packages=none")
        for node in started:
            assert cluster.query(node, "show local_preload_libraries") == ""
            assert cluster.query(node, IS_LOADED) == "1"
        assert_one_writer(run.recorder)
        assert_all_there(run.recorder)
