"""Which instances and volumes a replacement touches, beside a cluster whose name begins with ours."""

from __future__ import annotations

import itertools
from dataclasses import replace

import pytest
from tests.unit.ec2_lab.api_lab import IMAGE, fresh_lab
from tests.unit.replace.surveys import error_of, survey_of

from primacy.cli.hosts.replacement import plan
from primacy.controller import aws, protection, replacement, stop_instance, terminate_instances
from primacy.controller.power import Power
from primacy.controller.replacement import HOST, KEPT_FOR, OUTDATED, data_volume_of
from primacy_base.common.ownership import CLUSTER, REPLACED, ROLE, SPARE, Owner, tag_list

pytestmark = pytest.mark.guard

ZONE = "eu-central-1a"
NUMBERS = itertools.count()


class Cluster:
    def __init__(self, lab, ec2, name):
        self.lab = lab
        self.ec2 = ec2
        self.name = name

    def launch(self, host, role="db", *, deletes_volume=False):
        tags = {CLUSTER: self.name, ROLE: role, "Name": host}
        if role in (SPARE, REPLACED):
            tags |= {"Name": f"{role}-{host}", HOST: host, protection.TAG: "false"}
        disk = {"DeviceName": "/dev/sdf", "Ebs": {"VolumeSize": 1, "DeleteOnTermination": deletes_volume}}
        (launched,) = self.ec2.run_instances(
            ImageId=IMAGE,
            MinCount=1,
            MaxCount=1,
            SubnetId=self.lab.subnet,
            BlockDeviceMappings=[disk],
            TagSpecifications=[
                {"ResourceType": kind, "Tags": tag_list(tags)} for kind in ("instance", "volume")
            ],
        )["Instances"]
        self.lab.until_state(launched["InstanceId"], "running")
        return self.now(launched)

    def volume(self, host, **tags):
        tagged = {"ResourceType": "volume", "Tags": tag_list({CLUSTER: self.name, "Name": host} | tags)}
        return self.ec2.create_volume(AvailabilityZone=ZONE, Size=1, TagSpecifications=[tagged])["VolumeId"]

    def now(self, instance):
        return aws.instances(self.ec2, InstanceIds=[instance["InstanceId"]])[0]

    def states(self, *instances):
        return {self.lab.state(one["InstanceId"]) for one in instances}

    def volume_outlives(self, instance):
        self.lab.until_state(instance["InstanceId"], "terminated")
        return bool(aws.volumes(self.ec2, aws.where("volume-id", data_volume_of(instance))))


@pytest.fixture(scope="module")
def region(tmp_path_factory):
    with fresh_lab(tmp_path_factory.mktemp("region")) as lab:
        yield lab, lab.client("ec2")


@pytest.fixture
def shop(region):
    return Cluster(*region, f"shop{next(NUMBERS)}x")


@pytest.fixture
def neighbour(region, shop):
    return Cluster(*region, f"{shop.name}-eu")


def ids(instances):
    return {one["InstanceId"] for one in instances}


def test_only_our_replaced_instance_is_terminated_and_its_data_volume_stays(shop, neighbour):
    old = shop.launch("db1", deletes_volume=True)
    protection.switch(shop.ec2, old["InstanceId"], on=True)
    ours = [shop.launch("db2"), shop.launch("db1", SPARE), shop.launch("db3", REPLACED)]
    theirs = [neighbour.launch("db1", REPLACED), neighbour.launch("db1", SPARE)]

    replacement.set_aside(shop.ec2, old)

    assert ids(replacement.former_instances(shop.ec2, shop.name, "db1")) == ids([old])
    assert replacement.former_instances(shop.ec2, shop.name, "db2") == []
    assert ids(replacement.spares(shop.ec2, shop.name)) == ids([ours[1]])
    assert ids(replacement.all_instances(shop.ec2, shop.name)) == ids([old, *ours])
    assert set(replacement.terminate_replaced(shop.ec2, shop.name)) == ids([old, ours[2]])
    assert shop.volume_outlives(old)
    assert shop.states(*ours[:2], *theirs) == {"running"}


@pytest.mark.parametrize("is_shutting_down", [False, True])
def test_a_termination_that_hangs_is_forced_also_if_an_earlier_run_began_it(shop, is_shutting_down):
    old = shop.launch("db1", REPLACED)
    shop.lab.api.region.api_fault("hung-stops", 1)
    try:
        if is_shutting_down:
            shop.ec2.terminate_instances(InstanceIds=[old["InstanceId"]])
            assert shop.states(old) == {"shutting-down"}
        replacement.terminate_replaced(shop.ec2, shop.name)
    finally:
        shop.lab.api.region.api_fault("hung-stops", 0)

    assert shop.volume_outlives(old)


@pytest.mark.parametrize("is_shutting_down", [False, True])
def test_a_playbook_forces_a_termination_that_hangs_and_touches_nothing_else(
    shop, monkeypatch, is_shutting_down
):
    hung, other = shop.launch("db1"), shop.launch("db2")
    named = [hung["InstanceId"]]
    monkeypatch.setattr(aws, "client", lambda *_: shop.ec2)
    monkeypatch.setattr(aws, "STEP_S", 0.1)
    monkeypatch.setattr(terminate_instances, "TERMINATE_S", 30)
    assert terminate_instances.main("eu-central-1", []) == {"changed": []}
    assert terminate_instances.main("eu-central-1", named, dry=True) == {"changed": named}
    assert shop.states(hung) == {"running"}

    shop.lab.api.region.api_fault("hung-stops", 1)
    try:
        if is_shutting_down:
            shop.ec2.terminate_instances(InstanceIds=named)
        terminate_instances.main("eu-central-1", named)
    finally:
        shop.lab.api.region.api_fault("hung-stops", 0)

    assert (shop.states(hung), shop.states(other)) == ({"terminated"}, {"running"})
    assert shop.volume_outlives(hung)


def test_the_stop_before_a_resize_is_forced_if_it_hangs(shop, monkeypatch):
    hung = shop.launch("db1")
    monkeypatch.setattr(aws, "client", lambda *_: shop.ec2)
    monkeypatch.setattr(aws, "STEP_S", 0.1)
    monkeypatch.setattr(stop_instance, "FORCE_S", 0.2)
    monkeypatch.setattr(stop_instance, "STOP_S", 30)
    shop.lab.api.region.api_fault("hung-stops", 1)
    try:
        stop_instance.main("eu-central-1", hung["InstanceId"])
    finally:
        shop.lab.api.region.api_fault("hung-stops", 0)

    assert shop.states(hung) == {"stopped"}


def test_a_protection_that_someone_else_has_set_stops_termination_and_teardown(shop, neighbour):
    old = shop.launch("db1", REPLACED)
    neighbour.launch("db1")
    shop.ec2.modify_instance_attribute(InstanceId=old["InstanceId"], DisableApiTermination={"Value": True})

    assert replacement.terminate_replaced(shop.ec2, shop.name) == []

    (problem,) = protection.teardown_problems(shop.ec2, shop.name, shop.name)
    assert problem.startswith("DeletionProtected")
    assert list(protection.teardown_problems(shop.ec2, neighbour.name, neighbour.name)) == []
    assert shop.states(old) == {"running"}


@pytest.mark.parametrize(("other_host", "is_kept"), [("db1", False), ("db2", True)])
def test_a_spares_volume_is_deleted_only_if_its_host_never_used_it(shop, neighbour, other_host, is_kept):
    shop.launch(other_host)
    neighbour.launch("db1")
    spare = shop.launch("db1", SPARE)

    assert replacement.terminate(shop.ec2, spare)

    assert shop.volume_outlives(spare) == is_kept


@pytest.mark.parametrize("sign", ["role", "protection"])
def test_a_spare_that_has_become_a_host_stays(shop, sign):
    stale = shop.launch("db1", SPARE)
    if sign == "role":
        replacement.tag(shop.ec2, stale["InstanceId"], {ROLE: "db"})
    else:
        protection.switch(shop.ec2, stale["InstanceId"], on=True)

    assert not replacement.terminate(shop.ec2, stale)

    assert (shop.states(stale), replacement.deletes_data_volume(shop.now(stale))) == ({"running"}, False)


def test_a_host_leaves_only_for_its_own_running_spare(shop, neighbour, monkeypatch):
    monkeypatch.setattr(replacement, "CHANGE_S", 0)
    shop.launch("db2", SPARE)
    shop.launch("db1", REPLACED)
    neighbour.launch("db1", SPARE)

    assert error_of(replacement.require_spare, shop.ec2, shop.name, "db1") == "MachinesRefused"
    assert error_of(replacement.require_spare, shop.ec2, shop.name, "db2") == ""


def test_a_node_gets_only_a_current_volume_of_its_own(shop, neighbour):
    current = shop.volume("db1")
    outdated = shop.volume("db1", **{OUTDATED: "true"})
    shop.volume("db2", **{OUTDATED: "true"})
    shop.volume("db10")
    neighbour.volume("db1", **{KEPT_FOR: "db1"})
    neighbour.volume("db1", **{OUTDATED: "true"})
    replacement.tag(shop.ec2, data_volume_of(shop.launch("db2")), {"Name": "db1"})

    assert [one["VolumeId"] for one in replacement.left_volumes(shop.ec2, shop.name, "db1")] == [current]
    assert replacement.outdated_volumes(shop.ec2, shop.name, "db1") == [outdated]
    assert replacement.kept_volumes(shop.ec2, shop.name) == {}

    replacement.mark_kept(shop.ec2, "db1", outdated, [])
    replacement.mark_kept(shop.ec2, "db1", current, [outdated])
    kept = aws.volumes(shop.ec2, aws.where(f"tag:{KEPT_FOR}", "db1"), aws.where(f"tag:{CLUSTER}", shop.name))
    assert [one["VolumeId"] for one in kept] == [current]
    assert replacement.outdated_volumes(shop.ec2, shop.name, "db1") == []


def test_a_named_volume_must_be_ours_and_free(shop, neighbour):
    settings = {"primacy_cluster": shop.name, "primacy_azs": [ZONE, "eu-central-1b"]}
    survey = replace(survey_of(instances={"db2": None}, settings=settings), ec2=shop.ec2)
    free = shop.volume("db2")

    def error(**request):
        return error_of(plan.from_survey, survey, plan.Request("db2", **request))

    assert (error(volume_id=free), error(keeps_volume=True)) == ("", "")
    assert error(volume_id=free, zone="b") == "VolumeUnusable"
    assert error(volume_id=neighbour.volume("db2")) == "VolumeUnusable"
    assert error(volume_id=data_volume_of(shop.launch("db3"))) == "VolumeUnusable"
    shop.volume("db2")
    assert error(keeps_volume=True) == "VolumeUnusable"


def test_a_volume_is_never_torn_from_a_host_that_uses_it(shop, monkeypatch):
    monkeypatch.setattr(replacement, "CHANGE_S", 0)
    serving = shop.launch("db1")
    new = shop.launch("db1", SPARE)
    replacement.mark_kept(shop.ec2, "db1", data_volume_of(serving), [])
    volume = replacement.kept_volumes(shop.ec2, shop.name)["db1"]

    assert error_of(replacement.attach_kept, shop.ec2, volume, new["InstanceId"]) == "VolumeNotMoved"

    assert data_volume_of(shop.now(serving)) == volume["VolumeId"]


def test_only_the_named_hosts_of_our_cluster_are_stopped(shop, neighbour, monkeypatch):
    monkeypatch.setattr("primacy.controller.power.POLL_S", 0.01)
    named = shop.launch("db1")
    others = [shop.launch("db2"), neighbour.launch("db1")]
    power = Power(lambda _: shop.ec2, Owner(shop.name, "eu-central-1"), "primacy")

    power.switch(ids([named, others[1]]), on=False)

    assert (shop.states(named), shop.states(*others)) == ({"stopped"}, {"running"})
    assert power.running().keys() == ids(others[:1])
