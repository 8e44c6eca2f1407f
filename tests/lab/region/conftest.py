"""The pair of the tests: a cluster that got its partner while clients wrote. Each file starts a copy."""

from __future__ import annotations

import json
from collections.abc import Generator, Iterator
from contextlib import contextmanager

import pytest

from rehearsal.clients.history import lost
from rehearsal.clients.recorder import Recorder
from rehearsal.clients.regions import Writers
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.pair import ROUND_TRIP_S, Pair
from tests.lab.labs import CONNECT_S, LAB, WRITE_EVERY_S, built, evidence, from_nothing, removed_afterwards
from tests.runner.features import LOGS

from .promises import NODES, SPEC, joining_file


@contextmanager
def paired(spec: ClusterSpec, lab_name: str) -> Iterator[Cluster]:
    """Build both clusters, and yield the first."""
    with from_nothing(spec, lab_name) as first:
        pair = Pair.in_lab(lab_name)
        joining_file(pair).write_text(json.dumps(join_under_writes(pair)))
        yield first


def join_under_writes(pair: Pair) -> dict[str, object]:
    """Build the partner, and return what happened to the first cluster meanwhile."""
    first = pair.first

    def started() -> dict[str, str]:
        return {node: first.query(node, "select pg_postmaster_start_time()") for node in first.nodes()}

    before = started()
    with Recorder(first.lab, first.app, {}, every_s=0.2, connect_s=CONNECT_S) as recorder:
        pair.join(SPEC, print, LOGS)
        pair.wait_until_healthy(NODES, first)
        acks = recorder.acks()
        gone = len(lost(acks, recorder.present()))
    primaries = len({(ack.node, ack.timeline) for ack in acks})
    return {"started_before": before, "started_after": started(), "lost": gone, "primaries": primaries}


@pytest.fixture(scope="module")
def copy() -> Iterator[Pair]:
    name = built(SPEC, build=paired)
    with removed_afterwards(LAB) as lab:
        lab.call("up", "--from", name, timeout_s=600)
        lab.fault("peering", "delay", str(ROUND_TRIP_S))
        yield Pair.in_lab(LAB)


@pytest.fixture
def pair(copy: Pair) -> Iterator[Pair]:
    """The healthy pair, with 70 ms between its regions. Either cluster may be the writer."""
    copy.wait_until_healthy(NODES)
    yield copy
    copy.fault("peering", "up")
    copy.fault("witness", "up")
    for cluster in copy.both:
        copy.fault("region", "up", cluster.lab.region)


@pytest.fixture
def writers(pair: Pair) -> Iterator[Writers]:
    with Writers(pair, WRITE_EVERY_S, CONNECT_S) as clients:
        yield clients.start(pair.wait_until_healthy(NODES)[0])


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    found = getattr(item, "funcargs", {}).get("copy")
    if report.failed and isinstance(found, Pair):
        report.sections += [(f"{one.lab.region}, {call.when}", evidence(one.lab)) for one in found.both]
    return report
