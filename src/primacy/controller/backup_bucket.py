"""Create the backup bucket, or add the configuration that it lacks, and print what changed.

Usage: backup_bucket.py REGION BUCKET CLUSTER KMS_KEY (which may be empty). Manual changes are preserved.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from typing import Any

import boto3
from botocore.exceptions import ClientError

ENDED_AFTER_DAYS = 7
RULE = {
    "ID": "primacy",
    "Status": "Enabled",
    "Filter": {"Prefix": ""},
    "NoncurrentVersionExpiration": {"NoncurrentDays": ENDED_AFTER_DAYS},
    "Expiration": {"ExpiredObjectDeleteMarker": True},
    "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": ENDED_AFTER_DAYS},
}
PRIVATE = dict.fromkeys(
    ("BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"), True
)


def tls_only(bucket: str) -> str:
    statement = {
        "Sid": "TlsOnly",
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:*",
        "Resource": [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"],
        "Condition": {"Bool": {"aws:SecureTransport": "false"}},
    }
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


def encryption(kms_key: str) -> dict[str, Any]:
    how = {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": kms_key} if kms_key else {"SSEAlgorithm": "AES256"}
    return {"ApplyServerSideEncryptionByDefault": how, "BucketKeyEnabled": bool(kms_key)}


def settle(s3: Any, region: str, bucket: str, cluster: str, kms_key: str) -> Iterator[str]:
    """Apply and yield each change. Versioning comes last, so it marks a fully configured bucket."""
    named = {"Bucket": bucket}
    if not there(lambda: s3.head_bucket(**named)):
        where = {"CreateBucketConfiguration": {"LocationConstraint": region}} if region != "us-east-1" else {}
        s3.create_bucket(**named, **where)
        tags = [{"Key": "primacy:cluster", "Value": cluster}]
        s3.put_bucket_tagging(**named, Tagging={"TagSet": tags})
        yield "bucket"
    if not there(lambda: s3.get_public_access_block(**named)):
        s3.put_public_access_block(**named, PublicAccessBlockConfiguration=PRIVATE)
        yield "public access"
    if not there(lambda: s3.get_bucket_policy(**named)):
        s3.put_bucket_policy(**named, Policy=tls_only(bucket))
        yield "policy"
    wanted = encryption(kms_key)
    found = there(lambda: s3.get_bucket_encryption(**named))
    rules = found["ServerSideEncryptionConfiguration"]["Rules"] if found else []
    how = "ApplyServerSideEncryptionByDefault"
    if not rules or (kms_key and rules[0][how] != wanted[how]):
        s3.put_bucket_encryption(**named, ServerSideEncryptionConfiguration={"Rules": [wanted]})
        yield "encryption"
    if not there(lambda: s3.get_bucket_lifecycle_configuration(**named)):
        s3.put_bucket_lifecycle_configuration(**named, LifecycleConfiguration={"Rules": [RULE]})
        yield "lifecycle"
    if s3.get_bucket_versioning(**named).get("Status") != "Enabled":
        s3.put_bucket_versioning(**named, VersioningConfiguration={"Status": "Enabled"})
        yield "versions"


def there(look: Any) -> Any:
    """Return the result of the S3 call, or None if S3 responds with 404."""
    try:
        return look()
    except ClientError as error:
        if error.response["ResponseMetadata"]["HTTPStatusCode"] != 404:
            raise
        return None


if __name__ == "__main__":
    region, bucket, cluster, kms_key = sys.argv[1:]
    client = boto3.client("s3", region_name=region)
    json.dump({"changed": list(settle(client, region, bucket, cluster, kms_key))}, sys.stdout)
