"""The nodes and NAT instances of a running cluster get another instance type."""

from __future__ import annotations

import json
import time
from pathlib import Path

import pytest

from rehearsal.aws import nat_of
from rehearsal.clients.history import longest_gap
from rehearsal.scenarios.steps import TestRun
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.fences import instance
from tests.lab.judgement import assert_all_there, assert_one_writer

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]


def test_another_instance_type_costs_a_switchover_and_loses_nothing(run: TestRun, tmp_path: Path) -> None:
    cluster, before = run.cluster, run.cluster.wait_until_healthy(SPEC.nodes)
    types = {"db": "m7i.large", "app": "t3.small", "nat": "t3.micro"}
    nodes, nats = [*cluster.nodes()], cluster.lab.running("nat")
    routes = {node: nat_of(cluster.lab, node) for node in nodes}
    unused_at_each_stop: list[set[str]] = []
    names: list[str] = []

    def watch(name: str) -> None:
        print(name)
        names.append(name)
        if name.endswith("Stop the instance") and any("Resize NAT instances" in one for one in names):
            unused_at_each_stop.append({*nats} - {nat_of(cluster.lab, node) for node in nodes})

    began = time.time()

    wish = ("-e", json.dumps({"primacy_instance_types": types}))
    cluster.play("change_instance_type.yml", SPEC, watch, tmp_path / "types.log", *wish)

    ended = time.time()
    after = cluster.wait_until_healthy(SPEC.nodes)
    assert {instance(cluster.lab, node)["InstanceType"] for node in cluster.nodes()} == {types["db"]}
    assert after["epoch"] == before["epoch"] + 1, "one switchover"
    assert {instance(cluster.lab, nat)["InstanceType"] for nat in nats} == {types["nat"]}
    assert sorted(map(sorted, unused_at_each_stop)) == [[nat] for nat in nats], "its routes had moved"
    assert {node: nat_of(cluster.lab, node) for node in nodes} == routes
    assert [member["name"] for member in after["members"] if member.get("drained")] == []
    wait_for("a write after the change", lambda: run.recorder.acked_since(ended), timeout_s=30)
    gap = longest_gap(list(run.recorder.acks()), "writer", began, ended)
    print(f"longest gap between writes: {gap.seconds if gap else None} s")
    assert_one_writer(run.recorder)
    assert_all_there(run.recorder)
