"""A standby keeps in its page cache what the primary reads."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from rehearsal.benchmarks.busy import DROP_CACHE
from rehearsal.cluster import Cluster
from tests.lab import clusters
from tests.lab.labs import copy_of

from .test_busy import FILL

pytestmark = pytest.mark.lab

SPEC = clusters.POOLED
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


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with copy_of(SPEC) as copy:
        yield copy


def test_a_standby_caches_what_the_primary_reads_while_prewarming_is_on(cluster, tmp_path) -> None:
    lab, primary, standby = cluster.lab, cluster.wait_until_healthy(3)["holder"], cluster.successor()
    cluster.change(FILL)
    cluster.settle()
    relation = cluster.query(primary, "select pg_relation_filepath('busy')")
    file = f"{cluster.query(standby, 'show data_directory')}/{relation}"

    def state() -> str:
        return lab.execute(standby, "systemctl", "is-active", TIMER, check=False).strip()

    assert state() == "active"
    cluster.query(primary, "select count(*) from busy")
    lab.execute(standby, "sh", "-c", DROP_CACHE, "sh", file)
    assert lab.execute(standby, "python3", "-c", CACHED, file).strip() == "0.0"
    for node in (primary, standby):
        lab.execute(node, "systemctl", "start", "failover-prewarm", timeout_s=120)

    assert lab.execute(standby, "python3", "-c", CACHED, file).strip() == "1.0"
    assert cluster.query(primary, "select count(*) from pg_proc where probin like '%prewarm'") == "0"
    cluster.play("site.yml", SPEC, print, tmp_path / "off", "-e", '{"primacy_prewarm": false}')
    assert state() == "inactive"
