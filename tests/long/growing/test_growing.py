"""A cluster follows its inventory, on a lab of its own, while clients write every 10 ms.

One node becomes three, in a zone more; a machine is replaced; a node comes, one leaves; three become six.

Each test begins with what the one before it left, and makes it where it runs alone.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from rehearsal.aws import client
from rehearsal.clients.recorder import Recorder
from rehearsal.cluster import Cluster, ClusterSpec
from rehearsal.errors import BuildFailed
from rehearsal.scenarios.disturbances import DisturbanceResult, watch
from rehearsal.scenarios.steps import TestRun
from rehearsal.waiting import wait_for
from tests.lab.fences import instance
from tests.lab.judgement import assert_kept
from tests.lab.labs import LAB, WHOLE, fresh_lab

pytestmark = pytest.mark.long

ZONES = "abc"
SLOTS = "select count(*) from pg_replication_slots where slot_name = 'primacy_db4'"
LET_IN = "select count(*) from pg_hba_file_rules where address = '{}'"


class Grown:
    """The cluster, and the playbooks with the number of nodes and zones that the inventory asks for."""

    def __init__(self, cluster: Cluster, logs: Path) -> None:
        self.cluster, self._logs = cluster, logs
        self.log = ""  # of the last playbook

    def play(self, playbook: str, nodes: int, zones: int, *words: str) -> dict[str, int]:
        log = self._logs / f"{playbook}-{nodes}-{zones}.log"
        try:
            return self.cluster.play(playbook, ClusterSpec(nodes), print, log, *in_zones(zones), *words)
        finally:
            self.log = log.read_text()

    def begin_with(self, nodes: int, zones: int) -> None:
        if len(self.cluster.nodes()) != nodes:
            self.play("site.yml", nodes, zones)
        self.cluster.wait_until_healthy(nodes)

    def watch(
        self, name: str, playbook: str, nodes: int, zones: int, *words: str, terminated: str = ""
    ) -> DisturbanceResult:
        """What clients see while a machine is terminated and the playbook runs, judged as safe."""
        there = self.cluster.nodes()
        with Recorder(self.cluster.lab, self.cluster.app, there) as recorder:
            run = TestRun(self.cluster, recorder, len(there), print, mode=self.cluster.mode())

            def act(_primary: str) -> None:
                if terminated:
                    client(self.cluster.lab).terminate_instances(
                        InstanceIds=[self.cluster.lab.instance_id(terminated)]
                    )
                self.play(playbook, nodes, zones, *words)

            seen = watch(run, name, act)
        print(seen)
        assert_kept(seen)
        self.cluster.wait_until_healthy(nodes)
        return seen


def in_zones(count: int) -> tuple[str, str]:
    chosen = {
        "primacy_azs": [f"eu-central-1{letter}" for letter in ZONES[:count]],
        "primacy_private_cidrs": [f"10.0.{11 + number}.0/24" for number in range(count)],
        "primacy_public_cidrs": [f"10.0.{1 + number}.0/24" for number in range(count)],
    }
    return "-e", json.dumps(chosen)


@pytest.fixture(scope="module")
def grown(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Grown]:
    with fresh_lab(f"{LAB}-growing") as lab:
        made = Grown(Cluster(lab), tmp_path_factory.mktemp("growing"))
        made.begin_with(1, 2)
        yield made


def test_one_node_becomes_three_with_a_zone_more_and_no_client_waits(grown: Grown) -> None:
    grown.begin_with(1, 2)

    assert_settled(grown, 1, 2)

    seen = grown.watch("from one node to three", "site.yml", 3, 3)

    assert seen.good, seen
    assert_settled(grown, 3, 3)
    assert grown.cluster.mode() == "quorum"
    zones = {
        instance(grown.cluster.lab, node)["Placement"]["AvailabilityZone"] for node in grown.cluster.nodes()
    }
    assert zones == {f"eu-central-1{letter}" for letter in ZONES}


def test_a_machine_replaced_and_a_node_more_make_no_client_wait(grown: Grown) -> None:
    grown.begin_with(3, 3)
    cluster = grown.cluster
    cluster.wait_for_sync_set(2)
    gone = cluster.successor()
    before = cluster.lab.instance_id(gone)

    seen = grown.watch("a machine replaced", "site.yml", 4, 3, terminated=gone)

    assert seen.good, seen
    assert_settled(grown, 4, 3)
    assert cluster.lab.instance_id(gone) != before
    tables = cluster.wait_until_healthy(4)["endpoints"][0]["tables"]
    assert len(tables) == len(ZONES), "the virtual address leads somewhere from every zone"


def test_a_lower_number_by_itself_ends_no_node_and_a_second_run_changes_nothing(grown: Grown) -> None:
    grown.begin_with(4, 3)
    grown.cluster.switch_over("db4")
    before = grown.cluster.wait_until_healthy(4)

    totals = grown.play("site.yml", 3, 3, *WHOLE)

    assert totals["changed"] == 0, what_changed(grown.log)
    assert "primacy shrink" in grown.log
    after = grown.cluster.wait_until_healthy(4)
    assert (after["holder"], after["epoch"]) == ("db4", before["epoch"])


def test_a_node_that_leaves_hands_over_first_and_only_its_volume_stays(grown: Grown) -> None:
    grown.begin_with(4, 3)
    cluster = grown.cluster
    cluster.switch_over("db4")
    volume = data_volume(cluster, "db4")
    address = cluster.nodes()["db4"]
    for named in ((), ("-e", "shrink_confirm=db3")):
        with pytest.raises(BuildFailed):
            grown.play("shrink.yml", 3, 3, *named)
    assert cluster.wait_until_healthy(4)["holder"] == "db4"

    seen = grown.watch("a node less", "shrink.yml", 3, 3, "-e", "shrink_confirm=db4")

    assert seen.failovers == 1, seen
    status = cluster.wait_until_healthy(3)
    assert "db4" not in status["sync"]["members"]
    for node in cluster.nodes():
        wait_for(f"no slot for db4 on {node}", partial(answers, cluster, node, SLOTS, "0"), 60)
        assert cluster.query(node, LET_IN.format(address)) == "0", f"{node} lets db4 replicate"
    assert client(cluster.lab).describe_volumes(VolumeIds=[volume])["Volumes"][0]["State"] == "available"
    assert [key for key in store_keys(cluster) if "db4" in key and not key.startswith("change#")] == []


def test_six_nodes_are_a_cluster_that_a_second_run_leaves_alone(grown: Grown) -> None:
    grown.begin_with(6, 3)

    assert_settled(grown, 6, 3)


def assert_settled(grown: Grown, nodes: int, zones: int) -> None:
    """A second run changes nothing."""
    totals = grown.play("site.yml", nodes, zones, *WHOLE)
    assert totals["changed"] == 0, what_changed(grown.log)


def what_changed(log: str) -> str:
    """The tasks that changed something."""
    return "\n".join(part for part in log.split("\nTASK ") if "\nchanged: " in part)


def answers(cluster: Cluster, node: str, statement: str, wanted: str) -> bool:
    return cluster.try_query(node, statement) == wanted


def data_volume(cluster: Cluster, node: str) -> str:
    """On /dev/sdf."""
    devices = instance(cluster.lab, node)["BlockDeviceMappings"]
    return next(str(d["Ebs"]["VolumeId"]) for d in devices if d["DeviceName"] == "/dev/sdf")


def store_keys(cluster: Cluster) -> list[str]:
    found = client(cluster.lab, "dynamodb").scan(TableName="primacy")["Items"]
    return [item["item"]["S"] for item in found]
