"""A new cluster joins its partner's database or is refused, and the two keep the same passwords."""

from __future__ import annotations

import shutil

import boto3
import pytest
from tests.unit.partner.clusters import EQUAL, Cluster

from primacy.controller.partner import pairing
from primacy.controller.secret_store.account import Account
from primacy.controller.secret_store.working_copy import opened

pytestmark = pytest.mark.slow


def test_a_cluster_whose_partner_has_no_nodes_is_an_ordinary_one(shop):
    assert (shop.partner(), shop.step("check")["is_behind"]) == (None, True)


def test_a_new_cluster_inherits_the_shared_secrets_and_system_identifier_but_no_bootstrap_token(shop, new):
    shop.write("bootstrap-token", "token")
    shop.write("ssh/id_ed25519", "key")
    assert not new.step("check")["changed"]
    assert new.files() == {}

    new.step("record")

    shared = {"ca.crt", "ca.key", "system-identifier", "passwords/app", "passwords/replication"}
    assert {name for name, text in new.files().items() if shop.files().get(name) == text} == shared
    assert [member["name"] for member in new.partner()["members"]] == ["db1"]


def test_the_partners_secrets_may_be_in_secrets_manager(shop, new):
    with opened(Account(boto3.session.Session(region_name=shop.region), shop.name), shop.root) as copy:
        copy.store()
    del new.named["secrets_dir"]

    new.step("record")

    assert new.files()["ca.key"] == "ca.key of shop"


def test_a_second_run_in_a_pair_changes_nothing(shop, standby):
    for cluster in (standby, shop):
        found = cluster.step("record")
        assert not any(found[key] for key in ("changed", "silence", "is_behind", "small_volumes"))


def test_a_new_partners_volumes_are_as_large_as_the_writers_have_grown(shop, new):
    shop.launch("db2", volume_gib=400)

    assert new.step("check")["volume_gib"] == 400


def test_smaller_volumes_of_a_standby_cluster_are_reported_in_both(shop, standby):
    shop.launch("db2", volume_gib=400)
    standby.launch("db2", volume_gib=500)

    assert all("400" in cluster.step("record")["small_volumes"] for cluster in (shop, standby))
    assert shop.step("record")["volume_gib"] == 0
    shop.state, standby.state = "standby", "writer"
    assert "500" in shop.step("record")["small_volumes"]


def test_a_new_node_is_reported_until_the_partner_has_it_and_a_replica_never_is(shop, standby):
    standby.launch("read1")
    assert not standby.step("record")["is_behind"]
    standby.launch("db2")
    assert standby.step("record")["is_behind"]

    shop.step("record")

    assert [member["name"] for member in shop.partner()["members"]] == ["db1", "db2"]
    assert not standby.step("check")["is_behind"]


@pytest.mark.parametrize(
    ("change", "named"),
    [
        ({"network": "10.1.128.0/17"}, "overlaps 10.1.0.0/16"),
        ({"vips": ["172.16.1.1"]}, "virtual IP 172.16.1.1"),
        ({"vips": ["10.1.9.9"]}, "virtual IP 10.1.9.9"),
        ({"network": "172.16.0.0/16", "vips": []}, "virtual IP 172.16.1.1"),
        ({"equal": EQUAL | {"postgresql_version": "18"}}, "postgresql_version is '18', but '17'"),
        ({"equal": EQUAL | {"primacy_witness_region": "none"}}, "primacy_witness_region is 'none'"),
        ({"limits": {"Max_Worker_Processes": "4"}}, "max_worker_processes is 4, but 8"),
        ({"cluster": "third"}, "no third cluster"),
        ({"brings_data": True}, "would adopt or restore"),
    ],
)
def test_an_incompatible_new_cluster_is_refused(shop, new, change, named):
    new.own |= change
    assert named in new.refusal()


def test_a_limit_is_compared_with_the_default_of_the_pairs_version(shop, new):
    for cluster in (shop, new):
        cluster.own["equal"] |= {"postgresql_version": "19"}
    shop.build()

    new.own["limits"] = {"max_locks_per_transaction": 100}

    assert "max_locks_per_transaction is 100, but 128" in new.refusal()


@pytest.mark.guard
@pytest.mark.parametrize(
    ("missing", "named"),
    [("pair.json", "does not name a partner"), ("system-identifier", "no database"), ("ca.crt", "not found")],
)
def test_a_new_cluster_never_creates_a_database_beside_a_partner_that_may_have_one(shop, new, missing, named):
    (shop.root / missing).unlink()
    assert named in new.refusal()


def test_a_restored_cluster_may_name_a_partner_that_is_not_built(lab, tmp_path, new):
    new.names(Cluster(lab, tmp_path, "later", "eu-central-1", 3))
    new.own["brings_data"] = True

    new.build()

    assert new.partner() is None


@pytest.mark.guard
def test_a_cluster_is_not_restored_beside_its_standby_cluster_even_if_that_is_unreachable(shop, standby):
    shop.own["brings_data"] = True
    assert "would adopt or restore" in shop.refusal(silence="timed out")
    (shop.root / "pair.json").unlink()  # as a teardown does
    assert "timed out" in shop.refusal(silence="timed out")


def test_a_new_cluster_is_refused_while_the_partners_region_is_unreachable(shop, new):
    shutil.rmtree(shop.root)
    assert "timed out" in new.refusal(silence="timed out")


@pytest.mark.guard
@pytest.mark.parametrize("copied", [(), ("ca.crt", "system-identifier")], ids=["unrelated", "detached"])
def test_two_clusters_that_each_have_a_database_never_pair(lab, tmp_path, shop, new, copied):
    new.names(Cluster(lab, tmp_path, "nobody", "eu-central-1", 3))
    new.build()
    for name in copied:
        new.write(name, shop.files()[name])
    (new.root / "pair.json").unlink()
    new.names(shop)

    assert all("built separately" in cluster.refusal() for cluster in (new, shop))


def test_a_paired_cluster_takes_no_other_partner(lab, tmp_path, shop, standby):
    shop.names(Cluster(lab, tmp_path, "third", "eu-west-1", 3))
    assert "no third cluster" in shop.refusal()


def test_a_limit_is_raised_in_the_standby_cluster_first_and_lowered_there_last(shop, standby):
    for value, first, second in ((300, standby, shop), (100, shop, standby)):
        shop.own["limits"] = standby.own["limits"] = {"max_connections": value}
        assert f"max_connections is {value}" in second.refusal()
        assert first.step("record")["changed"]
        assert second.step("record")["changed"]


def test_a_standby_cluster_gets_a_service_only_once_the_writer_has_created_its_role(shop, standby):
    shop.own["service_roles"] = standby.own["service_roles"] = ["primacy_pgbouncer"]
    assert "primacy_pgbouncer" in standby.refusal()

    shop.step("record")
    shop.own["service_roles"] = []  # the role outlasts its service
    shop.step("record")

    assert standby.step("record")["changed"]


@pytest.mark.parametrize("loss", ["silent", "no secrets", "no instances"])
def test_the_record_of_a_lost_partner_is_kept_unchanged(shop, standby, loss):
    before = shop.partner()
    if loss == "no instances":
        standby.ec2.terminate_instances(InstanceIds=[before["members"][0]["instance_id"]])
    elif loss == "no secrets":
        shutil.rmtree(standby.root)

    shop.step("record", silence="timed out" if loss == "silent" else "")

    assert shop.partner() == before


@pytest.mark.guard
def test_the_later_password_wins_also_if_the_clusters_swap_before_the_other_has_run(shop, standby):
    for text in ("second", "third", "second"):
        shop.write("passwords/app", text)
        assert shop.step("record")["is_behind"]
        shop.state, standby.state = "standby", "writer"
        standby.step("record")
        assert [one.files()["passwords/app"] for one in (shop, standby)] == [text, text]
        assert not shop.step("record")["is_behind"]
        shop, standby = standby, shop


def test_a_password_that_no_run_has_seen_is_not_copied(shop, standby):
    shop.write("passwords/app", "draft")
    standby.step("record")
    assert standby.files()["passwords/app"] == "passwords/app of shop"


def test_a_password_is_not_changed_in_the_standby_cluster(shop, standby):
    standby.write("passwords/app", "mine")
    assert "changed in a standby cluster" in standby.refusal()

    (standby.root / "passwords/app").unlink()
    standby.step("record")
    assert standby.files()["passwords/app"] == "passwords/app of shop"


@pytest.mark.guard
def test_conflicting_password_changes_in_both_clusters_are_refused(shop, standby, tmp_path):
    standby.state = "writer"
    for cluster in (shop, standby):
        cluster.write("passwords/app", cluster.name)
        cluster.named["secrets_dir"] = str(tmp_path / "unreadable")
        cluster.step("record")
    shop.names(standby)

    assert "both here and in shop-dr" in shop.refusal()


@pytest.mark.guard
def test_a_cluster_that_leaves_gets_replication_passwords_that_the_other_never_learns(shop, standby):
    assert "no node confirms" in standby.refusal("leave", state="")
    standby.step("leave", state="detached")
    shop.step("record")

    assert shop.files()["passwords/replication"] == "passwords/replication of shop"
    assert len(standby.files()["passwords/replication"]) == 32


def test_a_cluster_that_was_torn_down_joins_again_only_as_a_new_one(shop, standby):
    standby.ec2.terminate_instances(InstanceIds=[shop.partner()["members"][0]["instance_id"]])
    standby.step("teardown")

    assert "delete its secrets" in standby.refusal()


@pytest.mark.guard
def test_a_new_cluster_does_not_continue_the_backups_of_an_earlier_one(shop, new, monkeypatch):
    new.own["backup"] = {"bucket": "old", "stanza": new.name}
    monkeypatch.setattr(
        pairing, "existing_systems", lambda *place: ["7001"] * (place == (new.region, "old", new.name))
    )

    assert "backups of an earlier cluster" in new.refusal()


def test_an_upgrade_needs_one_version_in_both_inventories_and_a_check_blocks_nothing(shop, standby):
    newer = EQUAL | {"postgresql_version": "18"}
    shop.own["equal"] = newer
    assert "postgresql_version is '18'" in shop.refusal(upgrade="writer")

    standby.own["equal"] = newer
    standby.step("record", upgrade="standby")
    shop.step("record", upgrade="writer")

    shop.own["equal"] = standby.own["equal"] = EQUAL
    assert all(cluster.step("record")["changed"] for cluster in (shop, standby))


def test_only_the_upgrade_continues_while_the_system_identifiers_differ(shop, standby):
    shop.write("system-identifier", "upgraded")

    assert all("primacy upgrade" in cluster.refusal() for cluster in (shop, standby))
    shop.step("record", upgrade="writer")
    standby.step("record", upgrade="standby")


def test_a_pair_stays_related_while_one_cluster_trusts_two_authorities(shop, standby):
    shop.write("ca.crt", shop.files()["ca.crt"] + "\nthe next one")

    assert [cluster.step("check")["silence"] for cluster in (shop, standby)] == ["", ""]
