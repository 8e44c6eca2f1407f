"""Holes in the backups' copy: a node finds each, `primacy apply` closes it, and its setup leaves none."""

import itertools
import json
import sys
import threading
import time
import uuid
from collections import Counter
from pathlib import Path
from types import SimpleNamespace

import pytest
from botocore.exceptions import ClientError

from ec2_lab.api import ACCOUNT, REGION
from ec2_lab.s3 import replication
from primacy.controller import aws, backup_catch_up, backup_copy, backup_role
from primacy.node.backup import __main__ as timer
from primacy.node.backup import copy_status
from primacy.node.backup.bucket import Bucket
from primacy.node.backup.catalog import Catalog
from primacy.node.backup.record import Record
from primacy.node.backup.repository import Repository
from primacy.node.backup.settings import Settings
from primacy.node.backup.wal_gaps import Backup
from primacy.node.monitor.alerts import backups
from primacy.node.monitor.alerts.conditions import Seen
from primacy.node.monitor.alerts.table import ALERTS
from primacy_base.common import copy_receipt
from rehearsal.waiting import wait_for
from tests.support.intrusion import next_second, objects
from tests.unit.ec2_lab.test_api_rights import Node, allow

from .accounts import Buckets, default_s3

COPIES = "eu-west-1"
LABEL = "20270101-000000F"
# The nodes' actions in 0.3.0, none of them on the copy.
OF_THE_BUCKET = ("s3:ListBucket", "s3:ListBucketVersions")
OF_ITS_OBJECTS = ("s3:DeleteObject", "s3:GetObject", "s3:GetObjectVersion", "s3:PutObject")


def segment(number):
    directory = f"00000001{number // 256:08X}"
    return f"primacy/archive/shop/15-1/{directory}/{directory}{number % 256:08X}-{'0' * 40}.zst"


class Shop:
    """A cluster's bucket and its copy, with the controller and a primary."""

    def __init__(self, s3, node, kind, place, monkeypatch):
        self.s3, self.place, self.monkeypatch = s3, place, monkeypatch
        self.buckets = Buckets(s3, uuid.uuid4().hex[:8])
        self.client = self.buckets.first
        self.own = self.buckets.own
        self.copy = self.buckets.copy
        self.settings = {}
        if kind == "region":
            self.copy = backup_copy.copy_names(self.buckets.owner, ACCOUNT, COPIES)[0]
            self.settings = {"region": COPIES, "bucket": "", "account": ""}

        self.node = node
        arn = f"arn:aws:s3:::{self.own}"
        self.node.may(
            *(allow(one, Resource=arn) for one in OF_THE_BUCKET),
            *(allow(one, Resource=f"{arn}/*") for one in OF_ITS_OBJECTS),
        )
        with monkeypatch.context() as as_node:
            as_node.setenv("AWS_ACCESS_KEY_ID", self.node.keys.access_key)
            self.bucket = Bucket(self.own, REGION)
            clients = (self.bucket._s3, self.bucket._plain_s3)
        self.requests = Counter()
        for client in clients:
            client.meta.events.register(
                "before-call.s3", lambda model, **_: self.requests.update([model.name])
            )
        self.backups = []

    def apply(self, **options):
        return self.buckets.replicate(**self.settings, **options)

    def write(self, *keys, body=b""):
        for key in keys:
            self.client.put_object(Bucket=self.own, Key=key, Body=body)
        wait_for("the replication", lambda: all(self.status(key) != "PENDING" for key in keys), 60)

    def status(self, key):
        return self.client.head_object(Bucket=self.own, Key=key).get("ReplicationStatus", "")

    def write_while_denied(self, *keys, body=b""):
        iam = self.s3.region.client("iam")
        policy = {"RoleName": backup_role.name_of(self.buckets.owner.cluster), "PolicyName": "replication"}
        document = iam.get_role_policy(**policy)["PolicyDocument"]
        iam.delete_role_policy(**policy)
        self.write(*keys, body=body)
        iam.put_role_policy(**policy, PolicyDocument=json.dumps(document))

    def edit_rule(self, **fields):
        rules = self.client.get_bucket_replication(Bucket=self.own)["ReplicationConfiguration"]
        rules["Rules"][0] |= fields
        self.client.put_bucket_replication(Bucket=self.own, ReplicationConfiguration=rules)

    def back_up(self, label=LABEL):
        began = next_second()
        self.write(f"primacy/backup/shop/{label}/backup.manifest")
        self.backups.append(Backup(label, "full", began, time.time(), "0" * 24, "0" * 24, 0, 0, 0, 0))

    def lacks(self):
        wanted = {key for key in objects(self.client, self.own) if key.startswith("primacy/")}
        return {key for key in wanted - objects(self.client, self.copy).keys() if "/checks/" not in key}

    def alert(self, node="db1", has_copy=True):
        """Run the timer's check, and return what the monitor then says."""
        state_dir = self.place / node
        state_dir.mkdir(exist_ok=True)
        settings = Settings("shop", 7, state_dir=str(state_dir), has_copy=has_copy)
        repository = Repository(settings, (self.bucket, Path("/primacy")))
        self.monkeypatch.setattr(repository, "catalog", lambda **_: Catalog(True, tuple(self.backups)))
        self.monkeypatch.setattr(timer, "Repository", lambda _: repository)
        self.requests.clear()

        timer._read_repository(settings, SimpleNamespace(term=0), Record(state_dir))
        found = ALERTS["backup-copy-behind"].check(Seen(0, node, backups=backups.read(state_dir)), {})
        return "".join(one.detail for one in found)


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    with default_s3(tmp_path_factory.mktemp("s3")) as made:
        yield made


@pytest.fixture(scope="module")
def node(s3):
    return Node(s3.region)


@pytest.fixture
def shop(request, s3, node, tmp_path, monkeypatch):
    monkeypatch.setattr(replication, "DELAY_S", 0.05)
    monkeypatch.setattr(backup_catch_up, "PROBE_EVERY_S", 0.1)
    monkeypatch.setattr(aws, "STEP_S", 0.05)
    return Shop(s3, node, getattr(request, "param", "account"), tmp_path, monkeypatch)


both_kinds = pytest.mark.parametrize("shop", ["account", "region"], indirect=True)


@both_kinds
@pytest.mark.guard
def test_a_hole_among_replicated_objects_alerts_until_an_immediate_apply_closes_it(shop, capsys):
    shop.write(segment(0))
    shop.apply()
    assert shop.alert() == "", "the setup has copied the older object, which has no status"

    shop.write(segment(1))
    shop.write_while_denied(segment(2))
    shop.write(*map(segment, range(3, 7)))
    assert segment(2) in shop.alert()
    assert segment(2) in shop.alert("the next primary")
    assert shop.alert("without a copy", has_copy=False) == ""
    assert shop.apply(dry=True) == ["1 objects"]
    assert segment(2) in shop.alert()

    assert shop.apply() == ["1 objects"]

    assert "BackupCopyAtRisk" in capsys.readouterr().err
    assert (shop.lacks(), shop.alert(), shop.alert("the next primary")) == (set(), "", "")
    assert shop.apply() == []


@pytest.mark.parametrize(
    "key",
    [
        "primacy/archive/shop/15-1/00000002.history",
        "primacy/archive/shop/archive.info",
        f"primacy/backup/shop/{LABEL}/bundle/1",
        f"primacy/named/shop/kept/backup/shop/{LABEL}/bundle/1",
    ],
)
def test_every_kind_of_file_is_checked(shop, key):
    shop.apply()
    shop.write_while_denied(key)
    shop.write("primacy/named/shop/kept/snapshot.json")
    shop.back_up()

    assert key in shop.alert()


def test_a_named_backup_is_checked_again_when_its_name_is_reused(shop):
    shop.apply()
    shop.write("primacy/named/shop/nightly/snapshot.json")
    assert shop.alert() == ""

    next_second()
    shop.write_while_denied("primacy/named/shop/nightly/backup/1")
    shop.write("primacy/named/shop/nightly/snapshot.json")

    assert "nightly/backup/1" in shop.alert()


@pytest.mark.parametrize("shop", ["region"], indirect=True)
@pytest.mark.parametrize("edit", [{"Status": "Disabled"}, {"Filter": {"Prefix": "other/"}}])
def test_a_rule_that_covers_no_backups_alerts_and_is_repaired(shop, edit):
    shop.apply()
    shop.alert()
    shop.edit_rule(**edit)
    shop.write(segment(1), segment(300))
    assert "no enabled replication rule" in shop.alert()

    assert shop.apply()[0] == "replication"

    shop.write(segment(301))
    assert (shop.lacks(), shop.alert()) == (set(), "")


def test_the_cost_follows_the_new_objects_also_on_the_next_primary(shop):
    def cost_of_three(first, node):
        shop.write(*map(segment, range(first, first + 3)))
        assert shop.alert(node) == ""
        return shop.requests["HeadObject"], shop.requests["ListObjectsV2"]

    shop.apply()
    shop.back_up()
    shop.alert()
    at_first = cost_of_three(256 * 50, "db1")

    shop.write(*(segment(256 * directory) for directory in range(40)))
    shop.back_up("20270102-000000F")
    shop.alert()

    assert at_first[0] == 3
    assert cost_of_three(256 * 51, "db1") == at_first
    assert cost_of_three(256 * 51 + 3, "db2") == (6, at_first[1]), "it reads the unfinished directory again"


def test_a_segment_that_arrives_after_later_directories_is_checked(shop):
    shop.apply()
    shop.back_up()
    shop.write(segment(254), segment(256))
    assert shop.alert() == ""

    shop.write_while_denied(segment(255))

    assert segment(255) in shop.alert()


def test_a_check_that_runs_out_of_time_forgets_no_hole_and_skips_none(shop, monkeypatch):
    shop.apply()
    shop.write_while_denied(segment(1))
    assert segment(1) in shop.alert()
    shop.write_while_denied(segment(256))
    shop.back_up()

    with monkeypatch.context() as hurried:
        hurried.setattr(copy_status, "TURN_S", -1)
        assert segment(1) in shop.alert()
    shop.client.delete_object(Bucket=shop.own, Key=segment(1))  # it expires

    assert segment(256) in shop.alert()


def test_a_pending_object_is_left_to_s3_and_followed_to_its_end(shop, s3, monkeypatch):
    shop.apply()
    shop.buckets.apply_policy(without="Replicate")
    held = []
    with monkeypatch.context() as slow:
        slow.setattr(replication.Replication, "flush", lambda self: held.append(self))
        shop.client.put_object(Bucket=shop.own, Key=segment(1))
        wait_for("S3's attempt", lambda: held, 60)
        assert (shop.apply(), shop.alert()) == ([], "")
        assert Record(shop.place / "db1").read().copy.pending == f"/{segment(1)}"

    held[0].flush()

    assert segment(1) in shop.alert()


def test_without_a_receipt_the_holes_that_an_earlier_release_has_closed_raise_no_alert(shop):
    shop.write(segment(0))
    shop.apply()
    shop.client.delete_object(Bucket=shop.own, Key=copy_receipt.KEY)
    next_second()
    assert shop.alert() == ""

    shop.write_while_denied(segment(1))
    next_second()

    assert segment(1) in shop.alert("the next primary")


def test_a_check_that_s3_refuses_changes_no_alert(shop):
    shop.apply()
    shop.node.may(allow("s3:GetObject", Resource="arn:aws:s3:::other/*"))
    state_file = shop.place / "copy.json"

    for recorded in (copy_status.CopyStatus(), copy_status.CopyStatus("a hole")):
        check = copy_status.CopyCheck(shop.bucket, Path("/primacy"), "shop", ())
        assert check.run(recorded, state_file) == recorded


def test_a_repair_that_is_interrupted_keeps_the_alert_until_the_next_one(shop, monkeypatch):
    shop.apply()
    shop.write_while_denied(segment(1))

    with monkeypatch.context() as killed:
        killed.setattr(copy_receipt, "Receipt", lambda *_: sys.exit())  # after the copy
        with pytest.raises(SystemExit):
            shop.apply()
    assert segment(1) in shop.alert()

    assert (shop.apply(), shop.alert()) == ([], "")


def test_a_catalog_whose_copy_has_the_same_time_and_size_is_compared(shop):
    info = "primacy/backup/shop/backup.info"
    shop.apply()
    shop.write_while_denied(info, body=b"new")
    shop.client.put_object(Bucket=shop.copy, Key=info, Body=b"old")

    assert shop.apply() == ["1 objects"]
    assert shop.client.get_object(Bucket=shop.copy, Key=info)["Body"].read() == b"new"


def test_an_object_that_expires_between_the_two_listings_is_no_hole(shop, monkeypatch):
    shop.apply()
    shop.write(segment(1))
    listed = backup_catch_up._objects

    def then_expire(*where):
        found = listed(*where)
        shop.client.delete_object(Bucket=shop.own, Key=segment(1))
        wait_for("the deletion's replica", lambda: segment(1) not in objects(shop.client, shop.copy), 60)
        return found

    monkeypatch.setattr(backup_catch_up, "REPLICATED_WITHIN_S", 0)
    monkeypatch.setattr(backup_catch_up, "_objects", then_expire)

    assert shop.apply(dry=True) == []


def test_an_apply_warns_while_the_cause_lasts_and_still_closes_the_hole(shop, monkeypatch, capsys):
    shop.apply()
    shop.buckets.apply_policy(without="Replicate")
    shop.write(segment(1))
    monkeypatch.setattr(aws, "VISIBLE_WITHIN_S", 1)

    shop.apply()

    assert "test object" in capsys.readouterr().err
    assert shop.lacks() == set()


@both_kinds
@pytest.mark.guard
def test_a_setup_outlasts_eventual_consistency_and_leaves_no_hole(shop, s3, capsys):
    is_done = threading.Event()
    written = []

    def archive():
        for number in itertools.takewhile(lambda _: not is_done.wait(0.2), itertools.count(1)):
            shop.client.put_object(Bucket=shop.own, Key=segment(number))
            written.append(segment(number))

    shop.write(segment(0))
    archiver = threading.Thread(target=archive)
    shop.client.put_bucket_versioning(Bucket=shop.own, VersioningConfiguration={"Status": "Enabled"})
    s3.region.api.region.api_fault("late-settings", 4)
    archiver.start()
    try:
        shop.apply()
    finally:
        is_done.set()
        archiver.join()
        s3.region.api.region.api_fault("late-settings", 0)
    shop.write(segment(1000))

    assert {"", "FAILED"} <= set(map(shop.status, written))
    assert (shop.lacks(), shop.alert()) == (set(), "")
    assert "BackupCopyAtRisk" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("code", "expires", "copied"),
    [("NoSuchBucket", False, 3), ("NoSuchKey", False, 3), ("NoSuchKey", True, 2)],
)
def test_only_an_object_that_has_expired_is_left_out_and_it_is_not_counted(shop, code, expires, copied):
    shop.write(*map(segment, range(3)))
    errors = [ClientError({"Error": {"Code": code}}, "CopyObject")]

    def fail_once(params, **_):
        if params["Key"] == segment(1) and errors:
            if expires:
                shop.client.delete_object(Bucket=shop.own, Key=segment(1))
            raise errors.pop()

    shop.client.meta.events.register("provide-client-params.s3.CopyObject", fail_once)
    catch_up = backup_catch_up.CatchUp(shop.client, shop.own, shop.client, backup_catch_up.Target(shop.copy))

    assert list(catch_up.complete()) == [f"{copied} objects"]
    assert shop.lacks() == set()
