"""S3 transfers hundreds of megabytes without slowing down lease renewals."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from typing import Any

import boto3
import pytest

from rehearsal.cluster import Cluster

pytestmark = pytest.mark.lab

BUCKET = "carried"
PYTHON = "/opt/failover-agent/current/venv/bin/python"
MEGABYTES = 200
QUICK_MS = 500  # an agent gives a renewal up after a second
# Like a node: over TLS, with its role's credentials.
CARRY = f"""
import hashlib, random, sys
import boto3

s3 = boto3.client("s3", region_name="eu-central-1", endpoint_url="https://203.0.113.30",
                  verify="/etc/ssl/certs/ec2-lab-s3.pem")
data = random.Random(17).randbytes(1 << 20) * {MEGABYTES}

class Sink:
    digest = hashlib.sha256()
    def write(self, block):
        self.digest.update(block)

with open("/var/tmp/carried", "wb") as file:
    file.write(data)
s3.upload_file("/var/tmp/carried", "{BUCKET}", "big")
s3.download_fileobj("{BUCKET}", "big", Sink(), Config=boto3.s3.transfer.TransferConfig(use_threads=False))
sys.exit(Sink.digest.digest() != hashlib.sha256(data).digest())
"""


@pytest.fixture
def bucket(cluster: Cluster) -> Iterator[str]:
    """A bucket that the nodes' role may use; both are deleted afterwards."""
    environment = cluster.lab.environment()

    def client(service: str) -> Any:
        return boto3.client(  # type: ignore[call-overload]  # the service is a variable here
            service,
            region_name="eu-central-1",
            endpoint_url=environment["AWS_ENDPOINT_URL"],
            aws_access_key_id=environment["AWS_ACCESS_KEY_ID"],
            aws_secret_access_key=environment["AWS_SECRET_ACCESS_KEY"],
        )

    s3, iam = client("s3"), client("iam")
    s3.create_bucket(Bucket=BUCKET, CreateBucketConfiguration={"LocationConstraint": "eu-central-1"})
    statement = {"Effect": "Allow", "Action": "s3:*", "Resource": f"arn:aws:s3:::{BUCKET}*"}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    iam.put_role_policy(RoleName="primacy-db", PolicyName="carry", PolicyDocument=policy)
    yield BUCKET
    iam.delete_role_policy(RoleName="primacy-db", PolicyName="carry")
    s3.delete_object(Bucket=BUCKET, Key="big")
    s3.delete_bucket(Bucket=BUCKET)


def test_a_host_pushes_and_reads_back_200_mb_while_ec2_and_dynamodb_answer_quickly(
    cluster: Cluster, bucket: str
) -> None:
    began = time.time()

    cluster.lab.execute("db1", PYTHON, "-c", CARRY, timeout_s=120)

    calls = [
        call for call in cluster.lab.history(10_000) if call["at"] > began and call["caller"] != "127.0.0.1"
    ]
    took = sorted(call["took_ms"] for call in calls if call["service"] in ("ec2", "dynamodb"))
    print(f"{time.time() - began:.1f} s, {len(took)} calls, slowest {took[-3:]} ms")
    assert len(took) > 10
    assert took[len(took) * 95 // 100] < QUICK_MS
