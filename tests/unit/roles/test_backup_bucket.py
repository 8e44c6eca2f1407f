"""The bucket of the backups: made once, safe from the start; nodes add to it and end nothing for good."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import pytest
from botocore.exceptions import ClientError
from tests.unit.ec2_lab.s3_lab import S3Lab, fresh_s3
from tests.unit.ec2_lab.test_api_rights import Node, allow, deny
from tests.unit.roles.region import Region
from tests.unit.roles.test_preflight_account import Controller

pytestmark = pytest.mark.playbook

BUCKET = "primacy-primacy-123456789012-eu-central-1"
BACKED_UP = {"primacy_backup": True}


@pytest.fixture(scope="module")
def s3(tmp_path_factory: pytest.TempPathFactory) -> Iterator[S3Lab]:
    with fresh_s3(tmp_path_factory.mktemp("bucket")) as made:
        yield made


@pytest.fixture(scope="module")
def region(s3: S3Lab) -> Region:
    made = Region(s3.region, s3.here)
    made.play("provision", "before", "services", **BACKED_UP)
    return made


def test_a_new_bucket_is_private_encrypted_versioned_tls_only_and_expires_old_versions(
    s3: S3Lab, region: Region
) -> None:
    client = s3.controller()

    assert client.get_bucket_versioning(Bucket=BUCKET)["Status"] == "Enabled"
    block = client.get_public_access_block(Bucket=BUCKET)["PublicAccessBlockConfiguration"]
    assert set(block.values()) == {True}
    (policy,) = json.loads(client.get_bucket_policy(Bucket=BUCKET)["Policy"])["Statement"]
    assert (policy["Effect"], policy["Condition"]) == ("Deny", {"Bool": {"aws:SecureTransport": "false"}})
    encryption = client.get_bucket_encryption(Bucket=BUCKET)["ServerSideEncryptionConfiguration"]
    assert encryption["Rules"][0]["ApplyServerSideEncryptionByDefault"]["SSEAlgorithm"] == "AES256"
    (rule,) = client.get_bucket_lifecycle_configuration(Bucket=BUCKET)["Rules"]
    assert rule["NoncurrentVersionExpiration"] == {"NoncurrentDays": 7}
    assert rule["AbortIncompleteMultipartUpload"] == {"DaysAfterInitiation": 7}


def test_a_second_run_changes_nothing_and_keeps_an_edited_policy(s3: S3Lab, region: Region) -> None:
    client = s3.controller()
    before = client.get_bucket_policy(Bucket=BUCKET)["Policy"]
    own = json.loads(before)
    own["Statement"][0]["Sid"] = "Changed"
    client.put_bucket_policy(Bucket=BUCKET, Policy=json.dumps(own))

    argv = (sys.executable, "-m", "primacy.controller.backup_bucket")
    request = json.dumps({"region": "eu-central-1", "bucket": BUCKET, "cluster": "primacy", "kms_key": ""})
    output = subprocess.check_output(argv, input=request, env=region.environment(), text=True, timeout=60)

    assert json.loads(output)["changed"] == []
    assert [drift["attribute"] for drift in json.loads(output)["drift"]] == ["policy"]
    assert json.loads(client.get_bucket_policy(Bucket=BUCKET)["Policy"]) == own
    client.put_bucket_policy(Bucket=BUCKET, Policy=before)


def test_a_node_can_write_read_and_delete_objects_but_not_delete_versions(s3: S3Lab, region: Region) -> None:
    node = Node(s3.region, role="primacy-db")
    host = s3.client(node.keys.access_key)
    version = host.put_object(Bucket=BUCKET, Key="primacy/info", Body=b"x")["VersionId"]
    host.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": "primacy/info"}]})

    read = host.get_object(Bucket=BUCKET, Key="primacy/info", VersionId=version)["Body"].read()
    assert read == b"x"
    assert host.list_objects_v2(Bucket=BUCKET)["KeyCount"] == 0
    refused: dict[str, Any] = {
        "delete_object": {"Key": "primacy/info", "VersionId": version},
        "put_bucket_versioning": {"VersioningConfiguration": {"Status": "Suspended"}},
        "delete_bucket_lifecycle": {},
        "delete_bucket_policy": {},
        "delete_bucket": {},
    }
    for call, parameters in refused.items():
        with pytest.raises(ClientError, match="AccessDenied"):
            getattr(host, call)(Bucket=BUCKET, **parameters)


def test_preflight_refuses_a_named_bucket_that_is_missing_or_unversioned(s3: S3Lab) -> None:
    controller = Controller(s3.region, s3.here)
    assert controller.finds(backup={"bucket": "ours"})["error"] == "BackupBucketMissing"

    s3.make_bucket("ours")
    assert controller.finds(backup={"bucket": "ours"})["error"] == "BackupBucketWithoutVersions"


def test_preflight_requires_create_bucket_only_if_a_bucket_is_to_be_created(s3: S3Lab) -> None:
    client, controller, node = s3.controller(), Controller(s3.region, s3.here), Node(s3.region)
    s3.make_bucket("theirs")
    client.put_bucket_versioning(Bucket="theirs", VersioningConfiguration={"Status": "Enabled"})
    controller.key = node.keys.access_key
    node.may(allow("*"), deny("s3:CreateBucket"))

    assert controller.finds(backup={"bucket": "create"})["object"] == "s3:CreateBucket"
    assert controller.asks(backup={"bucket": "theirs"}) == ({}, [])


def test_teardown_keeps_a_bucket_with_backups_and_removes_an_empty_one(s3: S3Lab, region: Region) -> None:
    client = s3.controller()
    client.put_object(Bucket=BUCKET, Key="primacy/backup", Body=b"x")

    region.play("teardown", "backup", **BACKED_UP)
    assert client.get_object(Bucket=BUCKET, Key="primacy/backup")["Body"].read() == b"x"

    versions = client.list_object_versions(Bucket=BUCKET)
    for one in versions["Versions"] + versions.get("DeleteMarkers", []):
        client.delete_object(Bucket=BUCKET, Key=one["Key"], VersionId=one["VersionId"])
    region.play("teardown", "backup", **BACKED_UP)
    assert BUCKET not in {bucket["Name"] for bucket in client.list_buckets()["Buckets"]}
