"""The stanza follows a major upgrade through crashes, and follows nothing else."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import pytest

from failover_agent.adapters import archive
from failover_agent.errors import BackupFailed
from primacy.node.backup import major_upgrade
from primacy.node.backup.__main__ import run_scheduled
from primacy.node.backup.repository import Repository
from primacy.node.backup.runner import BackupRunner, Permission
from tests.contract.archived_server import CLUSTER, as_postgres
from tests.contract.upgrade.archived_upgrade import upgrade_of_archived_server

pytestmark = [pytest.mark.slow, pytest.mark.needs("root")]
KEPT = ("old", "new", "repo")
# Kills its caller after each command that succeeded.
KILLING = '#!/bin/sh\n{} "$@" || exit\nkill -KILL $PPID\n'


@pytest.fixture(scope="module")
def upgraded():
    with upgrade_of_archived_server() as cluster:
        place = cluster.old.place
        cluster.stop_archiving()
        cluster.old.ask("insert into rows values (2); select pg_switch_wal(); insert into rows values (3)")
        cluster.upgrade()
        as_postgres("mkdir", place / "saved")
        as_postgres("cp", "-a", *(place / name for name in KEPT), place / "saved")
        yield cluster


@pytest.fixture
def cluster(upgraded):
    """pg_upgrade has run, and the new version has not started."""
    place = upgraded.old.place
    yield upgraded
    for running in place.glob("*/postmaster.pid"):
        as_postgres(upgraded.new.bin_dir / "pg_ctl", "-D", running.parent, "-m", "immediate", "stop")
    as_postgres("rm", "-r", *(place / name for name in KEPT))
    as_postgres("cp", "-a", *(place / "saved" / name for name in KEPT), place)
    upgraded.use("new")


def upgrade_stanza(cluster, **how) -> None:
    BackupRunner(cluster.settings, Permission(cluster.settings.agent)).upgrade_stanza(**how)


def has_all_old_wal(cluster) -> bool:
    (old,) = cluster.catalog().earlier
    return old.gaps_in_wal() == [] and old.last_segments.get(2) == cluster.checkpoint // old.segment_bytes


def test_a_stanza_upgrade_killed_after_every_command_still_archives_all_old_wal(cluster, monkeypatch):
    killing = cluster.old.place / "killing/pgbackrest"
    killing.parent.mkdir()
    killing.write_text(KILLING.format(shutil.which("pgbackrest")))
    killing.chmod(0o755)
    monkeypatch.setenv("PATH", f"{killing.parent}:{os.environ['PATH']}")

    for _ in range(4):  # the history file, two complete segments, and the shutdown checkpoint
        assert not cluster.catalog().earlier
        with pytest.raises(BackupFailed):
            upgrade_stanza(cluster)
    with pytest.raises(BackupFailed):
        upgrade_stanza(cluster)

    assert has_all_old_wal(cluster)


def test_the_timer_completes_a_stanza_upgrade_that_wrote_only_one_of_its_files(cluster):
    infos = {
        path: path.read_bytes() for path in cluster.old.place.glob(f"repo/backup/{CLUSTER}/backup.info*")
    }
    cluster.serve()
    for path, content in infos.items():
        path.write_bytes(content)

    assert run_scheduled(cluster.settings) == 0

    assert [backup.major_version for backup in cluster.catalog().all_backups()] == list(cluster.versions)
    assert has_all_old_wal(cluster)


def test_a_node_without_the_old_shutdown_checkpoint_archives_none_of_its_old_wal(cluster):
    before = cluster.catalog().archived
    for segment in cluster.old.place.glob(f"old/pg_wal/{'?' * 16}{cluster.checkpoint >> 20:08X}"):
        segment.write_bytes(bytes(1 << 20))

    upgrade_stanza(cluster)

    assert cluster.catalog().earlier[0].archived == before


def test_the_stanza_of_another_system_is_left_alone(cluster):
    note, before = cluster.old.place / "new" / archive.UPGRADED_FROM, cluster.catalog()
    note.write_text(note.read_text().replace(before.system_identifier, "1"))

    with pytest.raises(BackupFailed) as failed:
        major_upgrade.finish(cluster.settings)

    assert before.system_identifier in str(failed.value)
    assert cluster.catalog() == before


def test_the_stanza_returns_to_the_old_version_only_on_request(cluster):
    upgrade_stanza(cluster)
    new, old = Repository(cluster.settings).systems()
    control = cluster.old.place / "old/global/pg_control"
    Path(f"{control}.old").rename(control)
    cluster.use("old")

    upgrade_stanza(cluster)
    assert Repository(cluster.settings).systems() == [new, old]

    push = f"pgbackrest --config={cluster.old.config} --stanza={CLUSTER} archive-push %p"
    upgrade_stanza(cluster, or_back=True)
    cluster.start(cluster.old, "old", 4, push)
    label = major_upgrade.finish(cluster.settings)

    assert Repository(cluster.settings).systems() == [old, new, old]
    assert [backup.label for backup in cluster.catalog().backups] == [label]
