"""The backups' copy in a bucket of another account, and how long old versions are kept."""

import json
import subprocess
import sys
import uuid
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from ec2_lab.api import ACCOUNT, REGION, SECOND_ACCOUNT
from primacy.controller import backup_catch_up, backup_copy
from primacy.controller.preflight import controller_policy
from primacy_base.common.errors import Failure
from rehearsal.waiting import wait_for
from tests.support.intrusion import create_locked_bucket, objects, versions
from tests.unit.ec2_lab.test_api_rights import Node
from tests.unit.roles.region import PlayFailed, Region

from .accounts import Buckets, default_s3


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    with default_s3(tmp_path_factory.mktemp("s3")) as made:
        yield made


@pytest.fixture
def buckets(s3):
    made = Buckets(s3, uuid.uuid4().hex[:8])
    made.first.put_object(Bucket=made.own, Key="primacy/old")
    return made


def write(client, bucket):
    """Write an object, and return the outcome of its replication."""
    new = {"Bucket": bucket, "Key": "primacy/new"}
    client.put_object(**new)
    wait_for("the replication", lambda: client.head_object(**new)["ReplicationStatus"] != "PENDING", 60)
    return client.head_object(**new)["ReplicationStatus"]


@pytest.mark.parametrize("path", ["/", "/teams/db/"])
def test_old_and_new_objects_arrive_and_neither_account_can_delete_them(buckets, path, capsys):
    assert "replication" in buckets.replicate(iam_path=path, dry=True)
    assert objects(buckets.second, buckets.copy) == {}

    buckets.replicate(iam_path=path)
    write(buckets.first, buckets.own)

    assert set(objects(buckets.second, buckets.copy)) == {"primacy/old", "primacy/new"}
    assert buckets.replicate(iam_path=path) == []
    assert "BackupCopyAtRisk" not in capsys.readouterr().err
    for version in versions(buckets.second, buckets.copy):
        if version["Key"] == backup_catch_up.PROBE:  # S3 locks no delete marker
            continue
        for client in (buckets.first, buckets.second):
            with pytest.raises(ClientError, match="AccessDenied"):
                client.delete_object(**version)
    for change in (buckets.first.delete_bucket_policy, buckets.first.delete_bucket_lifecycle):
        with pytest.raises(ClientError, match="AccessDenied"):
            change(Bucket=buckets.copy)


@pytest.mark.parametrize(
    ("changed", "owners_call", "cause"),
    [
        ({"bucket": "misspelt"}, "", "does not exist"),
        ({"account": "999999999999"}, "", "does not belong"),
        ({"account": ACCOUNT}, "", "own account"),
        ({"region": "eu-west-1"}, "", "is in eu-central-1"),
        ({}, "delete_bucket_policy", "denies"),
        ({}, "delete_bucket_ownership_controls", "ACLs"),
    ],
)
@pytest.mark.guard
def test_a_bucket_that_cannot_take_the_copy_is_refused_and_gets_nothing(buckets, changed, owners_call, cause):
    if owners_call:
        getattr(buckets.second, owners_call)(Bucket=buckets.copy)

    with pytest.raises(Failure, match=f"BackupCopyUnusable.*{cause}"):
        buckets.replicate(**changed)

    assert backup_copy.destination(buckets.first, buckets.own) == ""
    assert objects(buckets.second, buckets.copy) == {}


@pytest.mark.parametrize(("retention_days", "warns"), [("22", False), ("23", True)])
@pytest.mark.guard
def test_a_lock_that_ends_while_a_backup_is_needed_is_reported(buckets, retention_days, warns, capsys):
    buckets.replicate(retention_days=retention_days)

    assert ("BackupCopyAtRisk" in capsys.readouterr().err) == warns


@pytest.mark.guard
def test_failed_replication_is_made_up_for_when_replication_ends(buckets):
    buckets.replicate()
    buckets.apply_policy(without="Replicate")
    assert write(buckets.first, buckets.own) == "FAILED"

    buckets.replicate(region="", account="")
    assert "primacy/new" in objects(buckets.second, buckets.copy)


@pytest.mark.guard
def test_a_disabled_rule_is_enabled_again_and_what_it_missed_is_copied(buckets):
    buckets.replicate()
    replication = buckets.first.get_bucket_replication(Bucket=buckets.own)["ReplicationConfiguration"]
    replication["Rules"][0]["Status"] = "Disabled"
    buckets.first.put_bucket_replication(Bucket=buckets.own, ReplicationConfiguration=replication)
    buckets.first.put_object(Bucket=buckets.own, Key="primacy/missed")

    assert buckets.replicate() == ["replication", "1 objects"]
    assert write(buckets.first, buckets.own) == "COMPLETED"


@pytest.mark.guard
def test_a_withdrawn_permission_stops_neither_a_run_nor_the_end_of_replication(buckets, capsys):
    buckets.replicate()
    buckets.second.delete_bucket_policy(Bucket=buckets.copy)

    assert buckets.replicate() == []
    assert "BackupCopyAtRisk" in capsys.readouterr().err
    assert buckets.replicate(region="", account="") == ["role deleted", "replication ended"]


def test_the_days_of_old_versions_change_only_when_set_and_other_rules_stay(buckets):
    def rules():
        return buckets.first.get_bucket_lifecycle_configuration(Bucket=buckets.own)["Rules"]

    users = {"ID": "logs", "Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 3}}
    both = {"Rules": [*rules(), users]}
    buckets.first.put_bucket_lifecycle_configuration(Bucket=buckets.own, LifecycleConfiguration=both)

    assert buckets.settle(version_days=30) == ["lifecycle"]
    assert buckets.settle(version_days=30) == []
    assert buckets.settle() == []
    assert rules()[0]["NoncurrentVersionExpiration"] == {"NoncurrentDays": 30}
    assert rules()[1]["Expiration"]["Days"] == 3


def test_the_role_refuses_first_and_then_works_with_the_two_printed_policies(s3, tmp_path):
    settings = {"primacy_cluster": "primacy", "primacy_region": REGION, "primacy_backup": True}
    settings |= {"primacy_backup_copy_bucket": "vault", "primacy_backup_copy_account": int(SECOND_ACCOUNT)}
    settings |= {"primacy_kms_key": "create"}  # as in the lab's inventory, which the role reads too
    controller = Node(s3.region)
    controller.may(*controller_policy.build(controller_policy.Settings(settings))["Statement"])
    region = Region(s3.region, tmp_path, access_key=controller.keys.access_key)
    create_locked_bucket(s3.second_account(), "vault")
    created = region.asked("CreateVpc", "CreateRole")
    with pytest.raises(PlayFailed, match="BackupCopyUnusable"):
        region.play("provision", **settings)
    assert region.asked("CreateVpc", "CreateRole") == created

    inventory = tmp_path / "hosts.yml"
    inventory.write_text(json.dumps({"all": {"vars": settings}}))
    command = (
        Path(sys.executable).with_name("primacy"),
        "-i",
        inventory,
        "iam-policy",
        "--backup-copy=bucket",
    )
    s3.second_account().put_bucket_policy(Bucket="vault", Policy=subprocess.check_output(command, text=True))
    region.play("provision", "before", "services", **settings)

    assert write(s3.controller(), f"primacy-primacy-{ACCOUNT}-{REGION}") == "COMPLETED"
