"""A cluster that was built without backups gets them."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from rehearsal.cluster import Cluster
from rehearsal.dead_ends import end_of
from rehearsal.scenarios.steps import TestRun
from rehearsal.waiting import wait_for
from tests.lab.backups import BACKUP_S, backups
from tests.lab.clusters import WITHOUT_BACKUPS
from tests.lab.judgement import assert_all_there, assert_one_writer
from tests.lab.labs import copy_of

pytestmark = pytest.mark.lab

SPEC = replace(WITHOUT_BACKUPS, backup=True)
# A backup of it takes a while.
MUCH = (
    "create table much as select md5(n::text) || md5((-n)::text) as text from generate_series(1, 3000000) n"
)


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with copy_of(WITHOUT_BACKUPS) as made:
        yield made


def test_backups_are_switched_on_and_go_where_the_primary_goes(run: TestRun, tmp_path: Path) -> None:
    cluster, before = run.cluster, run.cluster.wait_until_healthy(SPEC.nodes)

    cluster.play("backup.yml", SPEC, print, tmp_path / "backup.log")

    assert cluster.wait_until_healthy(SPEC.nodes)["epoch"] == before["epoch"] + 1, "one switchover"
    old = cluster.primary()
    cluster.lab.execute(old, "systemctl", "start", "failover-backup", timeout_s=BACKUP_S)
    assert backups(cluster, old, "status")["last_backup"]["kind"] == "full"

    cluster.as_superuser(old, "psql", "-h", "/run/postgresql", "-c", MUCH, timeout_s=BACKUP_S)
    new = cluster.successor()
    with ThreadPoolExecutor(1) as elsewhere:
        made = elsewhere.submit(backups, cluster, old, "create", "too-late")
        running_backups = partial(cluster.lab.processes, old, "-f", "pgbackrest.* backup$")
        wait_for("a backup that runs", running_backups, BACKUP_S, check=end_of(made))
        cluster.switch_over(new)
        assert made.result()["error"] == "BackupElsewhere"
    assert running_backups() == [], "nothing of it is left"

    cluster.wait_until_healthy(SPEC.nodes)
    assert backups(cluster, new, "create", "--hurry")["label"], (
        "a full one, where the other's rest is in the way"
    )
    assert backups(cluster, new, "create", "--hurry")["kind"] == "incremental"
    told = backups(cluster, old, "status")
    assert told["gaps"] == []
    assert told["last_backup"]["timeline"] > before["members"][0]["timeline"]
    assert "too-late" not in [kept["name"] for kept in backups(cluster, old, "list")["snapshots"]]
    assert_one_writer(run.recorder)
    assert_all_there(run.recorder)
