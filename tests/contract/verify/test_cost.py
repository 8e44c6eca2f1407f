"""A comparison costs little more CPU time than reading the files. `pytest -s` prints the ratio."""

from __future__ import annotations

import os
import statistics
import time
from pathlib import Path

import pytest

from tests.contract.verify.servers import Servers, servers

pytestmark = [pytest.mark.lab, pytest.mark.slow]

# One row a page: 800 MB for little WAL.
FILL = "CREATE TABLE t WITH (fillfactor = 10) AS SELECT repeat('x', 400) FROM generate_series(1, 100000)"


def cpu_s(two: Servers) -> float:
    """Return the CPU time of this process, and of the servers' sessions that have ended."""
    ticks = 0
    for one in two.nodes.values():
        one.wait_for("NOT EXISTS (SELECT FROM pg_stat_activity WHERE application_name = 'failover-verify')")
        postmaster = (one.plan.data_dir / "postmaster.pid").read_text().split()[0]
        ticks += sum(map(int, Path(f"/proc/{postmaster}/stat").read_text().rpartition(")")[2].split()[13:15]))
    return time.process_time() + ticks / os.sysconf("SC_CLK_TCK")


def reading_s(two: Servers) -> float:
    began, buffer = time.process_time(), bytearray(1 << 20)
    for one in two.nodes.values():
        for path in (*one.plan.data_dir.glob("base/*/*"), *one.plan.data_dir.glob("global/*")):
            with path.open("rb", buffering=0) as file:
                while file.readinto(buffer):
                    pass
    return time.process_time() - began


def verifying_s(two: Servers) -> float:
    began = cpu_s(two)
    assert two.verify().result == "equal"
    return cpu_s(two) - began


def test_a_full_run_takes_a_few_times_the_cpu_time_of_reading_the_cached_files() -> None:
    with servers(2, settings="autovacuum = off") as two:
        two.primary.sql(FILL)
        two.flush()
        pairs = [(reading_s(two), verifying_s(two)) for _run in range(3)]

    read_s, verified_s = map(statistics.median, zip(*pairs, strict=True))
    print(f"reading {read_s:.2f} s, verify {verified_s:.2f} s, ratio {verified_s / read_s:.1f}")
    assert verified_s < 10 * read_s
