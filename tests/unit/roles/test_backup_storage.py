"""The controller's programs keep backups private, and delete no backup and nothing foreign."""

from __future__ import annotations

import functools
import json
import os
import subprocess
import sys
import time
import uuid
from dataclasses import asdict

import pytest
from tests.unit.ec2_lab.s3_lab import fresh_s3
from tests.unit.ec2_lab.test_api_rights import allow
from tests.unit.roles.region import Region

from ec2_lab.api import ACCOUNT, REGION
from primacy.controller import (
    backup_bucket,
    backup_copy,
    backup_destination,
    backup_removal,
    backup_role,
    diff,
    policy_keeper,
)
from primacy.controller.ownership.guard import Taken
from primacy.controller.ownership.iam import inline_policy
from primacy_base.common import processes
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner, tag_list

pytestmark = pytest.mark.guard

COPIES = "eu-west-1"
BACKUP = "primacy/backup/file"
TRUST = json.dumps({"Version": "2012-10-17", "Statement": [backup_role.TRUST]})
READING = json.dumps({"Version": "2012-10-17", "Statement": [allow("s3:GetObject"), allow("s3:ListBucket")]})


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with fresh_s3(tmp_path_factory.mktemp("s3")) as lab:
        yield lab


@pytest.fixture(scope="module")
def client(lab):
    return functools.cache(lambda service, region=REGION: lab.region.client(service, region=region))


class Cluster:
    def __init__(self, client):
        self.client = client
        self.s3 = client("s3")
        self.owner = Owner(f"s{uuid.uuid4().hex[:6]}", REGION)
        self.bucket = self.owner.bucket(ACCOUNT)
        self.copy = backup_copy.copy_names(self.owner, ACCOUNT, COPIES)[0]
        self.role = backup_role.name_of(self.owner.cluster)

    def settle(self, kms_key="", **options):
        return list(backup_bucket.settle(self.s3, REGION, self.bucket, self.owner, kms_key, **options))

    def replicate(self, region=COPIES, iam_prefix="", **options):
        copy = {"region": region, "kms_key": "", "source_kms_key": ""}
        copy |= {"iam_prefix": iam_prefix or self.owner.cluster, "iam_path": "/", "iam_boundary": ""}
        return list(backup_copy.replicate(self.client, self.owner, self.bucket, copy, **options))

    def remove(self):
        return backup_removal.remove(self.client, self.owner, self.owner.cluster)["changed"]

    def create_foreign(self, bucket, region=REGION):
        s3 = self.client("s3", region)
        s3.create_bucket(Bucket=bucket, CreateBucketConfiguration={"LocationConstraint": region})
        s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": tag_list({"primacy:cluster": "billing"})})

    def edit_replication(self, **fields):
        replication = self.s3.get_bucket_replication(Bucket=self.bucket)["ReplicationConfiguration"]
        replication["Rules"][0] |= fields
        self.s3.put_bucket_replication(Bucket=self.bucket, ReplicationConfiguration=replication)

    def expiries(self):
        rules = self.s3.get_bucket_lifecycle_configuration(Bucket=self.bucket)["Rules"]
        return {rule["ID"]: rule["NoncurrentVersionExpiration"]["NoncurrentDays"] for rule in rules}

    def keys(self, bucket):
        return [one["Key"] for one in self.s3.list_objects_v2(Bucket=bucket).get("Contents", ())]


@pytest.fixture
def shop(client):
    return Cluster(client)


def test_a_new_bucket_is_private_and_expires_only_old_versions(shop):
    assert shop.settle(dry=True) == ["bucket"]
    assert backup_bucket.find(shop.s3, shop.bucket) is None

    shop.settle("the-key")

    bucket = {"Bucket": shop.bucket}
    assert shop.s3.get_bucket_versioning(**bucket)["Status"] == "Enabled"
    assert (
        list(shop.s3.get_public_access_block(**bucket)["PublicAccessBlockConfiguration"].values())
        == [True] * 4
    )
    (statement,) = json.loads(shop.s3.get_bucket_policy(**bucket)["Policy"])["Statement"]
    assert (statement["Effect"], statement["Condition"]) == (
        "Deny",
        {"Bool": {"aws:SecureTransport": "false"}},
    )
    (encryption,) = shop.s3.get_bucket_encryption(**bucket)["ServerSideEncryptionConfiguration"]["Rules"]
    assert encryption["ApplyServerSideEncryptionByDefault"]["KMSMasterKeyID"] == "the-key"
    (rule,) = shop.s3.get_bucket_lifecycle_configuration(**bucket)["Rules"]
    assert (rule["Expiration"], shop.expiries()) == ({"ExpiredObjectDeleteMarker": True}, {"primacy": 7})
    assert shop.settle() == [], "without a key in the inventory, the bucket keeps its own"
    assert shop.settle("another-key") == ["encryption"]


def test_old_versions_expire_sooner_only_if_the_inventory_says_so_and_other_rules_stay(shop):
    shop.settle(version_days=30)
    rules = shop.s3.get_bucket_lifecycle_configuration(Bucket=shop.bucket)["Rules"]
    theirs = rules[0] | {"ID": "theirs", "Filter": {"Prefix": "logs/"}}
    shop.s3.put_bucket_lifecycle_configuration(
        Bucket=shop.bucket, LifecycleConfiguration={"Rules": [theirs, *rules]}
    )

    shop.settle()
    shop.settle(version_days=3, dry=True)
    assert shop.expiries() == {"primacy": 30, "theirs": 30}

    shop.settle(version_days=3)
    assert shop.expiries() == {"primacy": 3, "theirs": 30}


def test_a_released_bucket_gets_the_missing_tags_and_keeps_the_users(shop):
    shop.settle()
    released = {"primacy:cluster": shop.owner.cluster, "team": "payments"}
    shop.s3.put_bucket_tagging(Bucket=shop.bucket, Tagging={"TagSet": tag_list(released)})

    assert shop.settle() == ["tags"]

    assert backup_bucket.find(shop.s3, shop.bucket).tags == released | shop.owner.tags()


def test_manual_changes_stay_and_are_reported_and_a_check_shows_its_changes(shop):
    shop.settle()
    bucket = {"Bucket": shop.bucket}
    policy = backup_bucket.tls_only(shop.bucket).replace("TlsOnly", "Edited")
    shop.s3.put_bucket_policy(**bucket, Policy=policy)
    opened = backup_bucket.PRIVATE | {"BlockPublicPolicy": False}
    shop.s3.put_public_access_block(**bucket, PublicAccessBlockConfiguration=opened)
    shop.s3.put_bucket_versioning(**bucket, VersioningConfiguration={"Status": "Suspended"})
    diff.take()

    assert shop.settle("the-key", version_days=3, dry=True) == ["encryption", "lifecycle", "versions"]

    report = diff.take()
    assert [one["attribute"] for one in report["drift"]] == ["public access block", "policy"]
    assert [name for one in report["diff"] for name in one["after"]] == [
        "encryption",
        "lifecycle rule",
        "versioning",
    ]
    shop.settle()
    assert json.loads(shop.s3.get_bucket_policy(**bucket)["Policy"]) == json.loads(policy)


def test_a_foreign_bucket_and_role_are_neither_configured_nor_deleted(shop):
    shop.create_foreign(shop.bucket)
    shop.client("iam").create_role(RoleName=shop.role, AssumeRolePolicyDocument=TRUST)

    for step in (shop.settle, shop.replicate, lambda: shop.replicate(region="")):
        with pytest.raises(Taken):
            step()

    assert shop.remove() == []
    assert "Status" not in shop.s3.get_bucket_versioning(Bucket=shop.bucket)
    assert backup_role.find(shop.client("iam"), shop.role)


@pytest.mark.parametrize("foreign", ["bucket", "role"])
def test_backups_are_not_copied_to_a_foreign_bucket_or_by_a_foreign_role(shop, foreign):
    shop.settle()
    if foreign == "bucket":
        shop.create_foreign(shop.copy, COPIES)
    else:
        shop.client("iam").create_role(RoleName=shop.role, AssumeRolePolicyDocument=TRUST)

    with pytest.raises(Taken):
        shop.replicate()

    assert backup_copy.destination(shop.s3, shop.bucket) == ""
    assert bool(backup_bucket.find(shop.s3, shop.copy)) is (foreign == "bucket")


@pytest.mark.parametrize("cluster", ["shop", "s" * 25])
def test_namesakes_in_other_regions_have_copies_of_different_valid_names(cluster):
    regions = ("ap-southeast-1", "ap-southeast-2")

    names = {
        name for region in regions for name in backup_copy.copy_names(Owner(cluster, region), ACCOUNT, COPIES)
    }

    assert (len(names), max(map(len, names)) <= 63) == (3, True)
    assert (f"primacy-{cluster}-{regions[0]}-{ACCOUNT}-{COPIES}-copy" in names) is (cluster == "shop")


@pytest.mark.parametrize(
    ("system", "has_foreign_role", "is_ours"), [(1, False, True), (2, False, False), (1, True, False)]
)
def test_a_copy_without_a_region_tag_is_ours_only_if_it_is_unused_and_has_our_backups(
    shop, system, has_foreign_role, is_ours
):
    shop.settle()
    shop.create_foreign(shop.copy, COPIES)
    tags = tag_list({"primacy:cluster": shop.owner.cluster})
    shop.s3.put_bucket_tagging(Bucket=shop.copy, Tagging={"TagSet": tags})
    for bucket, number in ((shop.bucket, 1), (shop.copy, system)):
        key = f"primacy/backup/{shop.owner.cluster}/backup.info"
        shop.s3.put_object(Bucket=bucket, Key=key, Body=f"db-system-id={number}\n".encode())
    if has_foreign_role:
        shop.client("iam").create_role(RoleName=shop.role, AssumeRolePolicyDocument=TRUST)

    name, _ = backup_copy.find_copy(shop.client, shop.owner, shop.bucket, COPIES)

    assert (name == shop.copy) is is_ours


def test_a_new_role_replaces_the_former_one_but_not_in_a_check(shop):
    shop.settle()
    shop.replicate()
    other_prefix = f"{shop.owner.cluster}-2"
    iam = shop.client("iam")
    iam.create_role(
        RoleName=backup_role.name_of(other_prefix),
        AssumeRolePolicyDocument=TRUST,
        Tags=tag_list(shop.owner.tags()),
    )

    assert shop.replicate(iam_prefix=other_prefix, dry=True) == ["role's policy", "replication"]
    assert backup_role.find(iam, shop.role)

    assert shop.replicate(iam_prefix=other_prefix) == ["role's policy", "role deleted", "replication"]
    assert backup_role.find(iam, shop.role) is None
    assert shop.replicate(iam_prefix=other_prefix) == []


def test_a_teardown_completes_the_copy_and_keeps_both_buckets(shop):
    shop.settle()
    shop.replicate()
    shop.edit_replication(Status="Disabled")
    shop.s3.put_object(Bucket=shop.bucket, Key=BACKUP)
    shop.s3.put_object(Bucket=shop.bucket, Key="of-another-program")
    assert shop.replicate(region="", dry=True) == ["replication ended"]
    assert shop.keys(shop.copy) == []

    assert shop.remove() == ["1 objects", "role deleted", "replication ended"]

    assert (BACKUP in shop.keys(shop.bucket), shop.keys(shop.copy)) == (True, [BACKUP])
    assert backup_copy.destination(shop.s3, shop.bucket) == ""


def test_a_teardown_writes_nothing_to_a_copy_that_has_become_foreign(shop):
    shop.settle()
    shop.replicate()
    shop.edit_replication(Status="Disabled")
    shop.s3.put_object(Bucket=shop.bucket, Key=BACKUP)
    shop.s3.put_bucket_tagging(Bucket=shop.copy, Tagging={"TagSet": tag_list({"primacy:cluster": "billing"})})

    shop.remove()

    assert shop.keys(shop.copy) == []


def test_a_teardown_deletes_the_bucket_only_without_any_version(shop):
    shop.settle()
    shop.s3.put_object(Bucket=shop.bucket, Key=BACKUP)
    shop.s3.delete_object(Bucket=shop.bucket, Key=BACKUP)
    assert shop.remove() == []

    versions = shop.s3.list_object_versions(Bucket=shop.bucket)
    for version in versions["Versions"] + versions["DeleteMarkers"]:
        shop.s3.delete_object(Bucket=shop.bucket, Key=BACKUP, VersionId=version["VersionId"])
    assert shop.remove() == ["bucket deleted"]


def test_a_replication_rule_of_the_users_is_neither_replaced_nor_deleted(shop):
    shop.settle()
    shop.replicate()
    shop.edit_replication(ID="theirs")

    with pytest.raises(Failure, match="ReplicationOfYourOwn"):
        shop.replicate()
    assert shop.replicate(region="") == []

    rules = shop.s3.get_bucket_replication(Bucket=shop.bucket)["ReplicationConfiguration"]["Rules"]
    assert [rule["ID"] for rule in rules] == ["theirs"]


def test_a_check_copies_nothing_and_catalogs_are_copied_last(shop):
    shop.settle()
    catalog = "primacy/backup/a.info"
    for key in (catalog, BACKUP):
        shop.s3.put_object(Bucket=shop.bucket, Key=key)
    assert shop.replicate(dry=True) == ["bucket", "role", "replication"]
    assert backup_bucket.find(shop.s3, shop.copy) is None
    assert backup_role.find(shop.client("iam"), shop.role) is None
    copied = []
    events = shop.client("s3", COPIES).meta.events
    events.register("provide-client-params.s3.CopyObject", lambda params, **_: copied.append(params["Key"]))

    shop.replicate()

    assert copied == [BACKUP, catalog]


def test_the_other_accounts_policy_lets_this_one_delete_no_version():
    statements = backup_destination.bucket_policy("vault", ACCOUNT, "role")["Statement"]

    allowed = [one for one in statements if one["Effect"] == "Allow"]
    actions = {action for one in allowed for action in one["Action"]}
    assert {action for action in actions if not action.startswith(("s3:Get", "s3:List", "s3:Replicate"))} == {
        "s3:PutObject",
        "s3:ObjectOwnerOverrideToBucketOwner",
    }
    assert {one["Principal"]["AWS"] for one in allowed} == {f"arn:aws:iam::{ACCOUNT}:root"}


def test_a_copys_access_to_the_backups_expires_and_ends_with_the_run(shop, lab):
    iam = shop.client("iam")
    iam.create_role(RoleName=shop.role, AssumeRolePolicyDocument=TRUST)
    environment = Region(lab.region, lab.here).environment()

    with subprocess.Popen("cat", stdin=subprocess.PIPE) as run:
        request = policy_keeper.Request(REGION, shop.role, "restore", READING, processes.name(run.pid))
        argv = (sys.executable, "-m", policy_keeper.__name__, json.dumps(asdict(request)))
        keeper = subprocess.Popen(argv, env=environment, stdout=subprocess.PIPE, text=True)
        assert keeper.stdout.read().strip() == policy_keeper.GRANTED
        statements = inline_policy(iam, shop.role, "restore")["Statement"]
    keeper.communicate()

    in_two_hours = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 7200))
    assert [one["Condition"]["DateLessThan"]["aws:CurrentTime"] < in_two_hours for one in statements] == [
        True
    ] * 2
    assert not inline_policy(iam, shop.role, "restore")


def test_an_access_that_the_run_has_revoked_is_not_renewed(shop, monkeypatch):
    iam = shop.client("iam")
    iam.create_role(RoleName=shop.role, AssumeRolePolicyDocument=TRUST)
    has_ended = iter((False, True))
    monkeypatch.setattr(policy_keeper, "wait_until", lambda *_: next(has_ended))

    policy_keeper.keep(
        iam, policy_keeper.Request(REGION, shop.role, "restore", READING, processes.name(os.getpid()))
    )

    assert not inline_policy(iam, shop.role, "restore")
