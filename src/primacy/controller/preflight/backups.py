"""Checks the backup bucket: an existing one must be suitable, and a new one's name must be available."""

from __future__ import annotations

import functools
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from botocore.exceptions import ClientError

from primacy.controller.preflight.findings import Finding, Problem
from primacy_base.common.ownership import Owner

if TYPE_CHECKING:
    from mypy_boto3_s3 import S3Client


class Bucket:
    """The bucket that the inventory describes in `wish["backup"]`, which is empty if backups are off."""

    def __init__(self, s3: S3Client, request: dict[str, Any], account: str) -> None:
        self._s3, self._region, self._account = s3, request["region"], account
        self._is_own = request["backup"]["bucket"] == "create"
        own_name = Owner(request["cluster"], self._region).bucket(account)
        self.name = own_name if self._is_own else request["backup"]["bucket"]

    def is_to_be_created(self) -> bool:
        return self._is_own and self._head()[0] == 404

    def check(self) -> list[Finding]:
        status, region = self._head()
        if status == 404:
            return [] if self._is_own else [self._missing()]
        if region != self._region:
            return [self._elsewhere(region)]
        if status == 403:
            return [self._forbidden()]
        if self._is_own or self._s3.get_bucket_versioning(Bucket=self.name).get("Status") == "Enabled":
            return []
        return [self._without_versions()]

    @functools.cache  # noqa: B019 - lives as long as the program
    def _head(self) -> tuple[int, str]:
        """Return the HTTP status and the region, which S3 also reports for other accounts' buckets."""
        metadata: Mapping[str, Any]
        try:
            metadata = self._s3.head_bucket(Bucket=self.name)["ResponseMetadata"]
        except ClientError as error:
            metadata = error.response["ResponseMetadata"]
        region = metadata["HTTPHeaders"].get("x-amz-bucket-region", self._region)
        return int(metadata["HTTPStatusCode"]), region

    def _missing(self) -> Problem:
        return self._problem(
            "BackupBucketMissing",
            "does not exist",
            f"a bucket in {self._region}",
            "Correct the name, or omit primacy_backup_bucket to have one created.",
        )

    def _elsewhere(self, region: str) -> Problem:
        return self._problem(
            "BackupBucketElsewhere",
            f"in {region}",
            f"in {self._region}, where the cluster is",
            f"Name a bucket in {self._region}, or omit primacy_backup_bucket to have one created.",
        )

    def _forbidden(self) -> Problem:
        return self._problem(
            "BackupBucketForbidden",
            f"account {self._account} has no access to it",
            "a bucket of this account",
            "Bucket names are global, so it may belong to another account. Choose another name in"
            " primacy_backup_bucket, or grant s3:ListBucket on it.",
        )

    def _without_versions(self) -> Problem:
        return self._problem(
            "BackupBucketWithoutVersions",
            "versioning is off",
            "versioning, without which a deleted backup cannot be recovered",
            f"aws s3api put-bucket-versioning --bucket {self.name} --versioning-configuration Status=Enabled",
        )

    def _problem(self, error: str, value: str, expected: str, remedy: str) -> Problem:
        return Problem(error, f"bucket {self.name} (primacy_backup_bucket)", value, expected, remedy)
