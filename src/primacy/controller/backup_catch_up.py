"""Compare the backups with their copy object by object, and copy what S3 will not replicate.

S3 replicates neither an object that is older than its rule, nor one on which it has failed once.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, NamedTuple

from primacy.controller import aws, diff, program
from primacy.controller.aws import DENIED, once_visible, unless
from primacy.controller.backup_bucket import unless_missing
from primacy.controller.backup_destination import POLICY_HINT
from primacy_base.common import copy_receipt
from primacy_base.common.errors import Failure
from primacy_base.common.wait import call_with_retry, poll, wait_until

if TYPE_CHECKING:
    from mypy_boto3_s3 import S3Client
    from mypy_boto3_s3.type_defs import CopyObjectRequestTypeDef

PREFIX = "primacy/"
PROBE = f"{PREFIX}replication-probe"
TRACES = (PROBE, copy_receipt.KEY)  # the only keys that the controller may delete
CATALOGS = (".info", ".info.copy", "/snapshot.json")  # the ends of their keys
REPLICATED_WITHIN_S = 900.0  # typically
UPLOADED_WITHIN_S = 3600.0  # a multipart upload is listed when it ends, with the time at which it began
PROBE_EVERY_S = 0.5
AT_ONCE = 8
QUEUED = 1000  # copies; each takes 2 kB while it waits


class Target(NamedTuple):
    """The destination of a replication rule."""

    bucket: str = ""
    kms_key: str = ""
    account: str = ""  # if it is another one


class _Object(NamedTuple):
    written_s: float
    size: int
    etag: str


class _Comparison(NamedTuple):
    at_s: float
    objects: Mapping[str, _Object]  # of the cluster's bucket
    missing: list[str]
    awaited: set[str]  # missing too, but S3 is still at work on them


@dataclass(frozen=True, slots=True)
class CatchUp:
    """Its methods yield what they change, and raise botocore's errors."""

    s3: S3Client
    bucket: str
    other: S3Client
    target: Target

    def complete(self) -> Iterator[str]:
        """Copy all that is missing, before replication ends."""
        yield from self._copy(self._compare(pending_s=0).missing)

    def after_change(self) -> Iterator[str]:
        """Copy all that is missing once a new rule, role or bucket works. Until then, S3 leaves holes."""
        if self._would_block_teardown():
            self._warn_of_denial(f"delete {PROBE}", "replication was not tested")
            return

        self._await_replication()
        yield from self._close_holes(self._compare(pending_s=0))

    def repair(self, *, dry: bool) -> Iterator[str]:
        """Copy the objects that S3 has failed on or passed over, at any age, and those that are overdue."""
        comparison = self._compare(REPLICATED_WITHIN_S)
        if missing := comparison.missing:
            why = (
                f"S3 had not replicated {len(missing)} objects to {self.target.bucket}, such as {missing[0]}."
            )
            hint = (
                "`primacy apply` copies them."
                if dry
                else "they are copied now, so restore_as_of sees them only at a later time."
            )
            program.warn(Failure("BackupCopyAtRisk", why, hint))
        if dry:
            yield from self._reported(len(missing))
            return

        if missing:  # their cause may have ended only just now, or not at all
            self._await_replication()
            comparison = self._compare(REPLICATED_WITHIN_S)
        yield from self._close_holes(comparison)

    def _close_holes(self, comparison: _Comparison) -> Iterator[str]:
        """The receipt comes last, because it ends the alert."""
        yield from self._copy(comparison.missing)
        if self._would_block_teardown():
            return

        before_s = comparison.at_s - UPLOADED_WITHIN_S
        later = {
            key: one.etag
            for key, one in comparison.objects.items()
            if one.written_s >= before_s and key not in comparison.awaited
        }
        body = json.dumps(asdict(copy_receipt.Receipt(before_s, later)))
        if not unless(
            partial(self.s3.put_object, Bucket=self.bucket, Key=copy_receipt.KEY, Body=body), *DENIED
        ):
            result = "the alert backup-copy-behind cannot see a repair"
            self._warn_of_denial(f"write {copy_receipt.KEY}", result)

    def _would_block_teardown(self) -> bool:
        """True if the bucket has no backups, and an older policy could not delete what we write to it."""
        listing = once_visible(self.s3.list_objects_v2, Bucket=self.bucket, Prefix=PREFIX, MaxKeys=1)
        if listing.get("Contents"):
            return False

        # The test object never has this version, and naming one leaves no delete marker.
        delete = partial(self.s3.delete_object, Bucket=self.bucket, Key=PROBE, VersionId="null")
        return unless(delete, *DENIED) is None

    def _await_replication(self) -> None:
        """Wait until a test object has reached the copy, and its deletion too. Warns if one does not."""
        if not unless(self._write_probe, *DENIED):
            self._warn_of_denial(f"write {PROBE}", "replication was not tested")
            return

        is_replicated = self._await_probe()
        is_deleted = unless(partial(self.s3.delete_object, Bucket=self.bucket, Key=PROBE), *DENIED)
        if not is_replicated:
            self._warn_of_probe("a test object", "new backups may not reach the copy")
        elif not is_deleted:
            self._warn_of_denial(f"delete {PROBE}", "the replication of deletions was not tested")
        elif not wait_until(self._copy_lacks_probe, aws.VISIBLE_WITHIN_S, PROBE_EVERY_S):
            self._warn_of_probe("a test object's deletion", "expired backups may stay in the copy")

    def _warn_of_probe(self, what: str, result: str) -> None:
        waited = f"{aws.VISIBLE_WITHIN_S:g} s"
        why = f"S3 has not replicated {what} to {self.target.bucket} in {waited}, so {result}."
        cause = POLICY_HINT if self.target.account else "check the policies of that bucket and of its key."
        program.warn(Failure("BackupCopyAtRisk", why, f"{cause} Then run `primacy apply` again."))

    def _await_probe(self) -> bool:
        """S3 tries an object only once, so a new test object follows each one that it does not replicate."""
        for _ in poll(aws.VISIBLE_WITHIN_S, PROBE_EVERY_S):
            status = self._status(PROBE)
            if status == "COMPLETED":
                return True
            if status != "PENDING":
                self._write_probe()
        return False

    def _write_probe(self) -> object:
        return once_visible(self.s3.put_object, Bucket=self.bucket, Key=PROBE, Body=b"probe\n")

    def _copy_lacks_probe(self) -> bool:
        return PROBE not in _objects(self.other, self.target.bucket, PROBE)

    def _warn_of_denial(self, action: str, result: str) -> None:
        why = f"the controller may not {action} in {self.bucket}, so {result}."
        program.warn(Failure("BackupCopyAtRisk", why, "give it the policy that `primacy iam-policy` prints."))

    def _compare(self, pending_s: float) -> _Comparison:
        """List both buckets. S3 is left with the objects that have been pending for less than `pending_s`."""
        at_s = time.time()
        # The copy comes first, or an object that expires between the listings would look like a hole.
        replicas = _objects(self.other, self.target.bucket, PREFIX)
        objects = _objects(self.s3, self.bucket, PREFIX)
        objects.pop(PROBE, None)
        absent = [key for key, one in objects.items() if not self._is_copy(key, one, replicas.get(key))]

        young = [key for key in absent if pending_s and objects[key].written_s > at_s - pending_s]
        with ThreadPoolExecutor(AT_ONCE) as pool:
            statuses = dict(zip(young, pool.map(self._status, young), strict=True))
        awaited = {key for key, status in statuses.items() if status in ("PENDING", None)}

        completed = [key for key, status in statuses.items() if status == "COMPLETED"]
        arrived = {key for key in completed if self._has_arrived(key, objects[key])}  # since the listing
        missing = [key for key in absent if key not in awaited and key not in arrived]
        return _Comparison(at_s, objects, missing, awaited)

    def _is_copy(self, key: str, original: _Object, replica: _Object | None) -> bool:
        """Times are whole seconds, in which a catalog can change twice. With KMS, all ETags differ."""
        if replica is None or replica.written_s < original.written_s:
            return False
        if replica.etag == original.etag:
            return True
        if key.endswith(CATALOGS):
            return _content(self.other, self.target.bucket, key) == _content(self.s3, self.bucket, key)
        return replica.size == original.size

    def _has_arrived(self, key: str, original: _Object) -> bool:
        return self._is_copy(key, original, _objects(self.other, self.target.bucket, key).get(key))

    def _status(self, key: str) -> str | None:
        """Return the replication status: empty if no rule covers the object, and None if it is gone."""
        response = unless_missing(partial(self.s3.head_object, Bucket=self.bucket, Key=key))
        return response.get("ReplicationStatus", "") if response else None

    def _copy(self, keys: Sequence[str]) -> Iterator[str]:
        """Backup catalogs come last, so that they never list a missing file."""
        catalogs = [key for key in keys if key.endswith(CATALOGS)]
        files = [key for key in keys if not key.endswith(CATALOGS)]

        with ThreadPoolExecutor(AT_ONCE) as pool:
            batches = (
                pool.map(self._copy_one, files[at : at + QUEUED]) for at in range(0, len(files), QUEUED)
            )
            what = f"of {len(keys)} objects copied to {self.target.bucket}"
            copied = sum(program.counted(chain.from_iterable(batches), what))
            copied += sum(pool.map(self._copy_one, catalogs))
        yield from self._reported(copied)

    def _reported(self, count: int) -> Iterator[str]:
        if count:
            diff.change(f"bucket {self.target.bucket}", "missing objects", count, 0)
            yield f"{count} objects"

    def _copy_one(self, key: str) -> bool:
        """False if the object has expired. Where versioning is new, S3 may also miss one that exists."""

        def is_there(error: Exception) -> bool:
            return aws.code_of(error) == "NoSuchKey" and key in _objects(self.s3, self.bucket, key)

        copy = partial(once_visible, self.other.copy_object, **self._copy_request(key))
        try:
            call_with_retry(copy, is_there, aws.VISIBLE_WITHIN_S, aws.STEP_S)
        except aws.ERRORS as error:
            if aws.code_of(error) != "NoSuchKey" or is_there(error):
                raise
            return False
        return True

    def _copy_request(self, key: str) -> CopyObjectRequestTypeDef:
        target = self.target
        request: CopyObjectRequestTypeDef = {
            "Bucket": target.bucket,
            "Key": key,
            "CopySource": {"Bucket": self.bucket, "Key": key},
        }
        if target.account:  # whose default encryption may differ from the replicas'
            request["ExpectedBucketOwner"] = target.account
            request["ServerSideEncryption"] = "aws:kms" if target.kms_key else "AES256"
            if target.kms_key:
                request["SSEKMSKeyId"] = target.kms_key
        return request


def delete_traces(s3: S3Client, bucket: str) -> bool:
    """Delete the test objects and receipts, which would keep a bucket without backups from being deleted.

    Returns True, so that `unless` can tell a denial.
    """
    for key in TRACES:
        for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket, Prefix=key):
            for version in (*page.get("Versions", ()), *page.get("DeleteMarkers", ())):
                if version["Key"] == key:
                    s3.delete_object(Bucket=bucket, Key=key, VersionId=version["VersionId"])
    return True


def _objects(s3: S3Client, bucket: str, prefix: str) -> dict[str, _Object]:
    def listed() -> dict[str, _Object]:
        listing = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=prefix)
        return {
            entry["Key"]: _Object(entry["LastModified"].timestamp(), entry["Size"], entry["ETag"])
            for page in program.counted(listing, f"pages of {bucket} listed")
            for entry in page.get("Contents", ())
        }

    return once_visible(listed)


def _content(s3: S3Client, bucket: str, key: str) -> bytes | None:
    response = unless_missing(partial(s3.get_object, Bucket=bucket, Key=key))
    return response["Body"].read() if response else None
