"""`./run measure --rewinds`: time an old primary's rejoin after equal divergence, with three data sizes.

The largest comes first, so that `pg_wal` is about the same size for each: pg_rewind copies all of it.
"""

from __future__ import annotations

from collections.abc import Iterator

from failover_agent.core.replication.sync_choice import MOST_MEMBERS
from rehearsal.benchmarks.series import Reading
from rehearsal.cluster import Cluster
from rehearsal.errors import RehearsalError
from rehearsal.scenarios.faults import POSTGRES_UNIT
from rehearsal.waiting import wait_for

SIZES_GB = (5.0, 1.0, 0.1)
PAGE_BYTES = 8192
# One row a page: many pages for little WAL.
FILL = """
create table filling_{number} with (fillfactor = 10, autovacuum_enabled = off) as
select repeat('x', 400) from generate_series(1, {pages})
"""
# Insert 20,000 rows that no standby receives, then kill the server.
DIVERGE = f"""
set -e
pkill -STOP -f '^postgres: .*walsender'
psql -h /run/postgresql -Xq -c 'set synchronous_commit = local' \\
    -c 'insert into diverging select md5(n::text) from generate_series(1, 20000) n'
postmaster=$(systemctl show -P MainPID {POSTGRES_UNIT})
date +%s.%N
kill -KILL "$postmaster"
"""  # noqa: S608  # no external input


def measure(cluster: Cluster, nodes: int, runs: int) -> Iterator[Reading]:
    cluster.change("create table diverging (what text)")
    for number, (size, smaller) in enumerate(zip(SIZES_GB, (*SIZES_GB[1:], 0.0), strict=True)):
        cluster.change(FILL.format(number=number, pages=round((size - smaller) * 1e9 / PAGE_BYTES)))
    for number, size in enumerate(SIZES_GB):
        for _ in range(runs):
            yield Reading(f"{size:g} GB: rejoin, s", _comes_back_s(cluster, nodes))
            wal = cluster.query(cluster.primary(), "select sum(size) from pg_ls_waldir()")
            yield Reading(f"{size:g} GB: `pg_wal`, MB", int(wal) / 1e6)
        cluster.change(f"drop table filling_{number}")
    cluster.change("drop table diverging")


def _lose_the_primary(cluster: Cluster, nodes: int) -> tuple[str, float]:
    """Kill the primary; return its name and the time. Without a full sync set it might restart in place."""
    cluster.wait_until_healthy(nodes)
    cluster.wait_for_sync_set(MOST_MEMBERS)
    old = cluster.primary()
    cluster.settle()
    killed_at = float(cluster.as_superuser(old, "sh", "-c", DIVERGE))
    wait_for(f"a primary other than {old}", lambda: cluster.primary() != old, 120)
    return old, killed_at


def _comes_back_s(cluster: Cluster, nodes: int) -> float:
    old, killed_at = _lose_the_primary(cluster, nodes)
    took_s = cluster.wait_until_streaming(old, killed_at)
    if "event=diverged-kept" not in cluster.journal(old, killed_at):
        raise RehearsalError(f"{old} rejoined without pg_rewind", hint="See its agent's journal.")
    return took_s
