"""`./run measure --blue-green`: the pause of a switch between PostgreSQL 17 and 18, beside a switchover's.

Each run is a switchover, a switch and a switch back. The data grows through the migration between the sizes.
"""

from __future__ import annotations

import statistics
import time
from collections.abc import Iterator

from rehearsal.benchmarks.series import Reading
from rehearsal.blue_green import COMMAND_S, NEW, BlueGreen, Turn, turn_since
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import Cluster, ClusterSpec, Say
from rehearsal.errors import RehearsalError
from rehearsal.waiting import wait_for

SIZES_GB = (0.1, 2.0)
BATCH_GB = 0.1
TABLE = "create table filling (id bigint generated always as identity primary key, payload text not null)"
# Just too short for compression: four rows fill a page.
BATCH = "insert into filling (payload) select repeat(md5(n::text), 59) from generate_series(1, 49000) n"
ROWS = "select count(*) from filling"


def measure(cluster: Cluster, spec: ClusterSpec, runs: int, say: Say) -> Iterator[Reading]:
    both = BlueGreen.of(cluster, spec)
    with Recorder(cluster.lab, cluster.app, {}):  # creates its table
        _as_application(cluster, TABLE)
    say(f"building a generation with PostgreSQL {NEW}")
    began = time.time()
    both.begin(NEW)
    yield Reading("start, until it replicates, s", time.time() - began)
    yield from at_each_size(both, spec.nodes, runs, say)


def at_each_size(both: BlueGreen, nodes: int, runs: int, say: Say) -> Iterator[Reading]:
    """Measure a migration from generation 1 to 2 that replicates, with an empty table `filling`."""
    cluster, blue, batches = both.cluster, both.generation(1), 0
    for size in SIZES_GB:
        say(f"loading {size:g} GB")
        while batches < round(size / BATCH_GB):
            _grow(both)
            batches += 1
        blue.settle()
        both.generation(2).settle()
        plain_s, turns = list[float](), list[Turn]()
        with Recorder(cluster.lab, cluster.app, cluster.nodes(), pooled=True) as recorder:
            for _ in range(runs):
                both.wait_for_slots()
                began = time.time()
                blue.switch_over(blue.successor())
                blue.wait_until_healthy(nodes)
                plain_s.append(_safe(turn_since(recorder, began, 1)).pause_s)
                yield Reading(f"{size:g} GB: switchover, longest write gap, ms", 1000 * plain_s[-1])
                both.wait_until_replicating()
                for verb, to in (("switch", 2), ("back", 1)):
                    turns.append(turn := _safe(both.turn(recorder, verb, to, verify=verb == "switch")))
                    yield Reading(f"{size:g} GB: {verb}, longest write gap, ms", 1000 * turn.pause_s)
                    yield Reading(f"{size:g} GB: either, through PgBouncer, ms", 1000 * turn.pooled_pause_s)
        share = statistics.median(turn.pause_s for turn in turns) / statistics.median(plain_s)
        yield Reading(f"{size:g} GB: median gap as a share of the switchover's, %", 100 * share)


def _grow(both: BlueGreen) -> None:
    """Add a batch and wait for it, so that the slot stays within max_slot_wal_keep_size."""
    _as_application(both.cluster, BATCH)
    blue, green = both.generation(1), both.generation(2)
    rows = blue.query(blue.primary(), ROWS, "app")
    wait_for(
        "a batch to arrive",
        lambda: green.try_query(green.primary(), ROWS, "app") == rows,
        COMMAND_S,
        every_s=2,
    )


def _as_application(cluster: Cluster, statement: str) -> None:
    cluster.lab.execute(cluster.app, "psql", "service=writer", "-Xqc", statement, timeout_s=COMMAND_S)


def _safe(turn: Turn) -> Turn:
    if turn.lost or turn.double:
        raise RehearsalError(f"a step was unsafe: {turn}", hint="See the agents' journals.")
    return turn
