"""The copy of the backups in a second region, against the lab's S3."""

import contextlib
from types import SimpleNamespace

import pytest
from botocore.exceptions import ClientError
from tests.unit.ec2_lab.s3_lab import fresh_s3
from tests.unit.ec2_lab.test_api_rights import Node, allow

from primacy.controller import backup_copy as program
from rehearsal.waiting import wait_for

INFO = "primacy/backup/shop/backup.info"


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    with fresh_s3(tmp_path_factory.mktemp("s3")) as made:
        yield made


@pytest.fixture
def replicate(s3, monkeypatch):
    controller = s3.controller()
    monkeypatch.setattr(
        program, "boto3", SimpleNamespace(client=lambda _, region_name: s3.controller(region_name))
    )
    return lambda bucket, copy: list(program.replicate(controller, bucket, copy))


def source(s3, name, system):
    s3.make_bucket(name)
    s3.controller().put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    s3.controller().put_object(Bucket=name, Key=INFO, Body=f"db-system-id={system}\n".encode())
    role = "arn:aws:iam::123456789012:role/copy"
    return {"cluster": "shop", "region": "eu-west-1", "bucket": f"{name}-copy", "kms_key": "", "role": role}


def keys(client, bucket):
    return {found["Key"] for found in client.list_objects_v2(Bucket=bucket).get("Contents", ())}


def test_old_and_new_objects_arrive_expired_ones_go_and_the_copy_outlives_its_replication(s3, replicate):
    copy, client = source(s3, "one", 1), s3.controller()
    client.put_object(Bucket="one", Key="primacy/expired", Body=b"")

    assert "replication" in replicate("one", copy)
    assert keys(client, "one-copy") == {INFO, "primacy/expired"}
    assert replicate("one", copy) == []
    client.put_object(Bucket="one", Key="primacy/new", Body=b"")
    client.delete_object(Bucket="one", Key="primacy/expired")
    wait_for("the replicas", lambda: keys(client, "one-copy") == {INFO, "primacy/new"}, 60)

    assert replicate("one", {}) == ["replication ended"]
    assert replicate("one", {}) == []
    client.put_object(Bucket="one", Key=INFO, Body=b"db-system-id=2\n")
    with pytest.raises(SystemExit, match="BackupsOfAnotherCluster"):
        replicate("one", copy)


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
