"""`./run measure --busy`: faults with 2 GB of dirty buffers, under full load, on volumes limited like gp3.

Each transaction updates a row in 2 GB, and reads ten from 0.25 GB that nobody writes. A standby has the
former in its cache, because it replays the updates. It has the latter only if it is prewarmed.
"""

from __future__ import annotations

import statistics
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

from rehearsal.benchmarks.series import Reading
from rehearsal.clients import load
from rehearsal.clients.recorder import DEFAULT_SETTINGS, Recorder
from rehearsal.cluster import CHANGE_S, Cluster
from rehearsal.errors import RehearsalError
from rehearsal.scenarios.faults import POSTGRES_UNIT
from rehearsal.scenarios.floor import read_floor_s
from rehearsal.scenarios.steps import TestRun, give_power_back, result, wait_for_another
from rehearsal.waiting import wait_for, wait_until

SETTINGS = {"shared_buffers": "2800MB", "checkpoint_timeout": "30min", "wal_keep_size": "256MB"}
WRITTEN_PAGES, READ_PAGES = 262144, 32768
BEFORE_S, WINDOW_S = 7, 3
RECOVERED = 0.9
# One row a page: many dirty buffers for little WAL.
TABLE = """
create table if not exists {name} (id int primary key, n int, filler text)
  with (fillfactor = 10, autovacuum_enabled = off);
insert into {name} select id, 0, repeat('x', 400) from generate_series(1, {pages}) id on conflict do nothing;
analyze {name}
"""
TRANSACTION = f"""
\\set id random(1, {WRITTEN_PAGES})
update busy_written set n = (select sum(n) from busy_read where id = any(array(
  select 1 + (random() * {READ_PAGES - 1})::int from generate_series(1, 10)))) where id = :id;
"""  # noqa: S608  # no external input
BUFFERS = "from pg_buffercache where"
DIRTY_GB = f"select count(*) * 8192 / 1e9 {BUFFERS} isdirty"
EVICT = f"select count(pg_buffercache_evict(bufferid)) {BUFFERS} relfilenode = {{}}"
DROP_CACHE = 'sync "$1"; dd if="$1" iflag=nocache count=0'

PREWARM = ("/opt/failover-agent/current/venv/bin/primacy-node", "prewarm", "--fast")
SHUT_DOWN = "database system is shut down"
TRIALS = (("power_loss", True), ("switchover", False))  # and whether prewarmed


def measure(cluster: Cluster, nodes: int, runs: int) -> Iterator[Reading]:
    cluster.change("create extension if not exists pg_buffercache")
    for name, pages in (("busy_written", WRITTEN_PAGES), ("busy_read", READ_PAGES)):
        _as_client(cluster, TABLE.format(name=name, pages=pages))
    cluster.settle()
    conninfo = f"service=writer {DEFAULT_SETTINGS}"
    with Recorder(cluster.lab, cluster.app, cluster.nodes(), conninfo=conninfo) as recorder:
        run = TestRun(cluster, recorder, nodes, lambda _: None, mode=cluster.mode())
        for _ in range(runs):
            for fault, is_warm in TRIALS:
                yield from _trial(run, fault, is_warm)
    _as_client(cluster, "drop table busy_written, busy_read")


def _trial(run: TestRun, fault: str, is_warm: bool) -> Iterator[Reading]:
    """One fault. The old primary rejoins only afterwards, because all hosts share this machine's cores."""
    cluster, lab = run.cluster, run.cluster.lab
    primary = cluster.wait_until_healthy(run.nodes)["holder"]
    _prepare(cluster, primary, is_warm)
    with load.continuous(cluster, TRANSACTION):
        wait_until(time.time() + BEFORE_S)
        dirty_gb, to = float(cluster.query(primary, DIRTY_GB)), cluster.successor()
        fault_at = time.time()
        if fault == "switchover":
            cluster.switch_over(to)
            wait_for(
                "the shutdown", lambda: SHUT_DOWN in cluster.journal(primary, fault_at, POSTGRES_UNIT), 60
            )
            lab.fault("pause", primary)
        else:
            lab.fault("crash", primary)
        served_at = wait_for_another(run, primary, fault_at)
        regained_at = wait_for(
            "the old throughput", lambda: regained(load.rates(cluster), fault_at, served_at), CHANGE_S, 2
        )
    if fault == "switchover":
        lab.fault("resume", primary)
    done, floor_s = result(fault, run, fault_at, fault_at, 0, None), read_floor_s(lab, fault_at, time.time())
    if not done.good:
        raise RehearsalError(f"busy database: {done}", hint="Writes were lost. See the agents' journals.")
    for node in lab.running("db"):
        lab.fault("disk-free", node)
    cluster.wait_until_streaming(primary, give_power_back(lab, primary))
    what = f"busy, {'prewarmed' if is_warm else 'cold cache'}, {fault.replace('_', ' ')}"
    yield Reading("busy: dirty buffers, GB", dirty_gb)
    yield Reading(f"{what}: outage, s", done.outage_s)
    yield Reading(f"{what}: floor, s", floor_s)
    yield Reading(f"{what}: from first write to 90 % of throughput, s", regained_at - served_at)


def regained(rates: Sequence[tuple[float, float]], fault_at: float, served_at: float) -> float | None:
    """Return when the first WINDOW_S began whose median rate is RECOVERED of that before the fault.

    `rates` has the end of each second, and the transactions in it.
    """
    wanted = RECOVERED * statistics.median(rate for at, rate in rates if at <= fault_at)
    after = [(at, rate) for at, rate in rates if at > served_at]
    windows = (after[first : first + WINDOW_S] for first in range(len(after) - WINDOW_S + 1))
    good = (window[0][0] - 1 for window in windows if statistics.median(r for _, r in window) >= wanted)
    return next((max(at, served_at) for at in good), None)


def _prepare(cluster: Cluster, primary: str, is_warm: bool) -> None:
    """Dirty the buffers and set the caches at full speed, then limit the volumes."""
    lab, data_dir = cluster.lab, cluster.query(primary, "show data_directory")
    cluster.change("checkpoint")
    _as_client(cluster, "update busy_written set n = 1; select sum(n) from busy_read")
    file = _as_client(cluster, "select pg_relation_filepath('busy_read')")
    replayed = "select bool_and(pg_current_wal_lsn() - replay_lsn < 1e5) from pg_stat_replication"
    wait_for("standbys to replay", lambda: cluster.try_query(primary, replayed) == "t", CHANGE_S)

    def set_cache(node: str) -> None:
        if node != primary:
            cluster.query(node, EVICT.format(file.rpartition("/")[2]))
            lab.execute(node, "sh", "-c", DROP_CACHE, "sh", f"{data_dir}/{file}")
        if is_warm:
            lab.execute(node, *PREWARM, timeout_s=CHANGE_S)
        lab.execute(node, "sync", "-f", data_dir, timeout_s=CHANGE_S)
        lab.fault("disk-limit", node)

    set_cache(primary)  # it lists its buffers for the others
    with ThreadPoolExecutor() as pool:
        list(pool.map(set_cache, cluster.nodes().keys() - {primary}))


def _as_client(cluster: Cluster, statements: str) -> str:
    words = ("psql", "-XAtq", "-c", statements, "service=writer")
    return cluster.lab.execute(cluster.app, *words, timeout_s=CHANGE_S).strip()
