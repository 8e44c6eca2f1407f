"""`primacy replace` against the lab's API. tests/lab/replace has real nodes."""

import contextlib
import itertools
from types import SimpleNamespace

import pytest
from botocore.exceptions import ClientError

from primacy.cli.cluster import operations
from primacy.cli.hosts.replacement import partners
from primacy.controller import aws, data_volumes, protection, replacement
from primacy.controller.preflight import controller_policy
from primacy.controller.replacement import data_volume_of, zone_of
from primacy.node.storage import volumes
from primacy_base.common.errors import Failure
from tests.contract.provisioning.governed import Account
from tests.contract.replace.stand_ins import A, B, C, Killed, Shop
from tests.unit.ec2_lab.api_lab import fresh_lab
from tests.unit.ec2_lab.test_api_rights import Node, deny

pytestmark = pytest.mark.slow


@pytest.fixture
def build(tmp_path, monkeypatch):
    with fresh_lab(tmp_path) as lab:

        def built(count):
            shop = Shop(Account(lab), monkeypatch, count)
            shop.apply()
            return shop

        yield built


def exhaust(shop, *zones):
    for zone in zones:
        shop.account.lab.api.region.capacity(zone, False)


@pytest.mark.guard
def test_a_plan_and_a_refusal_change_nothing(build):
    shop = build(2)
    in_use = data_volume_of(shop.instances()["db1"])
    expected = {
        "DB2 --zone 1c --type t3.large": "",
        "db2 --type db.t3.large": "",
        "db2 --partner . --yes": "BadArgument",
        "--all": "",
        "--yes": "BadArgument",
        "db3 --yes": "BadArgument",
        "db2 --zone d --yes": "BadArgument",
        "db2 --volume-gib 30 --yes": "BadArgument",
        "db2 --type t3.huge --yes": "InstanceTypeMissing",
        "db2 --type t4g.small --yes": "ArchitectureDiffers",
        "db2 --keep-volume --zone c --yes": "VolumeUnusable",
        f"db2 --volume {in_use} --yes": "VolumeUnusable",
        "--all --volume-gib 19 --yes": "ReplacementRefused",
    }

    with shop.killed_after(0) as changes:
        assert {line: shop.replace(*line.split()) for line in expected} == expected
        shop.mode = "strict"
        assert shop.replace("db2", "--yes") == "StrictAlone"
        shop.stopped.add(shop.ids()["db2"])
        assert shop.replace("db1", "--yes") == "OnlyCopy"
        shop.dead.add(shop.ids()["db2"])
        assert shop.replace("db1", "--keep-volume", "--yes") == "ReplacementRefused"

    assert changes == []


@pytest.mark.guard
def test_a_broken_node_stays_while_pacemaker_needs_its_vote(build):
    shop = build(3)
    shop.variables["primacy_ha_stack"] = "pacemaker"
    shop.stopped.add(shop.ids()["db3"])
    assert shop.replace("db3") == ""

    shop.terminate("db2")

    assert (shop.replace("db3"), shop.replace("db2")) == ("ReplacementRefused", "")


@pytest.mark.parametrize(("named", "failure"), [("shop-dr", ""), ("other", "BadArgument")])
def test_the_partner_is_checked_although_the_only_node_is_lost(build, monkeypatch, named, failure):
    shop = build(1)
    shop.variables["primacy_partner"] = {"cluster": "shop-dr", "region": "eu-west-1"}
    partner = SimpleNamespace(name=named, region="eu-west-1", close=list)
    monkeypatch.setattr(partners, "Cluster", lambda _: partner)
    shop.terminate("db1")

    assert shop.replace("--all", "--keep-volume") == "NotInAPair"
    assert shop.replace("db1", "--keep-volume", "--partner=.") == failure


@pytest.mark.guard
def test_a_protection_that_someone_else_has_set_is_not_lifted(build):
    shop = build(2)
    replacement.untag(shop.ec2, shop.ids()["db2"], protection.TAG)

    assert shop.replace("db2", "--yes") == "DeletionProtected"


@pytest.mark.guard
def test_a_standby_returns_to_service_if_the_primary_fails_while_it_stops(build):
    shop = build(2)
    before = shop.ids()
    shop.on_stop = lambda: shop.stopped.add(before["db1"])

    assert shop.replace("db2", "--yes") == "OnlyCopy"

    assert (shop.ids(), shop.stopped) == (before, {before["db1"]})
    (spare,) = replacement.spares(shop.ec2, "shop")
    shop.apply()
    shop.account.lab.until_state(spare["InstanceId"], "terminated")
    assert aws.volumes(shop.ec2, aws.where("volume-id", data_volume_of(spare))) == []


@pytest.mark.parametrize(("count", "options"), [(1, ["--keep-volume"]), (2, [])])
def test_a_command_that_is_killed_after_any_change_is_continued(build, count, options):
    shop = build(count)
    for changes in itertools.count(1):
        name = shop.holder
        old = shop.instances()[name]
        with shop.killed_after(changes):
            assert shop.replace(name, "--yes", *options) == "", shop.output
        launched = shop.ids().get(name, old["InstanceId"])
        if launched != old["InstanceId"] and not replacement.unfinished(shop.ec2, "shop"):
            break

        assert shop.replace(name, "--yes", *options) == "", (changes, shop.output)

        new = shop.instances()[name]
        shop.account.lab.until_state(old["InstanceId"], "terminated")
        assert launched in (old["InstanceId"], new["InstanceId"])
        assert (data_volume_of(new) == data_volume_of(old)) == bool(options)
        assert aws.volumes(shop.ec2, aws.where("volume-id", data_volume_of(old)))
        assert (f"--volume-id {data_volume_of(old)}" in shop.output) != bool(options)
        assert protection.is_on(shop.ec2, new["InstanceId"])
        assert replacement.spares(shop.ec2, "shop") == []
    assert changes > 8


@pytest.mark.guard
def test_the_volume_of_a_lost_node_is_brought_back_after_apply_has_launched_an_empty_one(build):
    shop = build(1)
    volume_id = data_volume_of(shop.instances()["db1"])
    shop.terminate("db1")
    shop.apply()
    shop.terminate("db1")

    assert shop.replace("db1", "--yes") == "OnlyCopy"
    assert shop.replace("db1", "--keep-volume", "--yes") == "VolumeUnusable"
    assert shop.replace("db1", "--volume", volume_id, "--yes") == ""

    shop.terminate("db1")
    assert shop.replace("db1", "--keep-volume", "--yes") == ""
    assert data_volume_of(shop.instances()["db1"]) == volume_id


@pytest.mark.guard
def test_an_instance_that_ec2_cannot_terminate_is_retired_and_terminated_by_a_later_run(build):
    def refuse(**_):
        raise ClientError({"Error": {"Code": "Unavailable"}}, "TerminateInstances")

    shop = build(3)
    old = shop.ids()["db1"]
    shop.holder = "db2"
    shop.dead.add(old)
    shop.variables["primacy_avoid_azs"] = [A]
    shop.ec2.meta.events.register("before-call.ec2.TerminateInstances", refuse)

    assert shop.replace("db1", "--yes") == ""

    assert (shop.retired, shop.account.lab.state(old)) == ([{"node": "db1", "instance": old}], "running")
    assert {name: zone_of(one) for name, one in shop.instances().items()} == {"db1": C, "db2": B, "db3": C}
    shop.ec2.meta.events.unregister("before-call.ec2.TerminateInstances", refuse)
    shop.apply()
    shop.account.lab.until_state(old, "terminated")


@pytest.mark.guard
def test_without_capacity_a_working_node_stays_and_a_lost_one_moves(build):
    shop = build(3)
    before = shop.ids()
    exhaust(shop, A, B)

    assert shop.replace("db2", "--yes") == "MachinesRefused"
    assert (shop.ids(), shop.stopped) == (before, set())

    shop.terminate("db2")
    assert shop.replace("db2", "--zone", B, "--yes") == "MachinesRefused"
    assert shop.replace("db2", "--yes") == ""
    assert zone_of(shop.instances()["db2"]) == C


def test_without_capacity_apply_uses_an_empty_zone_but_never_doubles_one(build):
    shop = build(0)
    shop.variables["primacy_node_count"] = 2
    exhaust(shop, A, B)

    with pytest.raises(Failure) as refused:
        shop.apply()

    assert {name: zone_of(one) for name, one in shop.instances().items()} == {"db1": C}
    assert (refused.value.name, f"--zone {C}" in refused.value.hint) == ("MachinesRefused", True)


@pytest.mark.guard
def test_all_nodes_shrink_once_each_although_the_command_is_killed(build):
    def die_at_the_primary():
        if shop.switchovers:
            raise Killed

    shop = build(3)
    shop.variables["primacy_data_volume_gib"] = 8
    assert shop.replace("--all", "--volume-gib=8", "--yes") == "ReplacementRefused"  # 6 GiB are used
    shop.on_stop = die_at_the_primary
    with pytest.raises(Killed):
        shop.replace("--all", "--volume-gib=10GB", "--yes")
    old, new = (data_volume_of(shop.instances()[name]) for name in ("db1", "db2"))
    assert (volumes.sizes_gib(shop.ec2, new, old)[old], volumes.sizes_gib(shop.ec2, old, old)[old]) == (
        10,
        20,
    )

    assert shop.replace("--all", "--volume-gib=10GB", "--yes") == ""

    assert [one["Size"] for _, one in data_volumes.of_nodes(shop.ec2, "shop")] == [10, 10, 10]
    assert (len(shop.account.calls("RunInstances")), shop.switchovers) == (6, 1)


def test_the_printed_policy_moves_a_volume_and_an_older_one_is_refused_before_any_change(build):
    shop = build(1)
    volume_id = data_volume_of(shop.instances()["db1"])
    printed = controller_policy.build(controller_policy.Settings(shop.variables))["Statement"]
    controller = Node(shop.account.lab)
    shop.ec2 = controller.client("ec2")
    shop.account.ec2 = shop.ec2

    for action in ("ec2:AttachVolume", "ec2:DeleteTags"):
        controller.may(*printed, deny(action))
        with shop.killed_after(0) as changes:
            assert shop.replace("db1", "--keep-volume", "--yes") == "ReplacementRefused"
        assert (changes, shop.stopped, action in shop.output) == ([], set(), True)

    controller.may(*printed)
    assert shop.replace("db1", "--keep-volume", "--yes") == "", shop.output
    assert data_volume_of(shop.instances()["db1"]) == volume_id


@pytest.mark.guard
def test_an_abandoned_change_of_volumes_does_not_make_the_older_one_pass_for_current(build, monkeypatch):
    def kill(*_):
        raise Killed

    shop = build(1)
    older = data_volume_of(shop.instances()["db1"])
    shop.terminate("db1")
    shop.apply()
    current = data_volume_of(shop.instances()["db1"])
    shop.stopped.add(shop.ids()["db1"])
    monkeypatch.setattr(replacement, "set_aside", kill)
    with pytest.raises(Killed):
        shop.replace("db1", "--volume", older, "--yes")
    shop.apply()
    shop.terminate("db1")

    assert shop.replace("db1", "--keep-volume", "--yes") == "VolumeUnusable"
    assert current in shop.output


@pytest.mark.guard
def test_a_spare_whose_termination_has_begun_gives_no_node_a_volume_that_dies_with_it(build):
    shop = build(1)
    shop.apply(host="db1", launches_spare=True)
    (spare,) = replacement.spares(shop.ec2, "shop")
    shop.account.lab.until_state(spare["InstanceId"], "running")
    with shop.killed_after(1):
        shop.apply()
    shop.terminate("db1")

    shop.apply()

    volume_id = data_volume_of(shop.instances()["db1"])
    shop.terminate("db1")
    assert aws.volumes(shop.ec2, aws.where("volume-id", volume_id))


@pytest.mark.guard
def test_a_dead_node_that_returns_after_the_plan_stays(build, monkeypatch):
    def return_at_the_lock(*_):
        shop.dead.clear()
        return contextlib.nullcontext()

    shop = build(2)
    before = shop.ids()
    shop.dead.add(before["db2"])
    monkeypatch.setattr(operations, "locked", return_at_the_lock)

    assert shop.replace("db2", "--yes") == "ReplacementRefused"
    assert (shop.ids(), shop.stopped) == (before, set())


@pytest.mark.guard
def test_the_plan_names_what_the_switchover_loses_and_yes_accepts_none_of_it(build):
    shop = build(2)
    shop.slots = ["billing_cdc"]
    shop.unlogged_tables = ["shop.public.carts"]
    slots, rows = "--lose-logical-slots", "--lose-unlogged-rows"

    before = shop.ids()
    for words in ("db1", "--all"):
        for option, error in ((rows, "LogicalSlotsLost"), (slots, "UnloggedRowsLost")):
            assert (shop.replace(words, "--yes", option), shop.switchovers, shop.ids()) == (error, 0, before)

    for words, is_named in (("db2", False), ("db1", True), ("--all", True)):
        assert shop.replace(words, slots, rows) == ""
        assert ("billing_cdc" in shop.output, "shop.public.carts" in shop.output) == (is_named, is_named)

    assert (shop.replace("db1", "--yes", slots, rows), shop.switchovers) == ("", 1)
    assert "billing_cdc are lost" in shop.output
