"""pgBackRest runs for as long as it, or the archiver that it waits for, advances."""

import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from failover_agent.errors import BackupFailed
from primacy.node.backup import runner, watchdog
from primacy.node.backup.repository import Repository
from primacy.node.backup.settings import Settings
from primacy_base.common import progress
from rehearsal.benchmarks.archive import agent
from rehearsal.waiting import wait_for
from tests.contract.archived_server import CLUSTER, archived_server

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]

ARCHIVE_TIMEOUT_S = 5  # one upload must fit into it, also on a busy machine
# pgBackRest polls for a statement's result after about 14 s, and next after 23 s.
IN_A_LONG_PAUSE = """select 1 from pg_stat_activity
 where application_name like 'pgBackRest%' and state = 'active' and query_start < now() - interval '15 s'"""


@pytest.fixture(scope="module")
def server():
    with archived_server() as server, agent(server.place / "agent"):
        with server.config.open("a") as config:
            config.write(f"[global]\narchive-timeout={ARCHIVE_TIMEOUT_S}\n")
        yield server


@pytest.fixture
def settings(server, monkeypatch):
    monkeypatch.setattr(runner, "ARCHIVE_S", dict.fromkeys(("backup", "check"), ARCHIVE_TIMEOUT_S), False)
    place = str(server.place)
    return Settings(CLUSTER, 7, "", str(server.config), f"{place}/agent", place, postgres_socket=place)


def fall_behind(server, before_each_upload, segments):
    server.stop(server.place / "old", "immediate")
    push = f"pgbackrest --config={server.config} --stanza={CLUSTER} archive-push %p"
    server.start(server.place / "old", True, f"{before_each_upload} && {push}")
    for _ in range(segments):
        server.ask("insert into rows values (2); select pg_switch_wal()")


def back_up(settings):
    runner.BackupRunner(settings, runner.Permission(settings.agent)).backup("incr")


def test_a_backup_waits_for_an_archiver_that_is_behind(server, settings):
    fall_behind(server, "sleep 1", segments=16)

    back_up(settings)

    assert len(Repository(settings).catalog(all_wal=False).backups) == 2


def test_a_backup_fails_if_the_archiver_stands_still(server, settings):
    fall_behind(server, "false", segments=2)

    with pytest.raises(BackupFailed) as failed:
        back_up(settings)

    assert "82" in failed.value.value


def test_a_backup_outlasts_pgbackrests_pause_after_a_long_checkpoint(server, settings, monkeypatch):
    """The stopped checkpointer stands for a busy one: it counts as working while pgBackRest awaits it."""
    fall_behind(server, "true", segments=0)
    monkeypatch.setattr(runner, "STALLED_S", 3)
    monkeypatch.setitem(runner.ARCHIVE_S, "backup", 2)  # their sum must be well below the pause
    monkeypatch.setattr(
        watchdog, "activity", lambda _, query: lambda: settings.sql(query).out.strip() and time.monotonic()
    )
    before = len(Repository(settings).catalog(all_wal=False).backups)
    postmaster = int((server.place / "old/postmaster.pid").read_text().split()[0])
    checkpointer = int(settings.sql(watchdog.CHECKPOINTER).out)
    assert checkpointer in progress.children(postmaster)

    def resume():
        try:
            wait_for("the pause", lambda: settings.sql(IN_A_LONG_PAUSE).out.strip(), 60)
        finally:
            os.kill(checkpointer, signal.SIGCONT)

    os.kill(checkpointer, signal.SIGSTOP)
    with ThreadPoolExecutor(1) as pool:
        resumed = pool.submit(resume)
        back_up(settings)

    resumed.result()
    assert len(Repository(settings).catalog(all_wal=False).backups) == before + 1


def test_a_backup_that_hangs_is_ended(server, settings, monkeypatch):
    fall_behind(server, "true", segments=0)
    monkeypatch.setattr(runner, "STALLED_S", 1, False)
    info = server.place / f"repo/backup/{CLUSTER}/backup.info"
    kept = info.rename(server.place / "kept")
    os.mkfifo(info)
    info.chmod(0o666)

    with pytest.raises(BackupFailed) as failed:
        back_up(settings)

    kept.rename(info)
    assert "no progress" in failed.value.value
