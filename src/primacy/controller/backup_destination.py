"""A bucket of another account that receives the backups' copy: the policies that it needs, and its check.

Its owner configures it. This account may add versions and read them, but never delete one.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from botocore.exceptions import ClientError

from primacy.controller import aws
from primacy.controller.backup_bucket import tls_only, unless_missing
from primacy_base.common.errors import Failure

if TYPE_CHECKING:
    from mypy_boto3_s3 import S3Client
    from mypy_boto3_s3.type_defs import GetBucketVersioningRequestTypeDef

FULL_BACKUP_EVERY_DAYS = 7
REPLICATION = ["s3:ReplicateObject", "s3:ReplicateDelete", "s3:ReplicateTags"]
OWNER_OVERRIDE = "s3:ObjectOwnerOverrideToBucketOwner"
KEY_USES = ["kms:Encrypt", "kms:Decrypt", "kms:GenerateDataKey"]
POLICY_HINT = "its owner must apply the policy that `primacy iam-policy --backup-copy bucket` prints."


def bucket_policy(bucket: str, source_account: str, role: str) -> dict[str, Any]:
    """Return the bucket's policy. A condition names the role, because a principal would have to exist."""
    arn = f"arn:aws:s3:::{bucket}"
    objects = f"{arn}/primacy/*"
    roles = [f"arn:aws:iam::{source_account}:role{path}{role}" for path in ("/", "/*/")]
    settings = ["s3:GetBucketVersioning", "s3:GetBucketObjectLockConfiguration"]
    reads = ["s3:ListBucket", "s3:ListBucketVersions", "s3:GetObject", "s3:GetObjectVersion"]
    policy: dict[str, Any] = json.loads(tls_only(bucket))
    policy["Statement"] += [
        _allow("Replicate", source_account, [*REPLICATION, OWNER_OVERRIDE], [objects])
        | {"Condition": {"ArnLike": {"aws:PrincipalArn": roles}}},
        _allow("CopyExistingBackups", source_account, ["s3:PutObject"], [objects]),
        _allow("CheckSettings", source_account, [*settings, "s3:GetBucketOwnershipControls"], [arn]),
        _allow("Restore", source_account, reads, [arn, objects]),
    ]
    return policy


def key_policy(owner_account: str, source_account: str, region: str) -> dict[str, Any]:
    """Return the policy of the copy's KMS key."""
    through_s3 = {"Condition": {"StringEquals": {"kms:ViaService": f"s3.{region}.amazonaws.com"}}}
    statements = [
        _allow("Administer", owner_account, ["kms:*"], ["*"]),
        _allow("UseThroughS3", source_account, KEY_USES, ["*"]) | through_s3,
    ]
    return {"Version": "2012-10-17", "Statement": statements}


def _allow(sid: str, account: str, actions: list[str], resources: list[str]) -> dict[str, Any]:
    principal = {"AWS": f"arn:aws:iam::{account}:root"}
    return {"Sid": sid, "Effect": "Allow", "Principal": principal, "Action": actions, "Resource": resources}


@dataclass(frozen=True, slots=True)
class Destination:
    s3: S3Client
    bucket: str
    account: str
    region: str

    def check(self, source_account: str, retention_days: int) -> list[Failure]:
        """Return warnings about the bucket's protection. Raises Failure if it cannot take the copy."""
        if source_account == self.account:
            hint = (
                "name another account's bucket. For a copy in this one, set only primacy_backup_copy_region."
            )
            raise self._unusable(f"is declared in the cluster's own account, {self.account}", hint)
        try:
            self._refuse_unsuitable()
            locked_days = self._locked_days()
        except ClientError as error:
            if aws.code_of(error) not in ("403", *aws.DENIED):
                raise
            why = f"denies {error.operation_name}, or does not belong to the account {self.account}"
            hint = f"{POLICY_HINT} The controller needs the policy that `primacy iam-policy` prints now."
            raise self._unusable(why, hint) from error

        needed_days = retention_days + FULL_BACKUP_EVERY_DAYS
        if locked_days > needed_days:
            return []
        lock = f"locks new objects for only {locked_days} days" if locked_days else "locks no new objects"
        why = f"the bucket {self.bucket} {lock}, so its owner can delete backups that are still needed."
        hint = f"give it Object Lock with a default retention of more than {needed_days} days."
        return [Failure("BackupCopyAtRisk", why, hint)]

    def _refuse_unsuitable(self) -> None:
        response = unless_missing(lambda: self.s3.head_bucket(**self._request()))
        if not response:
            raise self._unusable("does not exist", "correct primacy_backup_copy_bucket, or have it created.")

        region = response["ResponseMetadata"]["HTTPHeaders"]["x-amz-bucket-region"]
        if region != self.region:
            hint = f"set primacy_backup_copy_region to {region}."
            raise self._unusable(f"is in {region}, not in {self.region}", hint)

        if aws.once_visible(self.s3.get_bucket_versioning, **self._request()).get("Status") != "Enabled":
            raise self._unusable("has no versioning", "its owner must enable versioning and Object Lock.")

        controls = unless_missing(lambda: self.s3.get_bucket_ownership_controls(**self._request()))
        rules = controls["OwnershipControls"]["Rules"] if controls else []
        if [rule["ObjectOwnership"] for rule in rules] != ["BucketOwnerEnforced"]:
            why = "has ACLs enabled, so its owner could not read the objects that this account copies"
            raise self._unusable(why, "its owner must set Object Ownership to BucketOwnerEnforced.")

    def _locked_days(self) -> int:
        response = unless_missing(lambda: self.s3.get_object_lock_configuration(**self._request()))
        if not response:
            return 0
        retention = response["ObjectLockConfiguration"].get("Rule", {}).get("DefaultRetention", {})
        return retention.get("Days", 0) + 365 * retention.get("Years", 0)

    def _request(self) -> GetBucketVersioningRequestTypeDef:
        return {"Bucket": self.bucket, "ExpectedBucketOwner": self.account}

    def _unusable(self, why: str, hint: str) -> Failure:
        return Failure("BackupCopyUnusable", f"the bucket {self.bucket} {why}.", hint)
