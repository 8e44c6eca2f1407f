"""Start or stop replicating the backup bucket to a second region, and print what changed.

Usage: backup_copy.py REGION BUCKET JSON, with the copy's cluster, region, bucket, kms_key and role. {} stops
replication and keeps the copy. S3 replicates only new objects, so this program copies the existing ones.
"""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from typing import Any

import boto3
from botocore.exceptions import ClientError

from primacy.controller.backup_bucket import settle, there

RULE, PREFIX = "primacy-copy", "primacy/"
REPLICATED_WITHIN = timedelta(minutes=15)  # typically


def rule_for(copy: Mapping[str, str]) -> dict[str, Any]:
    """Build the replication rule. It replicates delete markers, so retention also applies to the copy."""
    rule: dict[str, Any] = {
        "ID": RULE,
        "Priority": 0,
        "Status": "Enabled",
        "Filter": {"Prefix": PREFIX},
        "DeleteMarkerReplication": {"Status": "Enabled"},
        "Destination": {"Bucket": f"arn:aws:s3:::{copy['bucket']}"},
    }
    if copy["kms_key"]:
        rule["SourceSelectionCriteria"] = {"SseKmsEncryptedObjects": {"Status": "Enabled"}}
        rule["Destination"]["EncryptionConfiguration"] = {"ReplicaKmsKeyID": copy["kms_key"]}
    return rule


def replicate(s3: Any, bucket: str, copy: Mapping[str, str]) -> Iterator[str]:
    """Apply and yield each change."""
    rules = _rules(s3, bucket, is_needed=bool(copy))
    own = next((rule for rule in rules if rule["ID"] == RULE), None)
    if len(rules) > bool(own) and (own or copy):
        sys.exit(
            f"ReplicationOfYourOwn: the bucket {bucket} has replication rules other than {RULE}. Nothing was"
            " changed. HINT: remove them; or remove that rule and leave primacy_backup_copy_region empty."
        )
    if copy:
        other = boto3.client("s3", region_name=copy["region"])
        yield from settle(other, copy["region"], copy["bucket"], copy["cluster"], copy["kms_key"])
        wanted = rule_for(copy)
        is_new = own is None or _destination(own) != _destination(wanted)
        if is_new:
            _refuse_other_system(s3, bucket, other, copy)
            configuration = {"Role": copy["role"], "Rules": [wanted]}
            s3.put_bucket_replication(Bucket=bucket, ReplicationConfiguration=configuration)
            yield "replication"
        yield from _catch_up(s3, bucket, other, copy["bucket"], timedelta() if is_new else REPLICATED_WITHIN)
    elif own:
        if found := there(lambda: s3.head_bucket(Bucket=_destination(own)[0])):
            region = found["ResponseMetadata"]["HTTPHeaders"]["x-amz-bucket-region"]
            other = boto3.client("s3", region_name=region)
            yield from _catch_up(s3, bucket, other, _destination(own)[0], timedelta())
        s3.delete_bucket_replication(Bucket=bucket)
        yield "replication ended"


def _refuse_other_system(s3: Any, bucket: str, other: Any, copy: Mapping[str, str]) -> None:
    """Exit if the copy holds another system's backups: their WAL file names would collide."""

    def system(client: Any, name: str) -> list[bytes]:
        found = there(
            lambda: client.get_object(Bucket=name, Key=f"{PREFIX}backup/{copy['cluster']}/backup.info")
        )
        return re.findall(rb"^db-system-id=(\d+)", found["Body"].read(), re.MULTILINE) if found else []

    if system(other, copy["bucket"]) not in ([], system(s3, bucket)):
        sys.exit(
            f"BackupsOfAnotherCluster: the bucket {copy['bucket']} has the backups of an earlier cluster of"
            f" this name. HINT: if they are no longer needed, delete its backup/ and archive/."
        )


def _rules(s3: Any, bucket: str, is_needed: bool) -> list[dict[str, Any]]:
    """Return the replication rules. A controller that uses no copy needs no permission to read them."""
    try:
        found = there(lambda: s3.get_bucket_replication(Bucket=bucket))
    except ClientError as error:
        if is_needed or error.response["Error"]["Code"] != "AccessDenied":
            raise
        return []
    return list(found["ReplicationConfiguration"]["Rules"]) if found else []


def _destination(rule: Mapping[str, Any]) -> tuple[str, str]:
    key = rule["Destination"].get("EncryptionConfiguration", {}).get("ReplicaKmsKeyID", "")
    return rule["Destination"]["Bucket"].rpartition(":")[2], key


def _catch_up(s3: Any, bucket: str, other: Any, copy: str, older_than: timedelta) -> Iterator[str]:
    """Copy the missing objects. Backup catalogs come last, so that they never list a missing file."""
    have, before = _objects(other, copy), datetime.now(UTC) - older_than
    missing = [
        key
        for key, at in _objects(s3, bucket).items()
        if (not older_than or at < before) and (key not in have or have[key] < at)
    ]

    def copy_one(key: str) -> None:
        there(lambda: other.copy_object(Bucket=copy, Key=key, CopySource={"Bucket": bucket, "Key": key}))

    lists = {key for key in missing if key.endswith((".info", ".info.copy", "/snapshot.json"))}
    with ThreadPoolExecutor(8) as pool:
        for keys in (set(missing) - lists, lists):
            list(pool.map(copy_one, keys))
    if missing:
        yield f"{len(missing)} objects"


def _objects(s3: Any, bucket: str) -> dict[str, datetime]:
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=PREFIX)
    return {found["Key"]: found["LastModified"] for page in pages for found in page.get("Contents", ())}


if __name__ == "__main__":
    source_region, source, wanted_copy = sys.argv[1:]
    changed = replicate(boto3.client("s3", region_name=source_region), source, json.loads(wanted_copy))
    json.dump({"changed": list(changed)}, sys.stdout)
