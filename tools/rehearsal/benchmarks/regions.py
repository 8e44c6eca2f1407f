"""`./run measure --region`: the lag of a standby cluster, and the write gaps of switchover and takeover.

The regions are 70 ms apart. Each run is a local switchover, a switchover between the regions, and a takeover
after the writer's region has lost power.
"""

from __future__ import annotations

import statistics
import time
from collections.abc import Iterator

from rehearsal.benchmarks.series import Reading
from rehearsal.clients import load
from rehearsal.clients.history import overlapping
from rehearsal.clients.regions import Writers
from rehearsal.cluster import Cluster, ClusterSpec, Say
from rehearsal.demos.demo import KEPT
from rehearsal.errors import RehearsalError
from rehearsal.pair import ROUND_TRIP_S, Pair, holder, region
from rehearsal.waiting import wait_until

# The age of the last replayed commit, ten times a second. All lab hosts share one clock.
AGES = """
    select extract(epoch from clock_timestamp() - pg_last_xact_replay_timestamp())
    from (select pg_sleep(0.1) from generate_series(1, 200)) as samples
"""


def measure(cluster: Cluster, spec: ClusterSpec, runs: int, say: Say) -> Iterator[Reading]:
    pair = Pair.in_lab(cluster.lab.name)
    say("building the standby cluster")
    pair.join(spec, lambda _: None, KEPT)
    yield from of_pair(pair, spec.nodes, runs)


def of_pair(pair: Pair, nodes: int, runs: int) -> Iterator[Reading]:
    pair.fault("peering", "delay", str(ROUND_TRIP_S))
    for _ in range(runs):
        with Writers(pair) as writers:
            writers.start(pair.wait_until_healthy(nodes)[0])
            yield from _switchovers(pair, nodes, writers)
            yield from _takeover(pair, nodes, writers)
    yield from _lags(pair, nodes, runs)  # last, because a rewind would copy the WAL of its load


def _lags(pair: Pair, nodes: int, runs: int) -> Iterator[Reading]:
    writing, standby = pair.wait_until_healthy(nodes)
    load.prepare(writing)
    writing.settle()
    with load.continuous(writing):
        wait_until(time.time() + load.WARM_S)
        for _ in range(runs):
            began = time.time()
            ages = [float(age) for age in standby.query(holder(standby), AGES).split()]
            rates = [rate for at, rate in load.rates(writing) if at > began]
            yield Reading("under pgbench: throughput, tps", statistics.mean(rates))
            yield Reading("under pgbench: median lag in 20 s, ms", 1000 * statistics.median(ages))
            yield Reading("under pgbench: highest lag in 20 s, ms", 1000 * max(ages))


def _switchovers(pair: Pair, nodes: int, writers: Writers) -> Iterator[Reading]:
    writing, standby = pair.wait_until_healthy(nodes)
    began = time.time()
    writing.switch_over(writing.successor())
    writers.wait_for_write(writing)
    yield Reading("local switchover: longest write gap, ms", 1000 * writers.longest_gap(began).seconds)
    pair.wait_until_healthy(nodes, writing)
    began = time.time()
    pair.switch_over(standby)
    writers.wait_for_write(standby)
    yield Reading("region switchover: longest write gap, ms", 1000 * writers.longest_gap(began).seconds)
    pair.wait_until_healthy(nodes, standby)
    if unsafe := overlapping(writers.acks()) or writers.lost(standby):
        raise RehearsalError(f"a switchover was unsafe: {unsafe}", hint="See the agents' journals.")


def _takeover(pair: Pair, nodes: int, writers: Writers) -> Iterator[Reading]:
    writing, standby = pair.wait_until_healthy(nodes)
    pair.fault("region", "down", writing.lab.region)
    began = time.time()
    region(standby, "takeover", "--accept-loss", "--yes")
    yield Reading(
        "takeover: from the command to the first write, s",
        writers.wait_for_write(standby, began).received - began,
    )
    yield Reading("takeover: acknowledged writes lost, of about 100 a second", len(writers.lost(standby)))
    began = time.time()
    pair.fault("region", "up", writing.lab.region)
    writers.start_in(writing)
    pair.wait_until_healthy(nodes, standby)
    yield Reading("takeover: from power-on until the old region streams, s", time.time() - began)
    cloned = ["event=job name=clone" in writing.journal(node, began) for node in writing.nodes()]
    yield Reading("takeover: nodes of the old region that needed a full copy", sum(cloned))
    if two := overlapping(writers.acks()):
        raise RehearsalError(f"a takeover was unsafe: {two}", hint="See the agents' journals.")
