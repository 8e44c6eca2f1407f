"""A busy database changes its primary without checkpoints, and its standbys can be prewarmed."""

from __future__ import annotations

import time

import pytest

from rehearsal.benchmarks.busy import DROP_CACHE
from rehearsal.scenarios.faults import POSTGRES_UNIT
from rehearsal.scenarios.steps import TestRun, power_loss, switchover
from tests.lab.conftest import SPEC

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

FILL = "drop table if exists busy; create table busy as select md5(n::text) from generate_series(1, 100000) n"
MUCH_WAL = "select pg_logical_emit_message(true, 'test', repeat('x', 1 << 20)) from generate_series(1, 130)"
# The share of a file that is in the page cache.
CACHED = """
import ctypes, mmap, sys
with open(sys.argv[1], "rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_COPY) as mapped:
    pages = (ctypes.c_ubyte * (len(mapped) // mmap.PAGESIZE))()
    at = ctypes.addressof(ctypes.c_char.from_buffer(mapped))
    assert ctypes.CDLL(None).mincore(ctypes.c_void_p(at), ctypes.c_size_t(len(mapped)), pages) == 0
print(sum(page & 1 for page in pages) / len(pages))
"""
TIMER = "failover-prewarm.timer"


def test_a_switchover_writes_no_checkpoint_and_the_old_primary_needs_no_rewind(run: TestRun) -> None:
    cluster = run.cluster
    old, new = cluster.wait_until_healthy(3)["holder"], cluster.successor()
    cluster.settle()  # an old restartpoint would explain the WAL by archive_timeout
    cluster.change(FILL)  # without dirty buffers, the promotion's own checkpoint would be over at once
    cluster.change(MUCH_WAL)
    cluster.wait_for_replay()

    step = switchover(run, new)

    assert (step.lost, step.double) == (0, 0)
    for node in (old, new):
        assert "checkpoint starting: immediate" not in cluster.journal(node, step.began_at, POSTGRES_UNIT)
    assert "received immediate shutdown" in cluster.journal(old, step.began_at, POSTGRES_UNIT)
    assert "name=rewind" not in cluster.journal(old, step.began_at)


def test_primaries_that_fail_before_their_first_checkpoint_are_rewound(run: TestRun) -> None:
    cluster, began = run.cluster, time.time()
    for _ in range(3):
        cluster.wait_until_healthy(3)
        cluster.change(MUCH_WAL)

        assert power_loss(run).good

    assert not any("name=clone" in cluster.journal(node, began) for node in cluster.nodes())


def test_a_standby_caches_what_the_primary_reads_while_prewarming_is_on(cluster, tmp_path) -> None:
    lab, primary, standby = cluster.lab, cluster.wait_until_healthy(3)["holder"], cluster.successor()
    cluster.change(FILL)
    cluster.settle()
    relation = cluster.query(primary, "select pg_relation_filepath('busy')")
    file = f"{cluster.query(standby, 'show data_directory')}/{relation}"

    def state() -> str:
        return lab.execute(standby, "systemctl", "is-active", TIMER, check=False).strip()

    cluster.play("site.yml", SPEC, print, tmp_path / "on", "-e", "primacy_prewarm=yes")
    assert state() == "active"
    cluster.query(primary, "select count(*) from busy")
    lab.execute(standby, "sh", "-c", DROP_CACHE, "sh", file)
    assert lab.execute(standby, "python3", "-c", CACHED, file).strip() == "0.0"
    for node in (primary, standby):
        lab.execute(node, "systemctl", "start", "failover-prewarm", timeout_s=120)

    assert lab.execute(standby, "python3", "-c", CACHED, file).strip() == "1.0"
    assert cluster.query(primary, "select count(*) from pg_proc where probin like '%prewarm'") == "0"
    cluster.play("site.yml", SPEC, print, tmp_path / "off")
    assert state() == "inactive"
