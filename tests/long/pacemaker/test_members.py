"""Nodes and the quorum host are replaced, removed and added, while the primary keeps quorum and serves.

Each test begins with what the one before it left.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from rehearsal.aws import client
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.scenarios.steps import power_loss
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.lab.fences import instance
from tests.lab.judgement import assert_safe
from tests.lab.labs import copy_of, written_to
from tests.lab.pacemaker.looks import SOON_S, shown, wait_until_agreed
from tests.long.pacemaker.interruptions import kill_at

pytestmark = pytest.mark.long

THREE = clusters.PACEMAKER
QUORUM_LOST = "non-primary component"  # in Corosync's log


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with copy_of(THREE) as made:
        yield made


def test_a_replaced_node_counts_although_the_run_was_interrupted(cluster: Cluster, tmp_path: Path) -> None:
    """db1, because tasks that run once run there, and because the other nodes move up in the node list."""
    cluster.switch_over("db2")
    address = cluster.nodes()["db1"]

    with undisturbed(cluster):
        terminate(cluster, "db1")
        kill_at("Write the new node list", cluster, "site.yml", THREE, tmp_path)
        cluster.play("site.yml", THREE, print, tmp_path / "site.log")

    assert cluster.nodes()["db1"] != address
    assert_primary_can_be_lost(cluster, THREE)


def test_three_nodes_become_two_and_their_quorum_host_is_replaced(cluster: Cluster, tmp_path: Path) -> None:
    two = replace(THREE, nodes=2)
    cluster.switch_over("db2")

    with undisturbed(cluster):
        cluster.play("provision.yml", two, print, tmp_path / "provision.log")
        cluster.play("shrink.yml", two, print, tmp_path / "shrink.log", "-e", "shrink_confirm=db3")
        wait_for_votes(cluster, 3)
        terminate(cluster, "quorum1")
        cluster.play("site.yml", two, print, tmp_path / "site.log")
        wait_for_votes(cluster, 3)


def test_one_of_two_nodes_is_replaced_while_the_other_needs_the_third_vote(
    cluster: Cluster, tmp_path: Path
) -> None:
    """db1, because the quorum device prefers the lowest node ID."""
    two = replace(THREE, nodes=2)
    cluster.switch_over("db2")

    with undisturbed(cluster):
        terminate(cluster, "db1")
        cluster.play("site.yml", two, print, tmp_path / "site.log")
        wait_for_votes(cluster, 3)

    assert_primary_can_be_lost(cluster, two)


def test_two_nodes_become_one_and_then_three(cluster: Cluster, tmp_path: Path) -> None:
    """Neither before nor after is one node a majority."""
    one = replace(THREE, nodes=1, mode="async")
    cluster.switch_over("db1")

    with undisturbed(cluster):
        cluster.play("shrink.yml", one, print, tmp_path / "shrink.log", "-e", "shrink_confirm=db2")
        wait_for_votes(cluster, 1)
        cluster.play("site.yml", THREE, print, tmp_path / "site.log")
        wait_for_votes(cluster, 3)

    assert cluster.play("hosts.yml", THREE, print, tmp_path / "again.log")["changed"] == 0
    assert_primary_can_be_lost(cluster, THREE)


@contextmanager
def undisturbed(cluster: Cluster) -> Iterator[None]:
    """The primary keeps quorum and its PostgreSQL. Afterwards Pacemaker knows exactly today's instances."""
    primary, began, started = cluster.primary(), time.time(), "select pg_postmaster_start_time()"
    before = cluster.query(primary, started)
    yield
    assert (wait_until_agreed(cluster), cluster.query(primary, started)) == (primary, before)
    assert QUORUM_LOST not in cluster.journal(primary, began, "corosync")
    assert "Resource management is DISABLED" not in shown(cluster, primary)
    cib = cluster.lab.execute(primary, "cibadmin", "--query", "--scope", "configuration")
    assert set(re.findall(r"\bdb\d+", cib)) == set(cluster.nodes())
    assert dict(re.findall(r"(db\d+):(i-\w+)", cib)) == {
        n: cluster.lab.instance_id(n) for n in cluster.nodes()
    }


def terminate(cluster: Cluster, host: str) -> None:
    """Something else takes its address, so that the successor certainly gets another."""
    ec2, gone = client(cluster.lab), instance(cluster.lab, host)
    ec2.terminate_instances(InstanceIds=[gone["InstanceId"]])
    ec2.get_waiter("instance_terminated").wait(InstanceIds=[gone["InstanceId"]], WaiterConfig={"Delay": 3})
    ec2.create_network_interface(SubnetId=gone["SubnetId"], PrivateIpAddress=gone["PrivateIpAddress"])


def wait_for_votes(cluster: Cluster, count: int) -> None:
    def has_them(node: str) -> bool:
        said = cluster.lab.execute(node, "corosync-quorumtool", "-s", check=False)
        return re.findall(r"(?:Expected|Total) votes: +(\d+)", said) == [str(count)] * 2

    wait_for(f"{count} votes", lambda: all(map(has_them, cluster.nodes())), SOON_S, every_s=1)


def assert_primary_can_be_lost(cluster: Cluster, spec: ClusterSpec) -> None:
    """Without the vote of every other member, the rest would have no quorum."""
    with written_to(cluster, spec) as run:
        assert_safe(power_loss(run))
    wait_until_agreed(cluster)
