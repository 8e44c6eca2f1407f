"""Nodes on instance store in the lab's API: nothing stops them, and a replacement leaves two copies."""

import pytest
from botocore.exceptions import ClientError

from primacy.cli.hosts.replacement.resize import Resize
from primacy.cli.hosts.switchover import NO_CONSENT
from primacy.controller import data_volumes, instance_store, replacement, stop_instance, terminate_instances
from primacy.controller.power import Power
from primacy_base.common.errors import Failure
from tests.contract.provisioning.governed import REGION, SHOP, Account
from tests.contract.replace.stand_ins import Shop
from tests.unit.ec2_lab.api_lab import fresh_lab

pytestmark = pytest.mark.slow


@pytest.fixture
def shop(tmp_path, monkeypatch):
    with fresh_lab(tmp_path) as lab:
        made = Shop(Account(lab), monkeypatch, 3)
        made.mode = "strict"
        made.variables |= {"primacy_storage": "instance-store", "primacy_instance_types": {"db": "m5d.large"}}
        made.apply()
        yield made


def is_protected(shop):
    return [instance_store.is_protected(shop.ec2, one) for one in shop.ids().values()]


def test_a_node_has_stop_protection_and_no_data_volume(shop):
    assert [replacement.data_volume_of(one) for one in shop.instances().values()] == [""] * 3
    assert (is_protected(shop), shop.apply()) == ([True] * 3, [])
    assert data_volumes.main("size", REGION, cluster="shop") == 69

    instance_store.allow_termination(shop.ec2, shop.instances()["db2"])
    assert (shop.apply(), is_protected(shop)) == (["db2: stop protection"], [True] * 3)


@pytest.mark.guard
def test_no_caller_stops_a_node_even_without_its_stop_protection(shop):
    node = shop.instances()["db2"]
    instance_store.allow_termination(shop.ec2, node)
    power = Power(lambda _service: shop.ec2, SHOP, "primacy")

    for stop in (
        lambda: stop_instance.stop(shop.ec2, [node], Force=True),
        lambda: stop_instance.main(REGION, node["InstanceId"]),
        lambda: power.switch([node["InstanceId"]], on=False),
    ):
        with pytest.raises(Failure) as raised:
            stop()
        assert raised.value.name == "StopWouldErase"

    assert shop.account.calls("StopInstances") == []


@pytest.mark.guard
def test_a_replacement_is_given_up_if_the_other_standby_fails_meanwhile(shop):
    before = shop.ids()
    shop.on_stop = lambda: shop.stopped.add(before["db3"])

    assert shop.replace("db2", "--yes") == "OnlyCopy"

    assert (shop.ids(), shop.stopped) == (before, {before["db3"]})


def test_a_replacement_that_cannot_work_changes_nothing(shop):
    expected = {
        "db2 --keep-volume --yes": "BadArgument",
        "--all --volume-gib 50 --yes": "BadArgument",
        "db2 --type m5.large --yes": "InstanceStoreUnusable",
        "db2 --type m5d.4xlarge --yes": "InstanceStoreUnusable",  # two disks
        "db2 --type c5d.large --yes": "InstanceStoreUnusable",  # smaller, and the free space is unknown
    }

    with shop.killed_after(0) as changes:
        assert {line: shop.replace(*line.split()) for line in expected} == expected

    assert changes == []


def test_an_interrupted_resize_continues_and_replaces_each_node_once(shop):
    shop.variables["primacy_instance_types"] = {"db": "m5d.xlarge"}
    assert Resize.of(shop, (), NO_CONSENT).nodes == ["db2", "db3", "db1"]

    with shop.killed_after(12):
        Resize.of(shop, (), NO_CONSENT).perform()
    assert Resize.of(shop, (), NO_CONSENT).nodes
    Resize.of(shop, (), NO_CONSENT).perform()

    assert {one["InstanceType"] for one in shop.instances().values()} == {"m5d.xlarge"}
    assert (len(shop.account.calls("RunInstances")), shop.switchovers) == (6, 1)
    assert (is_protected(shop), shop.account.calls("StopInstances")) == ([True] * 3, [])


def test_only_our_termination_gets_past_the_stop_protection(shop):
    node = shop.ids()["db3"]
    shop.ec2.modify_instance_attribute(InstanceId=node, DisableApiTermination={"Value": False})
    with pytest.raises(ClientError, match="disableApiStop"):
        shop.ec2.terminate_instances(InstanceIds=[node])

    terminate_instances.main(REGION, [node])

    assert list(shop.ids()) == ["db1", "db2"]
