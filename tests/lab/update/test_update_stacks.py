"""update.yml on two nodes, under Pacemaker, and on a single node."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from rehearsal.clients.recorder import Recorder
from rehearsal.errors import BuildFailed
from rehearsal.scenarios.steps import TestRun
from tests.lab import clusters
from tests.lab.labs import CONNECT_S, copy_of, written_to
from tests.lab.pacemaker.looks import wait_until_agreed

from .updating import MINOR, OTHERS, assert_nothing_lost, boots, changed, publish, starts, update, versions

pytestmark = pytest.mark.lab


def test_two_nodes_in_quorum_mode_reboot_with_one_switchover() -> None:
    spec = clusters.TWO_NODES
    with copy_of(spec) as cluster:
        nodes, epoch = [*cluster.nodes()], cluster.wait_until_healthy(2)["epoch"]
        old, booted = versions(cluster), boots(cluster, nodes)
        publish(cluster)

        with Recorder(cluster.lab, cluster.app, cluster.nodes(), connect_s=CONNECT_S) as recorder:
            began = time.time()
            update(cluster, spec, update_skip_hosts=OTHERS)
            assert_nothing_lost(TestRun(cluster, recorder, 2, print, mode=spec.mode), began)

        assert changed(old, versions(cluster)) == changed(booted, boots(cluster, nodes)) == {*nodes}
        assert cluster.wait_until_healthy(2)["epoch"] == epoch + 1


def test_pacemaker_and_corosync_are_updated_without_fencing_or_failover() -> None:
    spec = clusters.PACEMAKER
    with copy_of(spec) as cluster:
        wait_until_agreed(cluster)
        nodes, epoch = [*cluster.nodes()], cluster.wait_until_healthy(3)["epoch"]
        old, booted, started = (
            versions(cluster, "pacemaker"),
            boots(cluster, nodes),
            starts(cluster, "corosync"),
        )
        publish(cluster, *MINOR, "pacemaker", "corosync")

        with written_to(cluster, spec) as run:
            began = time.time()
            update(cluster, spec, update_skip_hosts=OTHERS)
            assert_nothing_lost(run, began)

        wait_until_agreed(cluster)
        assert changed(old, versions(cluster, "pacemaker")) == {*nodes}
        assert changed(started, starts(cluster, "corosync")) == {*nodes}
        assert boots(cluster, nodes) == booted, "a fenced node would have booted again"
        assert cluster.wait_until_healthy(3)["epoch"] == epoch + 1


def test_a_single_node_is_updated_only_with_consent() -> None:
    spec = clusters.ONE_NODE
    with copy_of(spec) as cluster:
        old, started = versions(cluster), starts(cluster)
        publish(cluster, *MINOR)

        with pytest.raises(BuildFailed, match="NoStandby"):
            update(cluster, spec, update_skip_hosts=OTHERS)
        assert (versions(cluster), starts(cluster)) == (old, started)

        update(cluster, spec, update_skip_hosts=OTHERS, update_without_standby=True)
        assert changed(old, versions(cluster)) == changed(started, starts(cluster)) == {"db1"}
        assert not cluster.wait_until_healthy(1)["paused"]


def test_a_restart_for_backups_keeps_an_operators_pause_of_a_single_node(tmp_path: Path) -> None:
    spec = clusters.ONE_NODE
    with copy_of(spec) as cluster:
        started = starts(cluster)
        cluster.lab.execute("db1", "failoverctl", "pause")

        turn_off = ("-e", "primacy_backup=false", "-e", "backup_without_standby=true")
        cluster.play("backup.yml", spec, print, tmp_path / "backup.log", *turn_off)

        assert changed(started, starts(cluster)) == {"db1"}
        assert cluster.wait_until_healthy(1)["paused"]
        assert "primacy-resume" not in cluster.lab.execute("db1", "systemctl", "list-timers", "--all")
