"""The copy of the backups in a second region, against the lab's S3."""

import contextlib

import pytest
from botocore.exceptions import ClientError
from tests.unit.ec2_lab.s3_lab import fresh_s3
from tests.unit.ec2_lab.test_api_rights import Node, allow

from primacy.controller import backup_copy as program
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner
from rehearsal.waiting import wait_for

ONE, COPY = "primacy-shop-123456789012-eu-central-1", "primacy-shop-123456789012-eu-west-1-copy"
INFO = "primacy/backup/shop/backup.info"


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    with fresh_s3(tmp_path_factory.mktemp("s3")) as made:
        yield made


@pytest.fixture
def replicate(s3):
    def client(service, region="eu-central-1"):
        return s3.region.client(service, region=region)

    return lambda bucket, copy: list(program.replicate(client, Owner("shop", "eu-central-1"), bucket, copy))


def source(s3, name, system):
    s3.make_bucket(name)
    tags = {"TagSet": [{"Key": "primacy:cluster", "Value": "shop"}]}
    s3.controller().put_bucket_tagging(Bucket=name, Tagging=tags)
    s3.controller().put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    s3.controller().put_object(Bucket=name, Key=INFO, Body=f"db-system-id={system}\n".encode())
    role = {"iam_prefix": "shop", "iam_path": "/", "iam_boundary": ""}
    return {"region": "eu-west-1", "kms_key": "", "source_kms_key": ""} | role


def keys(client, bucket):
    return {found["Key"] for found in client.list_objects_v2(Bucket=bucket).get("Contents", ())}


def test_objects_and_deletions_are_replicated_and_the_copy_outlives_replication(s3, replicate):
    copy, client = source(s3, ONE, 1), s3.controller()
    client.put_object(Bucket=ONE, Key="primacy/expired", Body=b"")

    assert "replication" in replicate(ONE, copy)
    assert keys(client, COPY) == {INFO, "primacy/expired"}
    assert replicate(ONE, copy) == []
    client.put_object(Bucket=ONE, Key="primacy/new", Body=b"")
    client.delete_object(Bucket=ONE, Key="primacy/expired")
    wait_for("the replicas", lambda: keys(client, COPY) == {INFO, "primacy/new"}, 60)

    assert replicate(ONE, {}) == ["role deleted", "replication ended"]
    assert replicate(ONE, {}) == []
    client.put_object(Bucket=ONE, Key=INFO, Body=b"db-system-id=2\n")
    with pytest.raises(Failure, match="BackupsOfAnotherCluster"):
        replicate(ONE, copy)


def test_a_host_that_signs_for_another_region_than_the_buckets_is_refused(s3):
    s3.controller("eu-west-1").create_bucket(
        Bucket="far", CreateBucketConfiguration={"LocationConstraint": "eu-west-1"}
    )
    node = Node(s3.region)
    node.may(allow("s3:ListBucket", Resource="*"))
    client = s3.client(node.keys.access_key)
    client.meta.events.register_first("needs-retry.s3", lambda response, **_: refusals.append(response[1]))
    refusals = []

    with contextlib.suppress(ClientError):
        client.list_objects_v2(Bucket="far")

    assert refusals[0]["Error"]["Code"] == "AuthorizationHeaderMalformed"
