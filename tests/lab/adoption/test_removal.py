"""Primacy is removed from a cluster, and PostgreSQL stays."""

from __future__ import annotations

import json
import time
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from rehearsal.cluster import Cluster
from rehearsal.errors import BuildFailed
from rehearsal.scenarios.steps import TestRun
from rehearsal.waiting import wait_for
from tests.lab.backups import BACKUP_S
from tests.lab.conftest import SPEC
from tests.lab.judgement import answers, assert_one_writer, reads_from
from tests.lab.provisioning.test_teardown import assert_torn_down

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

STATES_S = 120


def test_a_removal_leaves_one_writer_that_outlives_a_reboot_and_runs_once(
    run: TestRun, tmp_path: Path
) -> None:
    cluster = run.cluster
    primary = cluster.primary()
    standbys = [node for node in cluster.nodes() if node != primary]
    confirmed = ("-e", "remove_confirm=primacy")
    alone = ("-e", json.dumps({"remove_hosts": [primary]}))
    for refused in ((), (*confirmed, *alone)):
        with pytest.raises(BuildFailed):
            cluster.play("remove.yml", SPEC, print, tmp_path / "refused.log", *refused)
    assert cluster.primary() == primary

    cluster.play("remove.yml", SPEC, print, tmp_path / "remove.log", *confirmed)

    ended = time.time()
    wait_for("a write after the removal", lambda: run.recorder.acked_since(ended), timeout_s=30)
    assert {ack.node for ack in run.recorder.acks() if ack.sent > ended} == {primary}
    assert reads_from(cluster) == primary, "the readers' address is kept, too"
    assert_one_writer(run.recorder)
    again = cluster.play("remove.yml", SPEC, print, tmp_path / "again.log", *confirmed)
    assert again["changed"] == 0
    assert_archives_and_backs_up(cluster, primary)

    for verb in ("crash", "start"):
        for host in (primary, *standbys):
            cluster.lab.fault(verb, host)
    recovers = "select pg_is_in_recovery()"
    wait_for("the primary after its reboot", lambda: cluster.try_query(primary, recovers) == "f", STATES_S)
    streams = "select count(*) from pg_stat_wal_receiver where status = 'streaming'"
    for standby in standbys:
        wait_for(f"{standby} after its reboot", partial(answers, cluster, standby, streams, "1"), STATES_S)
        assert cluster.query(standby, recovers) == "t"

    assert_torn_down(cluster, replace(SPEC, backup=False), tmp_path)  # no agent is left to take a last backup


def assert_archives_and_backs_up(cluster: Cluster, primary: str) -> None:
    """Without an agent: a backup is made, and WAL arrives."""
    began = time.time()
    cluster.lab.execute(primary, "systemctl", "start", "primacy-backup", timeout_s=BACKUP_S)
    told = json.loads(cluster.as_superuser(primary, "pgbackrest", "--output=json", "info"))
    assert told[0]["backup"][-1]["timestamp"]["stop"] >= int(began)
    switched = cluster.query(primary, "select pg_walfile_name(pg_switch_wal())")
    last = "select last_archived_wal from pg_stat_archiver"
    wait_for("the last WAL in the archive", lambda: cluster.query(primary, last) >= switched, STATES_S)
    assert cluster.query(primary, "show archive_command").startswith("timeout"), "no agent is asked"
