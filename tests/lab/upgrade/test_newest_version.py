"""The newest PostgreSQL, on the smallest clusters: one is built on it, and one is upgraded to it.

Nothing else uses these clusters, so they are not frozen.
"""

from __future__ import annotations

import json
import time
from functools import partial
from pathlib import Path

import pytest

from primacy_base.common.postgres_versions import NEWEST
from rehearsal.cluster import Cluster
from rehearsal.scenarios.faults import cut_off
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.lab.backups import archive_all_wal
from tests.lab.judgement import answers, assert_all_there, assert_one_writer, assert_safe
from tests.lab.labs import LAB, from_nothing, written_to

from .playbook import OLD, UPGRADE, Controller, everywhere, versions
from .restores import wait_for_backup_of

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

RESTORE_S = 900


def version_through_pooler(cluster: Cluster) -> int:
    words = ("psql", "service=pool", "-XAtc", "show server_version_num")
    return int(cluster.lab.execute(cluster.app, *words)) // 10000


def agents_journal(cluster: Cluster, node: str, since: float) -> list[str]:
    words = ("journalctl", "-u", "failover-agent", "-o", "cat", "--no-pager", f"--since=@{int(since)}")
    return cluster.lab.execute(node, *words).split()


def assert_restores_to_a_time(cluster: Cluster) -> None:
    cluster.change("create table history as select 'kept' as what")
    target = cluster.query(cluster.primary(), "select clock_timestamp()")
    cluster.change("insert into history values ('discarded')")
    archive_all_wal(cluster)

    restore = ("failoverctl", "restore", "--to", target, "--yes", "--json")
    told = json.loads(cluster.lab.execute(cluster.primary(), *restore, check=False, timeout_s=RESTORE_S))

    assert "error" not in told, told
    cluster.wait_until_healthy(2, RESTORE_S)
    for node in cluster.nodes():
        wait_for(f"the row on {node}", partial(answers, cluster, node, "table history", "kept"), 60)


def test_a_new_cluster_fails_over_rewinds_and_restores() -> None:
    with from_nothing(clusters.NEWEST, LAB) as cluster:
        assert versions(cluster) == everywhere(cluster, NEWEST)
        assert version_through_pooler(cluster) == NEWEST

        began, deposed = time.time(), cluster.primary()
        with written_to(cluster, clusters.NEWEST) as run:
            assert_safe(cut_off(run))
        cluster.wait_until_healthy(2)

        assert cluster.primary() != deposed
        rules = set(agents_journal(cluster, deposed, began)) & {"rule=rewind", "rule=clone"}
        assert rules == {"rule=rewind"}
        assert_restores_to_a_time(cluster)


def test_an_upgrade_loses_nothing_and_backups_continue(tmp_path: Path) -> None:
    spec = clusters.BEFORE_NEWEST
    with from_nothing(spec, LAB) as cluster:
        assert versions(cluster) == everywhere(cluster, OLD)

        began = time.time()
        with written_to(cluster, spec) as run:
            Controller(cluster, spec, tmp_path / "upgrade.log").play(UPGRADE, NEWEST)
            assert_all_there(run.recorder)
            assert_one_writer(run.recorder)
        cluster.wait_until_healthy(2)

        assert versions(cluster) == everywhere(cluster, NEWEST)
        assert version_through_pooler(cluster) == NEWEST
        assert "rule=clone" not in agents_journal(cluster, cluster.successor(), began)
        wait_for_backup_of(cluster, NEWEST)
        assert_restores_to_a_time(cluster)
