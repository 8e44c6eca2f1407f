"""Data volumes grow with the load and by site.yml, on a cluster that was built without autoscaling.

The tests run in this order. A machine without CAP_SYS_RESOURCE cannot grow a mounted ext4: there the tests
warn, and follow the documented fallback, a reboot.
"""

from __future__ import annotations

import warnings
from collections.abc import Iterator
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from primacy.controller.data_volumes import of_nodes
from primacy.node.storage.settings import STATE
from primacy_base.hosts.filesystem import GIB, MARKER
from rehearsal.aws import client
from rehearsal.cluster import Cluster
from rehearsal.errors import BuildFailed
from rehearsal.scenarios.steps import power_loss
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.lab.judgement import assert_safe
from tests.lab.labs import LAB, copy_of, written_to
from tests.lab.monitor.troubles import ask
from tests.support.capabilities import GROWS_MOUNTED

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

MOUNT = "/srv/postgresql"
RAISED = {
    "primacy_data_volume_gib": 9,
    "primacy_data_volume_max_gib": 64,
    "primacy_data_volume_iops": 3500,
    "primacy_data_volume_throughput": 200,
}
BATCH = "insert into bulk select repeat('x', 7000) from generate_series(1, 8192)"  # a page each: 64 MiB
SPEC = clusters.TWO_NODES


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with copy_of(SPEC, f"{LAB}-s") as made:
        yield made


def site(cluster: Cluster, place: Path, nodes: int = 2, **variables: object) -> dict[str, int]:
    spec = replace(SPEC, variables={**SPEC.variables, **variables}, nodes=nodes, mode="async")
    return cluster.play("site.yml", spec, lambda _: None, place / "site.log")


def volumes(cluster: Cluster) -> dict[str, dict[str, Any]]:
    return dict(of_nodes(client(cluster.lab, "ec2"), "primacy"))


def sizes_gib(cluster: Cluster) -> set[int]:
    return {volume["Size"] for volume in volumes(cluster).values()}


def alerts(cluster: Cluster, node: str) -> dict[str, str]:
    found = ask(cluster, node, "/alerts")["alerts"]
    return {a["name"]: a["detail"] for a in found if a["node"] == node and a["name"].startswith("storage-")}


def await_alerts(cluster: Cluster, *names: str) -> None:
    nodes = cluster.nodes()
    wait_for(f"only {names}", lambda: all(tuple(alerts(cluster, n)) == names for n in nodes), 180, every_s=2)


def load(cluster: Cluster, batches: int) -> None:
    """Raises BuildFailed if a write fails."""
    for _ in range(batches):
        cluster.change(BATCH)
        cluster.wait_for_replay()


def let_filesystems_grow(cluster: Cluster, size_gib: int) -> None:
    def has_grown(node: str) -> bool:
        said = cluster.lab.execute(node, "findmnt", "-bno", "SIZE", MOUNT, check=False).strip()
        return said.isdigit() and int(said) > 0.95 * size_gib * GIB

    nodes, primary = cluster.nodes(), cluster.primary()
    for node in sorted(nodes, key=lambda node: node == primary):
        if not GROWS_MOUNTED:
            warnings.warn("no CAP_SYS_RESOURCE: growth is tested at boot, NOT while mounted", stacklevel=1)
            wait_for("the marker", partial(cluster.lab.execute, node, "find", str(MARKER), check=False), 180)
            if node == primary:
                cluster.switch_over(cluster.successor())
            client(cluster.lab, "ec2").reboot_instances(InstanceIds=[cluster.lab.instance_id(node)])
        wait_for(f"the file system of {node} to grow", partial(has_grown, node), 300, every_s=2)
        cluster.wait_until_healthy(len(nodes))


def test_a_load_of_twice_the_volume_grows_every_volume_and_no_write_fails(
    cluster: Cluster, tmp_path: Path
) -> None:
    site(cluster, tmp_path, primacy_data_volume_max_gib=8)
    primary = cluster.primary()
    cluster.change("create table bulk (filler text); alter table bulk alter filler set storage plain")
    cluster.lab.execute(primary, "systemctl", "start", "failover-storage", timeout_s=120)
    assert sizes_gib(cluster) == {1}

    load(cluster, 6)
    wait_for("both volumes to grow", lambda: sizes_gib(cluster) == {8}, 180, every_s=2)
    if not GROWS_MOUNTED:
        why = wait_for(
            "the alert", lambda: alerts(cluster, primary).get("storage-cannot-grow"), 300, every_s=2
        )
        assert "Reboot this node" in why
    let_filesystems_grow(cluster, 8)
    load(cluster, 26)

    for node in cluster.nodes():
        assert cluster.query(node, "select pg_relation_size('bulk')") == str(2 * GIB)
    assert "would be full within" in cluster.journal(primary, 0, "failover-storage")


def test_at_the_maximum_a_volume_stays_and_every_node_alerts(cluster: Cluster) -> None:
    filler = f"{MOUNT}/filler"
    primary = cluster.primary()
    cluster.lab.execute(primary, "fallocate", "-l", "4G", filler)
    cluster.lab.execute(primary, "systemctl", "start", "failover-storage", timeout_s=120)
    cluster.lab.execute(primary, "rm", filler)

    assert sizes_gib(cluster) == {8}
    await_alerts(cluster, "storage-at-maximum")


def test_a_raised_floor_grows_the_volumes_and_sets_iops_and_throughput(
    cluster: Cluster, tmp_path: Path
) -> None:
    cluster.lab.execute(cluster.primary(), "rm", str(STATE))  # or the load would justify more

    with nullcontext() if GROWS_MOUNTED else pytest.raises(BuildFailed, match="FilesystemNotGrown"):
        site(cluster, tmp_path, **RAISED)
    let_filesystems_grow(cluster, 9)

    assert {(v["Size"], v["Iops"], v["Throughput"]) for v in volumes(cluster).values()} == {(9, 3500, 200)}
    await_alerts(cluster)


def test_a_primary_that_loses_power_while_its_volume_grows_is_replaced_and_grows_once(
    cluster: Cluster,
) -> None:
    ec2, primary = client(cluster.lab, "ec2"), cluster.primary()
    volume = volumes(cluster)[primary]["VolumeId"]

    def last() -> dict[str, Any]:
        return dict(ec2.describe_volumes_modifications(VolumeIds=[volume])["VolumesModifications"][0])

    with written_to(cluster, SPEC) as run:
        cluster.lab.execute(primary, "systemctl", "start", "failover-storage", timeout_s=120)
        cluster.lab.execute(primary, "fallocate", "-l", "4G", f"{MOUNT}/filler")
        wait_for("a modification", lambda: last()["TargetSize"] > 9, 180)
        growing = last()
        assert_safe(power_loss(run))
    cluster.switch_over(primary)

    assert growing["ModificationState"] != "completed"
    wait_for("the standby to follow", lambda: sizes_gib(cluster) == {growing["TargetSize"]}, 180, every_s=2)
    let_filesystems_grow(cluster, growing["TargetSize"])
    assert last()["StartTime"] == growing["StartTime"]


def test_a_new_node_gets_the_grown_size_and_a_second_run_changes_nothing(
    cluster: Cluster, tmp_path: Path
) -> None:
    (size_gib,) = sizes_gib(cluster)

    site(cluster, tmp_path, nodes=3, **RAISED)

    new = volumes(cluster)["db3"]
    assert (new["Size"], new["Iops"], new["Throughput"]) == (size_gib, 3500, 200)
    assert site(cluster, tmp_path, nodes=3, site_whole=True, **RAISED)["changed"] == 0
    assert sizes_gib(cluster) == {size_gib}


def test_switched_off_it_leaves_the_volumes_and_no_unit(cluster: Cluster, tmp_path: Path) -> None:
    before = volumes(cluster)

    site(cluster, tmp_path, nodes=len(before))

    assert volumes(cluster) == before
    for node in cluster.nodes():
        assert cluster.lab.execute(node, "find", "/etc/systemd", "/etc/primacy", "-name", "*storage*") == ""
        assert cluster.lab.execute(node, "systemctl", "list-timers", "--no-legend", "failover-storage*") == ""
