"""The settings of the pair, and the steps and checks that its tests share."""

# ruff: noqa: S608  # the values are our own

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from ec2_lab.model import LabPaths
from rehearsal.clients.history import overlapping
from rehearsal.clients.regions import Writers
from rehearsal.cluster import Cluster
from rehearsal.pair import SETTLE_S, Pair, holder
from rehearsal.scenarios.steps import give_power_back
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.support.unsafe import Unsafe

SPEC = clusters.OF_A_PAIR
NODES = SPEC.nodes
PERMISSION_S = 20.0  # X1


def joining_file(pair: Pair) -> Path:
    """Return the file in which the building of the pair left its observations. It is frozen with the lab."""
    return LabPaths(pair.first.lab.name).disks / "joining.json"


def assert_one_writer(writers: Writers) -> None:
    if two := overlapping(writers.acks()):
        raise Unsafe(two)


def assert_kept(writers: Writers, writing: Cluster, but_from: Cluster | None = None) -> None:
    """No two primaries overlapped, and no write is lost, except those that `but_from` acknowledged."""
    assert_one_writer(writers)
    lost = writers.lost(writing)
    if gone := set(lost) - set(writers.acks(but_from) if but_from else ()):
        raise Unsafe(gone)


@contextmanager
def failed_over(cluster: Cluster) -> Iterator[str]:
    """Cut the power of the primary or standby leader, yield its successor, and restore the power."""
    victim = holder(cluster)
    cluster.lab.fault("crash", victim)
    try:
        yield wait_for(f"a successor of {victim}", lambda: {holder(cluster)} - {victim}, SETTLE_S).pop()
    finally:
        give_power_back(cluster.lab, victim)


def copied_at(cluster: Cluster) -> dict[str, str]:
    """Return when each node wrote a file of template0, which only a full copy writes again."""
    found = {}
    for node in cluster.nodes():
        data_directory = partial(cluster.try_query, node, "show data_directory")
        directory = wait_for(f"{node} to answer", data_directory, SETTLE_S)
        found[node] = cluster.lab.execute(node, "stat", "-c", "%i %y", f"{directory}/base/4/1259")
    return found


def rewound_since(cluster: Cluster, since: float) -> list[str]:
    return [node for node in cluster.nodes() if "event=diverged-kept" in cluster.journal(node, since)]


def assert_replicates(writing: Cluster, standby: Cluster) -> None:
    """A new row becomes visible at the standby cluster's reader address."""
    row = time.time_ns() // 1000
    insert, select = (
        f"insert into rehearsal values ({row}, 'test')",
        f"select from rehearsal where id = {row}",
    )
    writing.lab.execute(writing.app, "psql", "service=writer", "-Xqc", insert)
    read = ("psql", "service=reader", "-XAtc", f"select exists ({select}), pg_is_in_recovery()")
    wait_for(
        "the row at the reader address",
        lambda: standby.lab.execute(standby.app, *read, check=False).strip() == "t|t",
        SETTLE_S,
    )
