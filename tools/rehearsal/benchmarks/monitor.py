"""`./run measure --monitor`: the monitor's CPU and memory on the primary, with 200 sessions.

They are those of the unit's cgroup, so they include journalctl but not PostgreSQL's work for the samples.
Backups, Prometheus and CloudWatch are on. RSS counts shared libraries in full, PSS in proportion.
"""

from __future__ import annotations

import time
from collections.abc import Iterator

from rehearsal.benchmarks import cost
from rehearsal.benchmarks.series import Reading
from rehearsal.clients import load
from rehearsal.cluster import Cluster
from rehearsal.waiting import wait_for, wait_until

UNIT = "failover-monitor.service"
COUNT_S = 60.0
# The sampler's hard case, on a server that is otherwise at rest: all sessions are active, most of them wait
# for one of a few rows, and each statement has its own literals.
CONTENDED = r"""\set branch random(1, 5)
\set delta random(-5000, 5000)
BEGIN;
UPDATE pgbench_branches SET bbalance = bbalance + :delta WHERE bid = :branch;
SELECT pg_sleep(0.02);
COMMIT;
"""
CASES = {"idle": "\\sleep 1 s\n", "active": CONTENDED}
PEAK_RSS_KB = f"awk '/^VmHWM:/ {{ print $2 }}' /proc/$(systemctl show -pMainPID --value {UNIT})/status"
CONNECTED = "select count(*) from pg_stat_activity where application_name = 'pgbench'"


def measure(
    cluster: Cluster, nodes: int, runs: int, sessions: int = load.CLIENTS, count_s: float = COUNT_S
) -> Iterator[Reading]:
    primary = cluster.wait_until_healthy(nodes)["holder"]
    load.prepare(cluster)

    def wait_for_sessions(count: int) -> None:
        wait_for(f"{count} sessions", lambda: int(cluster.query(primary, CONNECTED)) == count or None, 120, 1)

    for case, script in CASES.items():
        bench = f"pgbench -n -T {runs * count_s + 300:.0f} -c {sessions} -f /tmp/{case}.sql service=writer"
        start = f'printf %s "$1" >/tmp/{case}.sql; {bench} >/dev/null 2>&1 </dev/null & echo $!'
        pid = cluster.lab.execute(cluster.app, "sh", "-c", start, "sh", script).strip()
        try:
            wait_for_sessions(sessions)
            for _ in range(runs):
                before = cost.usage(cluster, primary, UNIT)
                wait_until(time.time() + count_s)
                spent = cost.between(primary, "primary", before, cost.usage(cluster, primary, UNIT))
                yield Reading(f"monitor with {sessions} {case} sessions, % of a core", spent.cpu_percent)
                yield Reading(f"monitor with {sessions} {case} sessions, PSS, MB", spent.memory_mb)
        finally:
            cluster.lab.execute(cluster.app, "sh", "-c", f"kill {pid}", check=False)
        wait_for_sessions(0)
    yield Reading("monitor's peak RSS, MB", int(cluster.lab.execute(primary, "sh", "-c", PEAK_RSS_KB)) / 1024)
