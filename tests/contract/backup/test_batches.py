"""A backlog is archived in batches, which end with the lease (N6) and lose nothing."""

import contextlib
import os
import shutil
import threading
import time
from pathlib import Path

import pytest

from primacy.node.backup import repository
from primacy.node.backup.settings import Settings
from primacy_base.common.window import Window
from rehearsal.benchmarks.archive import agent, archive_command
from rehearsal.waiting import wait_for
from tests.contract.archived_server import CLUSTER, archived_server

pytestmark = pytest.mark.needs("root")

SOON_S = 20  # less than an upload's own time limit


class Backlog:
    """Twelve segments that wait for the lease."""

    def __init__(self, server, lease):
        self.server, self.lease, self.data = server, lease, server.place / "old"
        server.stop(self.data)
        self.start()
        self.names = [self.write() for _ in range(12)]

    def start(self):
        self.server.start(self.data, True, archive_command(self.server.place / "agent", self.server.config))

    def write(self):
        return self.server.ask("insert into rows values (2); select pg_walfile_name(pg_switch_wal())")

    def drain(self):
        self.lease.set()
        last, query = self.write(), "select last_archived_wal from pg_stat_archiver"
        wait_for("the last segment", lambda: self.server.ask(query) == last, 90)
        assert all(map(self.is_archived, self.names))

    def is_archived(self, name):
        return any(self.server.place.glob(f"repo/archive/*/*/*/{name}-*.zst"))

    def ready(self):
        return [name for name in self.names if (self.data / f"pg_wal/archive_status/{name}.ready").exists()]

    def uploaders(self):
        found = {}
        for path in Path("/proc").glob("[0-9]*/cmdline"):
            with contextlib.suppress(OSError):
                found[int(path.parent.name)] = path.read_text(errors="replace")
        ours = {pid: words for pid, words in found.items() if str(self.server.config) in words}
        return {pid: words for pid, words in ours.items() if words.startswith(("xargs", "pgbackrest"))}

    @contextlib.contextmanager
    def hanging_at(self, index):
        """Start a batch in which one upload hangs, and wait until later ones have overtaken it."""
        path = self.data / "pg_wal" / self.names[index]
        kept = path.rename(self.server.place / "kept")
        os.mkfifo(path)
        shutil.chown(path, "postgres")
        self.lease.set()
        self.write()
        wait_for("later segments", lambda: all(map(self.is_archived, self.names[index + 1 : -1])), 90)
        kept.rename(path)  # its reader keeps waiting for the pipe
        assert self.uploaders()
        yield
        wait_for("the end of all uploads", lambda: not self.uploaders(), SOON_S)


@pytest.fixture
def backlog():
    lease = threading.Event()
    with archived_server() as server, agent(server.place / "agent", lease.is_set):
        yield Backlog(server, lease)


def test_a_backlog_takes_few_commands_and_the_statistics_name_its_end(backlog):
    backlog.server.ask("select pg_stat_reset_shared('archiver')")
    backlog.drain()
    assert int(backlog.server.ask("select archived_count from pg_stat_archiver")) <= 4


def test_a_deposed_primary_stops_its_batch_and_counts_none_of_it(backlog):
    with backlog.hanging_at(4):
        backlog.lease.clear()

    assert backlog.ready()[-11:] == backlog.names[1:]
    assert not backlog.is_archived(backlog.names[4])
    backlog.drain()


def test_a_crash_in_a_batch_loses_nothing(backlog):
    with backlog.hanging_at(4):
        backlog.server.stop(backlog.data, "immediate")

    assert backlog.ready() == backlog.names
    backlog.start()
    backlog.drain()


def test_a_batch_that_dies_leaves_no_worker_and_skips_no_segment(backlog):
    with backlog.hanging_at(4):
        uploaders = backlog.uploaders().items()
        (leader,) = (pid for pid, words in uploaders if words.startswith("xargs"))
        os.kill(leader, 9)

    backlog.drain()


def test_a_segment_that_the_primary_has_yet_to_archive_is_no_gap(backlog, monkeypatch):
    server = backlog.server
    reader = repository.Repository(
        Settings(CLUSTER, 7, config=str(server.config), postgres_socket=str(server.place))
    )
    with backlog.hanging_at(4):
        backlog.lease.clear()
    monkeypatch.setattr(repository, "UPLOAD_S", 0.1)

    catalog = reader.catalog(all_wal=False)

    assert (catalog.gaps_in_wal(), max(catalog.archived)) == ([], backlog.names[3])
    assert catalog.due(time.time(), Window()).kind == "incr"


def test_an_overtaken_segment_is_a_gap_only_if_it_does_not_arrive(backlog, monkeypatch):
    reader = repository.Repository(Settings(CLUSTER, 7, config=str(backlog.server.config)))
    with backlog.hanging_at(4):
        backlog.lease.clear()
    monkeypatch.setattr(repository, "UPLOAD_S", 0.1)
    assert [gap.first for gap in reader.catalog(all_wal=False).gaps_in_wal()] == [backlog.names[4]]

    monkeypatch.setattr(repository, "UPLOAD_S", 90)
    arrival = threading.Timer(1, backlog.drain)
    arrival.start()
    assert reader.catalog(all_wal=False).gaps_in_wal() == []
    arrival.join()
