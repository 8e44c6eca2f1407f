"""An extraction and a restore test terminate their own instance, and no other."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest
from tests.support.plays import Play
from tests.unit.ec2_lab.api_lab import IMAGE, fresh_lab

from primacy.cli.commands.extract import instance
from primacy.controller import aws
from primacy_base.common.ownership import tag_list

pytestmark = pytest.mark.guard

REGION = "eu-central-1"


@pytest.fixture
def lab(tmp_path):
    with fresh_lab(tmp_path) as lab:
        yield lab


def launch(lab, ec2, name, cluster, run):
    tags = tag_list({"Name": name, "primacy:proof": cluster, instance.RUN_TAG: run})
    request = {"ImageId": IMAGE, "MinCount": 1, "MaxCount": 1, "SubnetId": lab.subnet}
    launched = ec2.run_instances(**request, TagSpecifications=[{"ResourceType": "instance", "Tags": tags}])
    return launched["Instances"][0]["InstanceId"]


def terminated(lab, instances):
    return [one for one in instances if lab.state(one) in ("shutting-down", "terminated")]


def test_a_failed_extraction_terminates_only_its_own_instance(lab, monkeypatch):
    ec2 = lab.client("ec2")
    instances = []

    def failing_play(_name, _inventory, _option, variables):
        run = json.loads(variables)["prove_backup__began"]
        instances.extend(
            launch(lab, ec2, *tags)
            for tags in (
                ("shop-extract", "shop", run),
                ("shop-extract", "shop", "1.5"),
                ("shop-extract", "billing", run),
                ("shop-proof", "shop", run),
            )
        )
        raise KeyboardInterrupt

    monkeypatch.setattr(instance, "play", failing_play)
    monkeypatch.setattr(aws, "client", lambda *_: ec2)
    cluster = SimpleNamespace(name="shop", region=REGION, inventory=[])
    plan = {"stanza": "shop", "target": {}}

    with pytest.raises(KeyboardInterrupt), instance.launched(cluster, plan, SimpleNamespace(name="db1")):
        pass

    assert terminated(lab, instances) == instances[:1]


def described(name, cluster, run, state):
    tags = {"Name": name, "primacy:proof": cluster, instance.RUN_TAG: run}
    return {
        "instance_id": f"{name} {cluster} {run}",
        "tags": tags,
        "state": {"name": state},
        "launch_time": "",
    }


def restore_test(tasks, own_runs, launched=()):
    """Run the tasks of run 2.5, and return their error and the runs whose instances they terminate."""
    instances = [described("shop-proof", "shop", run, state) for run, state in own_runs.items()]
    instances.append(described("shop-proof", "billing", "2.5", "running"))
    instances.append(described("shop-extract", "shop", "2.5", "running"))

    def info(call):
        filters = call.arg("filters")
        states = filters.pop("instance-state-name")
        tags = {name.removeprefix("tag:"): value for name, value in filters.items()}
        matching = [one for one in instances if tags.items() <= one["tags"].items()]
        return {"instances": [one for one in matching if one["state"]["name"] in states]}

    def launch_instances(_call):
        instances.extend(described("shop-proof", "shop", run, "pending") for run in launched)
        return {}

    modules = {"ec2_instance_info": info, "launch": launch_instances}
    play = Play({}, {}, modules, extra={"prove_backup__began": "2.5"}, skipped_roles=["restore"])
    play.run_role("prove_backup", tasks)
    ended = [
        one for call in play.called("terminate_instances") for one in call.arg("request", "instance_ids")
    ]
    return play.error, [one.removeprefix("shop-proof shop ") for one in ended]


def test_a_restore_test_terminates_only_its_own_instance():
    assert restore_test("end", {"1.5": "running", "2.5": "running"}) == ("", ["2.5"])
    assert restore_test("end", {"1.5": "running"}) == ("", [])


@pytest.mark.parametrize(
    ("before", "launched", "outcome"),
    [
        ({}, ["2.5"], ("", [])),
        ({"1.5": "running"}, [], ("ProofRuns", [])),
        ({"1.5": "pending"}, [], ("ProofRuns", [])),
        ({}, ["2.5", "1.5"], ("ProofRuns", ["2.5"])),
        ({}, ["2.5", "3.5"], ("", [])),
        ({"3.5": "stopped"}, ["2.5"], ("", ["3.5"])),
    ],
)
def test_a_restore_test_yields_to_a_running_one_and_removes_only_leftovers(before, launched, outcome):
    assert restore_test("machine", before, launched) == outcome
