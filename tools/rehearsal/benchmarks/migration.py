"""`./run measure --migrate`: the first copy against pg_dump and pg_restore, and the writers' pause.

The source is PostgreSQL 15 on the application host. Both copies run on the primary, without other load.
"""

from __future__ import annotations

import time
from collections.abc import Iterator

from rehearsal.benchmarks.series import Reading
from rehearsal.cluster import Cluster
from rehearsal.errors import RehearsalError
from rehearsal.migration import DATABASE, LONG_S, ROLE, Move, source_for, turn_since
from rehearsal.waiting import wait_for

SOURCE_VERSION, SCALE = 15, 12
# A second large table, so that two jobs have work.
ORDERS = """
SET ROLE app;
CREATE TABLE orders AS
  SELECT n AS id, md5(n::text) AS customer, (n % 100000 / 100.0)::numeric(10, 2) AS price,
         timestamptz '2025-01-01' + n * interval '1 s' AS at, 'note, ' || n AS note
    FROM generate_series(1, 1000000) AS n;
ALTER TABLE orders ADD PRIMARY KEY (id);
CREATE INDEX ON orders (customer)
"""
DUMP = "/srv/postgresql/dump"
STATE = "SELECT state ->> '{}' FROM primacy_migration_state.migration"


def measure(cluster: Cluster, _nodes: int, runs: int) -> Iterator[Reading]:
    with source_for(cluster, SOURCE_VERSION) as move:
        move.fill(SCALE)
        move.on_source(ORDERS, "VACUUM ANALYZE")
        yield Reading("data, MB", int(move.on_source(f"SELECT pg_database_size('{DATABASE}')")) / 1e6)
        for _ in range(runs):
            dump_s, copy_s = _dump_and_restore_s(move), _copy_s(move)
            yield Reading("pg_dump -j 2 and pg_restore -j 2, s", dump_s)
            yield Reading("first copy, s", copy_s)
            yield Reading("first copy to dump and restore, ratio", copy_s / dump_s)
            move.migrate("abort", "--yes")
            move.drop_copy()
        yield from _pauses(move, runs)
        move.migrate("abort", "--yes")
        move.drop_copy()


def _dump_and_restore_s(move: Move) -> float:
    cluster, primary = move.cluster, move.cluster.primary()
    source = f"host={move.address} user={ROLE} dbname={DATABASE} password={move.password}"
    cluster.lab.execute(primary, "install", "-d", "-o", "postgres", DUMP)
    cluster.settle()
    began = time.monotonic()
    cluster.as_superuser(primary, "pg_dump", "-j2", "-Fd", "-f", DUMP, source, timeout_s=LONG_S)
    cluster.as_superuser(primary, "pg_restore", "-j2", "-C", "-d", "postgres", DUMP, timeout_s=LONG_S)
    took_s = time.monotonic() - began
    cluster.lab.execute(primary, "rm", "-r", DUMP)
    move.drop_copy()
    return took_s


def _copy_s(move: Move) -> float:
    """Return the time from the end of the check until the tables are copied, indexed and analyzed."""
    cluster, primary = move.cluster, move.cluster.primary()
    move.allow_subscriptions()
    cluster.settle()
    move.migrate("start", *move.from_source)
    wait_for(
        "the copy", lambda: cluster.try_query(primary, STATE.format("phase")) == "replicating", LONG_S, 0.5
    )
    return time.time() - float(cluster.query(primary, STATE.format("copy_began_at")))


def _pauses(move: Move, runs: int) -> Iterator[Reading]:
    move.allow_subscriptions()
    with move.recorder() as recorder, move.pgbench():
        move.copy()
        began = time.time()
        move.migrate("verify")
        yield Reading("verify, s", time.time() - began)
        yield Reading("verify: longest write gap, s", turn_since(recorder, began, "source").pause_s)
        for verb, to in (("switch", "target"), ("back", "source")) * runs:
            began = time.time()
            answer = move.migrate(verb, "--yes")
            turn = turn_since(recorder, began, to)
            if turn.lost or turn.double:
                raise RehearsalError(f"`{verb}` was unsafe: {turn}", hint="See failover-migration's journal.")
            yield Reading(f"{verb}: longest write gap, s", turn.pause_s)
            yield Reading(f"{verb}: neither side admits clients, s", answer["pause_s"])
