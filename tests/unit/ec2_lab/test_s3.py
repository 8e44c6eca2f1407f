"""The S3 behaviour that clients rely on, over TLS and with a host role's permissions."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from boto3.s3.transfer import TransferConfig
from botocore.exceptions import ClientError, SSLError
from tests.unit.ec2_lab.s3_lab import S3Lab, fresh_s3
from tests.unit.ec2_lab.test_api_rights import Node, allow

BUCKET = "backups"
OURS = {"Resource": [f"arn:aws:s3:::{BUCKET}", f"arn:aws:s3:::{BUCKET}/*"]}
PART = 5 << 20
TLS_ONLY = {
    "Effect": "Deny",
    "Principal": "*",
    "Action": "s3:*",
    "Condition": {"Bool": {"aws:SecureTransport": "false"}},
}


@pytest.fixture(scope="module")
def s3(tmp_path_factory: pytest.TempPathFactory) -> Iterator[S3Lab]:
    with fresh_s3(tmp_path_factory.mktemp("s3")) as made:
        controller = made.controller()
        where = {"LocationConstraint": "eu-central-1"}
        controller.create_bucket(Bucket=BUCKET, CreateBucketConfiguration=where)
        controller.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
        yield made


@pytest.fixture(scope="module")
def node(s3: S3Lab) -> Node:
    return Node(s3.region)


@pytest.fixture
def host(s3: S3Lab, node: Node) -> Any:
    """A client with the keys of a role that may do everything with the bucket."""
    node.may(allow("s3:*", **OURS))
    return s3.client(node.keys.access_key)


def refused(call: Callable[..., Any], **parameters: Any) -> tuple[int, str]:
    with pytest.raises(ClientError) as error:
        call(Bucket=BUCKET, **parameters)
    response = error.value.response
    return response["ResponseMetadata"]["HTTPStatusCode"], response["Error"]["Code"]


def test_parts_become_one_object_that_is_read_in_ranges(s3: S3Lab, host: Any) -> None:
    parts = {1: os.urandom(PART), 2: os.urandom(PART), 3: b"the end"}
    upload = host.create_multipart_upload(Bucket=BUCKET, Key="base/1")["UploadId"]
    named = {"Bucket": BUCKET, "Key": "base/1", "UploadId": upload}
    sent = [
        {"PartNumber": n, "ETag": host.upload_part(PartNumber=n, Body=b, **named)["ETag"]}
        for n, b in parts.items()
    ]
    host.complete_multipart_upload(MultipartUpload={"Parts": sent}, **named)

    def read(wanted: str) -> bytes:
        return bytes(host.get_object(Bucket=BUCKET, Key="base/1", Range=f"bytes={wanted}")["Body"].read())

    whole = b"".join(parts.values())
    assert host.get_object(Bucket=BUCKET, Key="base/1")["Body"].read() == whole
    assert read(f"{PART - 3}-{PART + 2}") == whole[PART - 3 : PART + 3]
    assert read("-7") == b"the end"
    assert host.head_object(Bucket=BUCKET, Key="base/1")["ContentLength"] == len(whole)
    host.copy(
        {"Bucket": BUCKET, "Key": "base/1"},
        BUCKET,
        "copied",
        Config=TransferConfig(PART, multipart_chunksize=PART),
    )
    assert host.get_object(Bucket=BUCKET, Key="copied")["Body"].read() == whole


def test_a_deleted_object_can_be_read_by_its_version(host: Any) -> None:
    for text in (b"first", b"second"):
        host.put_object(Bucket=BUCKET, Key="info", Body=text)
    host.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": "info"}]})

    assert refused(host.get_object, Key="info") == (404, "NoSuchKey")
    versions = host.list_object_versions(Bucket=BUCKET, Prefix="info")["Versions"]
    texts = [
        host.get_object(Bucket=BUCKET, Key="info", VersionId=v["VersionId"])["Body"].read() for v in versions
    ]
    assert sorted(texts) == [b"first", b"second"]


def test_a_role_without_the_right_deletes_no_version(s3: S3Lab, node: Node, host: Any) -> None:
    version = host.put_object(Bucket=BUCKET, Key="kept", Body=b"x")["VersionId"]
    node.may(allow("s3:PutObject", "s3:GetObject", "s3:DeleteObject", "s3:ListBucket", **OURS))

    assert refused(host.delete_object, Key="kept", VersionId=version) == (403, "AccessDenied")
    several = {"Objects": [{"Key": "kept", "VersionId": version}]}
    assert refused(host.delete_objects, Delete=several) == (403, "AccessDenied")
    assert refused(host.put_bucket_versioning, VersioningConfiguration={"Status": "Suspended"})[0] == 403
    host.delete_object(Bucket=BUCKET, Key="kept")


def test_a_missing_object_is_forbidden_to_a_caller_that_may_not_list(node: Node, host: Any) -> None:
    assert refused(host.get_object, Key="nothing") == (404, "NoSuchKey")

    node.may(allow("s3:GetObject", **OURS))

    assert refused(host.get_object, Key="nothing") == (403, "AccessDenied")


def test_a_bucket_for_tls_only_refuses_hosts_without_and_serves_the_controller(
    s3: S3Lab, node: Node, host: Any
) -> None:
    controller, plain = s3.controller(), s3.client(node.keys.access_key, tls=False)
    plain.put_object(Bucket=BUCKET, Key="plain", Body=b"x")
    policy = {"Version": "2012-10-17", "Statement": [TLS_ONLY | OURS]}

    controller.put_bucket_policy(Bucket=BUCKET, Policy=json.dumps(policy))
    try:
        assert refused(plain.get_object, Key="plain") == (403, "AccessDenied")
        assert host.get_object(Bucket=BUCKET, Key="plain")["Body"].read() == b"x"
        assert controller.get_object(Bucket=BUCKET, Key="plain")["Body"].read() == b"x"
    finally:
        controller.delete_bucket_policy(Bucket=BUCKET)


def test_only_who_was_given_the_labs_authority_trusts_it(s3: S3Lab, node: Node) -> None:
    import certifi

    s3.authority = Path(certifi.where())
    stranger = s3.client(node.keys.access_key)
    s3.authority = s3.here / "s3-authority.pem"

    with pytest.raises(SSLError):
        stranger.list_buckets()


def test_faults_of_s3_hit_hosts_alone(s3: S3Lab, host: Any) -> None:
    region, controller = s3.region.api.region, s3.controller()
    host.put_object(Bucket=BUCKET, Key="here", Body=b"x")

    region.s3_fault("refuse", 1)
    assert refused(host.get_object, Key="here") == (403, "AccessDenied")
    assert controller.get_object(Bucket=BUCKET, Key="here")["Body"].read() == b"x"
    assert region.status()["s3_faults"] == {"refuse": 1}
    region.s3_fault("refuse", 0)

    region.s3_fault("errors", 0.5)
    said = []
    for _ in range(4):
        try:
            said.append(host.get_object(Bucket=BUCKET, Key="here")["ResponseMetadata"]["HTTPStatusCode"])
        except ClientError as error:
            said.append(error.response["Error"]["Code"])
    region.s3_fault("errors", 0)
    assert said == [200, "SlowDown", 200, "SlowDown"]

    region.s3_fault("slow", 0.4)
    began = time.monotonic()
    host.get_object(Bucket=BUCKET, Key="here")
    region.s3_fault("slow", 0)
    assert time.monotonic() - began >= 0.4


def test_the_history_names_caller_action_and_object_and_keeps_no_content(
    s3: S3Lab, node: Node, host: Any
) -> None:
    host.put_object(Bucket=BUCKET, Key="secret", Body=b"hunter2")
    s3.controller().put_object(Bucket=BUCKET, Key="secret", Body=b"hunter2")

    for name, who in (
        ("s3-history.jsonl", f"{node.instance_id}/node"),
        ("api-history.jsonl", "AKIACONTROLLER"),
    ):
        text = (s3.here / name).read_text()
        last = json.loads(text.splitlines()[-1])
        assert "hunter2" not in text
        assert (last["who"], last["action"], last["parameters"]["Key"]) == (who, "PutObject", "secret")


def test_content_lies_on_disk_once_and_goes_with_the_last_object_made_of_it(s3: S3Lab, host: Any) -> None:
    files = s3.here / "objects"
    before = set(files.iterdir())
    version = host.put_object(Bucket=BUCKET, Key="original", Body=b"x" * 1000)["VersionId"]
    source = {"Bucket": BUCKET, "Key": "original"}
    copy = host.copy_object(Bucket=BUCKET, Key="copy", CopySource=source)["VersionId"]
    made = set(files.iterdir()) - before
    assert [file.stat().st_size for file in made] == [1000]

    host.delete_object(Bucket=BUCKET, Key="original", VersionId=version)
    assert host.get_object(Bucket=BUCKET, Key="copy")["Body"].read() == b"x" * 1000

    host.delete_object(Bucket=BUCKET, Key="copy", VersionId=copy)
    assert not made & set(files.iterdir())
