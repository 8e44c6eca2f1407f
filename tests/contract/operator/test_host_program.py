"""A program of `primacy_base.hosts` runs over SSH on a host that has nothing of ours installed."""

from __future__ import annotations

import threading
from collections.abc import Iterator

import pytest

from primacy.cli.cluster import host_program
from primacy.cli.cluster.connection import Cluster
from primacy.cli.console.errors import Failure
from primacy_base.common.wait import wait_until
from primacy_base.hosts import service
from tests.contract.operator.fleet import Fleet, fleet

__all__ = ["fleet"]
pytestmark = pytest.mark.slow


@pytest.fixture
def cluster(fleet: Fleet) -> Iterator[Cluster]:
    made = Cluster()
    yield made
    made.close()


def test_a_programs_failure_keeps_its_name_and_a_crash_is_named_too(cluster: Cluster) -> None:
    with pytest.raises(Failure) as refused:
        host_program.run(cluster, "db1", service.stop, 60, node="db1")
    with pytest.raises(Failure) as crashed:
        host_program.run(cluster, "db1", service.stop, 60)

    assert (refused.value.name, crashed.value.name) == ("BecamePrimary", "HostProgramFailed")


def test_a_long_wait_continues_after_a_lost_connection(fleet: Fleet, cluster: Cluster) -> None:
    def drop_and_heal() -> None:
        wait_until((fleet.folder / "asked").exists, 60)
        fleet.servers["db1"].drop_connections()
        (fleet.folder / "healthy").rename(fleet.folder / "status")

    (fleet.folder / "status").rename(fleet.folder / "healthy")
    fleet.set_status(standby="starting")
    fleet.servers["db1"].install("failoverctl", f"cd {fleet.folder}; cat status; touch asked")
    threading.Thread(target=drop_and_heal, daemon=True).start()

    answer = host_program.run_to_end(cluster, "db1", service.await_joined, node="db2")

    assert (answer, len(fleet.servers["db1"]._transports)) == ({"part": "streams"}, 2)
