"""How a replacement ends if its new instance, its clone or the partner lets it down."""

import itertools
from types import SimpleNamespace

import pytest

from primacy.cli.console.errors import Failure
from primacy.cli.hosts.replacement import partners, run
from primacy.controller import replacement
from primacy.controller.replacement import data_volume_of
from primacy_base.hosts import service
from tests.contract.replace.stand_ins import A, B
from tests.contract.replace.test_replace import build, exhaust

__all__ = ["build"]
pytestmark = pytest.mark.slow

PARTNER = {"cluster": "shop-dr", "region": "eu-west-1"}


@pytest.mark.guard
@pytest.mark.parametrize(("count", "options"), [(1, ["--keep-volume"]), (2, [])])
def test_a_working_node_stays_if_ec2_terminates_its_new_instance_at_launch(
    build, monkeypatch, count, options
):
    def play_and_lose_the_spare(*words):
        play(*words)
        for spare in replacement.spares(shop.ec2, "shop"):
            shop.ec2.terminate_instances(InstanceIds=[spare["InstanceId"]])
            shop.account.lab.until_state(spare["InstanceId"], "terminated")

    shop = build(count)
    before = shop.ids()
    play = run.play
    monkeypatch.setattr(run, "play", play_and_lose_the_spare)

    assert shop.replace("db1", "--yes", *options) == "MachinesRefused"

    assert (shop.ids(), shop.stopped, shop.switchovers) == (before, set(), 0)
    assert "Client.UserInitiatedShutdown" in shop.output
    monkeypatch.setattr(run, "play", play)
    assert shop.replace("db1", "--yes", *options) == ""


def show(shop, monkeypatch, change):
    """Have `change` edit every status that the agents give."""

    def changed():
        status = original()
        change(status, {member["name"]: member for member in status["members"]})
        return status

    original = shop._status
    monkeypatch.setattr(shop, "_status", changed)


@pytest.mark.parametrize(("advances", "failure"), [(True, ""), (False, "ClusterNotWhole")])
def test_a_clone_is_awaited_for_as_long_as_it_advances(build, monkeypatch, advances, failure):
    def clone(_status, members):
        if "db2" in members and (asked := next(counter)) < 150:
            members["db2"] |= {"state": "waiting", "lag_bytes": 1000 - asked * advances}

    shop = build(2)
    shop.terminate("db2")
    counter = itertools.count()
    show(shop, monkeypatch, clone)
    monkeypatch.setattr(service, "POLL_S", 0.02)

    assert shop.replace("db2", "--yes") == failure


def test_a_new_standby_leader_waits_for_the_partners_run_which_a_repetition_makes_up(build, monkeypatch):
    def lead(status, members):
        status["partner"] = PARTNER | {"state": "standby"}
        members["db1"] |= {"leader": True, "state": "streaming" if runs == ["fails", "works"] else "waiting"}

    def play(*words):
        assert words == ("site", ("dr",))
        runs.append("works" if runs else "fails")
        if runs == ["fails"]:
            raise Failure("PlaybookFailed", "site.yml failed", "Correct this.")

    runs = []
    shop = build(1)
    shop.variables["primacy_partner"] = PARTNER
    partner = SimpleNamespace(name="shop-dr", region="eu-west-1", inventory=("dr",), close=list)
    monkeypatch.setattr(partners, "Cluster", lambda _: partner)
    monkeypatch.setattr(partners, "play", play)
    show(shop, monkeypatch, lead)
    shop.terminate("db1")

    assert shop.replace("db1", "--keep-volume", "--yes") == "ClusterNotWhole"
    assert "shop-dr refuses the new node" in shop.output
    assert "Add --partner" in shop.hint
    new = shop.ids()

    assert shop.replace("db1", "--keep-volume", "--partner=.", "--yes") == "PlaybookFailed"
    assert "site.yml runs for shop-dr too" in shop.output
    assert "That run was for shop-dr" in shop.hint

    assert shop.replace("db1", "--keep-volume", "--partner=.", "--yes") == ""
    assert (shop.ids(), replacement.unfinished(shop.ec2, "shop")) == (new, [])


def test_hints_name_the_host_the_older_volume_and_the_zones_that_are_left(build):
    shop = build(2)
    old = shop.instances()["db2"]
    for typed in (old["InstanceId"], old["PrivateIpAddress"]):
        assert (shop.replace(typed), shop.hint) == ("BadArgument", "That host is db2.")

    exhaust(shop, B)
    assert shop.replace("db2", "--yes") == "MachinesRefused"
    assert ("db2 --zone" in shop.hint, "primacy_avoid_azs" in shop.hint) == (True, False)
    assert shop.replace("db2", "--keep-volume", "--yes") == "MachinesRefused"
    assert ("db2 --zone" in shop.hint, "--keep-volume" in shop.hint) == (False, True)

    assert shop.replace("db2", "--zone", A, "--yes") == ""
    current = data_volume_of(shop.instances()["db2"])
    shop.terminate("db2")
    shop.ec2.delete_volume(VolumeId=current)
    assert shop.replace("db2", "--keep-volume") == "VolumeUnusable"
    assert data_volume_of(old) in shop.hint
