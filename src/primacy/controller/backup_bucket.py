"""Create the backup bucket, or add the configuration that it lacks. Manual changes are preserved."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar, cast

from botocore.exceptions import ClientError

from primacy.controller import aws, diff, program
from primacy.controller.aws import DENIED, once_visible, unless
from primacy.controller.ownership.guard import complete_tags, refuse_foreign
from primacy_base.common.ownership import Owner, Resource, Tags, tag_list, tags_from

if TYPE_CHECKING:
    from mypy_boto3_s3 import S3Client
    from mypy_boto3_s3.literals import BucketLocationConstraintType
    from mypy_boto3_s3.type_defs import (
        CreateBucketConfigurationTypeDef,
        CreateBucketRequestTypeDef,
        LifecycleRuleTypeDef,
        PublicAccessBlockConfigurationTypeDef,
        ServerSideEncryptionByDefaultTypeDef,
        ServerSideEncryptionRuleTypeDef,
        WaiterConfigTypeDef,
    )

VERSION_DAYS = 7  # unless the inventory or a manual change says otherwise
UPLOAD_DAYS = 7
UNTIL_VISIBLE: WaiterConfigTypeDef = {"Delay": 1, "MaxAttempts": 60}
RESET = "if that is not intended, run `aws s3api delete-{}` for the bucket, and then `primacy apply`."
IF_UNTAGGED = "If an interrupted run of this cluster created it, add the tag primacy:cluster yourself."
RULE: LifecycleRuleTypeDef = {
    "ID": "primacy",
    "Status": "Enabled",
    "Filter": {"Prefix": ""},
    "NoncurrentVersionExpiration": {"NoncurrentDays": VERSION_DAYS},
    "Expiration": {"ExpiredObjectDeleteMarker": True},
    "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": UPLOAD_DAYS},
}
PRIVATE: PublicAccessBlockConfigurationTypeDef = {
    "BlockPublicAcls": True,
    "IgnorePublicAcls": True,
    "BlockPublicPolicy": True,
    "RestrictPublicBuckets": True,
}
T = TypeVar("T")
Change = tuple[str, Callable[[], object]]  # a name, and the call that applies it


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


def encryption(kms_key: str) -> ServerSideEncryptionRuleTypeDef:
    how: ServerSideEncryptionByDefaultTypeDef = (
        {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": kms_key} if kms_key else {"SSEAlgorithm": "AES256"}
    )
    return {"ApplyServerSideEncryptionByDefault": how, "BucketKeyEnabled": bool(kms_key)}


def find(s3: S3Client, bucket: str) -> Resource | None:
    return _resource(s3, bucket) if unless_missing(lambda: s3.head_bucket(Bucket=bucket)) else None


def _resource(s3: S3Client, bucket: str) -> Resource:
    tags = tags_from(unless_missing(lambda: s3.get_bucket_tagging(Bucket=bucket).get("TagSet")))

    def add_tags(missing: Tags) -> None:  # S3 replaces the whole set
        s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": tag_list({**tags, **missing})})

    remedy = f"choose another primacy_cluster, or name a bucket in primacy_backup_bucket. {IF_UNTAGGED}"
    return Resource("bucket", bucket, tags, add_tags, remedy)


def _create(s3: S3Client, region: str, bucket: str, owner: Owner) -> None:
    """Tags in the creating call need s3:TagResource, which is required only with `primacy_tags`."""
    plain: CreateBucketRequestTypeDef = {"Bucket": bucket}
    tagged: CreateBucketConfigurationTypeDef = {"Tags": tag_list(owner.tags())}
    if region != "us-east-1":
        tagged["LocationConstraint"] = cast("BucketLocationConstraintType", region)
        plain["CreateBucketConfiguration"] = {"LocationConstraint": tagged["LocationConstraint"]}

    excuses = () if owner.custom_tags else DENIED
    if not unless(lambda: s3.create_bucket(Bucket=bucket, CreateBucketConfiguration=tagged), *excuses):
        s3.create_bucket(**plain)

    # A new bucket may answer 404 for a moment, and without its tags the next run would refuse it.
    s3.get_waiter("bucket_exists").wait(Bucket=bucket, WaiterConfig=UNTIL_VISIBLE)
    created = _resource(s3, bucket)
    if not owner.tags().items() <= created.tags.items():
        once_visible(created.add_tags, owner.tags())


def settle(
    s3: S3Client,
    region: str,
    bucket: str,
    owner: Owner,
    kms_key: str,
    *,
    version_days: int = 0,
    dry: bool = False,
) -> Iterator[str]:
    """Apply and yield each change. With `dry`, only yield it. Raises Taken."""
    existing = find(s3, bucket)
    refuse_foreign(owner, existing)

    if existing is None:
        diff.creation(f"bucket {bucket}", f"present in {region}")
        if dry:
            yield "bucket"
            return
        _create(s3, region, bucket, owner)
        yield "bucket"
    elif missing := existing.missing_tags(owner):
        diff.change(f"bucket {bucket}", "tags", {key: existing.tags.get(key) for key in missing}, missing)
        if dry or complete_tags(existing, owner):
            yield "tags"

    for name, make in _missing_settings(s3, bucket, kms_key, version_days):
        if not dry:
            once_visible(make)
        yield name


def _missing_settings(s3: S3Client, bucket: str, kms_key: str, version_days: int) -> Iterator[Change]:
    """Versioning comes last, so it marks a complete bucket."""
    yield from _public_access(s3, bucket)
    yield from _policy(s3, bucket)
    yield from _encryption(s3, bucket, kms_key)
    yield from _lifecycle(s3, bucket, version_days)
    yield from _versioning(s3, bucket)


def _public_access(s3: S3Client, bucket: str) -> Iterator[Change]:
    name = f"bucket {bucket}"
    block = unless_missing(lambda: s3.get_public_access_block(Bucket=bucket))
    if not block:
        diff.change(name, "public access", "not blocked", "blocked")
        put = partial(s3.put_public_access_block, Bucket=bucket, PublicAccessBlockConfiguration=PRIVATE)
        yield "public access", put
    elif allowed := [key for key in PRIVATE if not block["PublicAccessBlockConfiguration"].get(key)]:
        remedy = RESET.format("public-access-block")
        diff.drift(name, "public access block", f"without {', '.join(allowed)}", remedy)


def _policy(s3: S3Client, bucket: str) -> Iterator[Change]:
    name = f"bucket {bucket}"
    policy = unless_missing(lambda: s3.get_bucket_policy(Bucket=bucket))
    if not policy:
        diff.change(name, "policy", None, "TLS only")
        yield "policy", partial(s3.put_bucket_policy, Bucket=bucket, Policy=tls_only(bucket))
    elif json.loads(policy["Policy"]) != json.loads(tls_only(bucket)):
        diff.drift(name, "policy", "edited", RESET.format("bucket-policy"))


def _encryption(s3: S3Client, bucket: str, kms_key: str) -> Iterator[Change]:
    """Without `kms_key`, any existing encryption stays."""
    configuration = unless_missing(lambda: s3.get_bucket_encryption(Bucket=bucket))
    rules = configuration["ServerSideEncryptionConfiguration"]["Rules"] if configuration else []
    wanted = encryption(kms_key)
    how: Final = "ApplyServerSideEncryptionByDefault"
    if rules and (not kms_key or rules[0][how] == wanted[how]):
        return

    diff.change(f"bucket {bucket}", "encryption", rules[0][how] if rules else {}, wanted[how])
    put = s3.put_bucket_encryption
    yield "encryption", lambda: put(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": [wanted]})


def _lifecycle(s3: S3Client, bucket: str, version_days: int) -> Iterator[Change]:
    """Without `version_days`, existing rules stay as they are: a shorter time would delete versions."""
    name = f"bucket {bucket}"
    configuration = unless_missing(lambda: s3.get_bucket_lifecycle_configuration(Bucket=bucket))
    rules = cast("list[LifecycleRuleTypeDef]", configuration["Rules"] if configuration else [])
    own = next((rule for rule in rules if rule.get("ID") == RULE["ID"]), None)
    others = [rule for rule in rules if rule is not own]
    for rule in others:
        diff.drift(name, "lifecycle rule", rule.get("ID", "unnamed"), RESET.format("bucket-lifecycle"))

    present_days = own.get("NoncurrentVersionExpiration", {}).get("NoncurrentDays") if own else None
    if rules and version_days in (0, present_days):
        return

    days = version_days or VERSION_DAYS
    described = "old versions expire after {} days".format
    diff.change(name, "lifecycle rule", described(present_days) if present_days else None, described(days))

    wanted = (own or RULE).copy()
    wanted["NoncurrentVersionExpiration"] = {"NoncurrentDays": days}
    put = s3.put_bucket_lifecycle_configuration  # it replaces all rules
    yield "lifecycle", lambda: put(Bucket=bucket, LifecycleConfiguration={"Rules": [wanted, *others]})


def _versioning(s3: S3Client, bucket: str) -> Iterator[Change]:
    status = once_visible(s3.get_bucket_versioning, Bucket=bucket).get("Status")
    if status != "Enabled":
        diff.change(f"bucket {bucket}", "versioning", status, "Enabled")
        put = s3.put_bucket_versioning
        yield "versions", lambda: put(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})


def unless_missing(call: Callable[[], T]) -> T | None:
    """Return the result of the S3 call, or None if S3 responds with 404."""
    try:
        return call()
    except ClientError as error:
        if error.response["ResponseMetadata"]["HTTPStatusCode"] != 404:
            raise
        return None


def main(
    region: str, bucket: str, cluster: str, kms_key: str, dry: bool = False, version_days: int = 0
) -> dict[str, object]:
    owner = Owner.from_environment(cluster, region)
    s3 = aws.client("s3", region)
    changes = settle(s3, region, bucket, owner, kms_key, version_days=version_days, dry=dry)
    return {"changed": list(changes)}


if __name__ == "__main__":
    program.run(main)
