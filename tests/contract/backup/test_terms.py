"""The backups of a cluster that has handed over to its partner and is the writer again.

One real server plays both clusters: in the partner's term, it runs on an even timeline without archiving.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from failover_agent.adapters.http.handlers import App
from failover_agent.adapters.http.server import HttpServers
from primacy.node.backup import __main__ as program
from primacy.node.backup import restore_test
from primacy.node.backup.markers import READ
from primacy.node.backup.record import Record
from primacy.node.backup.repository import Repository
from primacy.node.backup.restore import planner, times
from primacy.node.backup.restore.plan import Plan, Refusal
from primacy.node.backup.restore.targets import Target
from primacy.node.backup.settings import Settings
from tests.contract.archived_server import CLUSTER, Server, archived_server, as_postgres
from tests.unit.backup.test_turns import Referee

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]


class Cluster:
    def __init__(self, server: Server, place: Path) -> None:
        self.server, self.agent, self.record = server, Referee(), Record(place)
        sockets, door = str(server.place), str(place / "door")
        self.settings = Settings(
            CLUSTER, 7, "", str(server.config), door, str(place), postgres_socket=sockets
        )
        self.repository = Repository(self.settings)

    def begin_term(self, term: int) -> None:
        """Promote to the next timeline."""
        server, data = self.server, self.server.place / "old"
        server.stop(data)
        as_postgres("touch", data / "standby.signal")
        server.start(data, archives=term % 2 == 1)
        server.ask("select pg_promote()")
        self.agent.term = term

    def write(self) -> float:
        """Fill some segments, and return a time between two commits."""
        at = 0.0
        for _ in range(3):
            at = time.time()
            self.server.ask("insert into rows values (2)")
            self.server.ask("select pg_switch_wal()")
        return at

    def update_record(self) -> None:
        self.server.ask("checkpoint")
        self.server.pgbackrest("check")
        self.record.record_catalog(replace(self.repository.catalog(all_wal=False), term=self.agent.term))

    def plan(self, at: float) -> Plan | Refusal:
        catalog = self.repository.catalog(all_wal=True)
        return planner.plan(catalog, Target("time", times.from_seconds(at)), self.repository.reader(catalog))


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    with archived_server() as server:
        cluster = Cluster(server, tmp_path)
        listeners = HttpServers(App(cluster.agent, ["db1"], postgres_uid=os.getuid()))
        listeners.open_unix(tmp_path / "door")
        yield cluster
        listeners.close()


def test_a_new_writer_backs_up_at_once_and_the_partners_term_is_no_fault_and_not_restorable(
    cluster: Cluster,
) -> None:
    cluster.agent.term = 1
    assert program.run_scheduled(cluster.settings) == 0
    time.sleep(2)  # a backup's end is rounded up
    own_time = cluster.write()
    cluster.update_record()
    cluster.begin_term(2)
    partners_time = cluster.write()
    for _ in range(2):
        cluster.server.ask("checkpoint")
    cluster.begin_term(3)

    cluster.update_record()
    assert cluster.repository.catalog(all_wal=False).gaps_in_wal()
    assert (cluster.record.read().gap, cluster.record.read().earliest) == (False, 0)
    assert [program.run_scheduled(cluster.settings) for _ in range(2)] == [0, 0]

    catalog = cluster.repository.catalog(all_wal=True)
    assert [(backup.kind, backup.term) for backup in catalog.backups] == [("full", 0), ("full", 3)]
    assert cluster.record.read().earliest == catalog.backups[1].ended
    (gap,) = cluster.repository.restorable(catalog).gaps
    assert (gap.is_partners, gap.since < partners_time < gap.until) == (True, True)
    assert isinstance(cluster.plan(own_time), Plan)
    assert "the partner was the writer" in cluster.plan(partners_time).why
    program.verify(cluster.settings)
    assert restore_test_result(cluster) == ""


def test_a_gap_in_the_writers_own_wal_is_still_a_fault(cluster: Cluster) -> None:
    cluster.begin_term(2)
    cluster.begin_term(3)
    assert program.run_scheduled(cluster.settings) == 0
    cluster.write()
    cluster.update_record()
    Path(sorted(cluster.repository.catalog(all_wal=False).archived.values())[-2]).unlink()

    cluster.update_record()

    assert cluster.record.read().gap
    assert "lacks WAL from 00000003" in restore_test_result(cluster)


def restore_test_result(cluster: Cluster) -> object:
    """Judge a faithful copy, so that only the archive can fail the test."""
    program.insert_marker(cluster.settings)
    time.sleep(1.1)  # targets are whole seconds
    moment, ledger = time.strftime("%F %TZ", time.gmtime()), cluster.server.ask(READ)
    cluster.server.ask("insert into rows values (3)")
    program.insert_marker(cluster.settings)
    result = {"moment": moment, "is_random": True, "began": time.time(), "wrong": "", "ledger": ledger}
    return restore_test.end(cluster.settings, result)["wrong"]
