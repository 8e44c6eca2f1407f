"""Validates the buckets of the extension aws_s3, and derives the nodes' IAM permissions from them."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from . import Refused

_BUCKET = re.compile(r"[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]")
# The buckets that any cluster creates for its backups and their copy.
_OF_BACKUPS = re.compile(r"primacy-.+-\d{12}-[a-z]+(-[a-z]+)+-\d+(-copy)?")
_KEY = re.compile(r"arn:[a-z-]+:kms:[a-z0-9-]+:\d{12}:key/[\w-]+")


def check(values: Mapping[str, Any]) -> None:
    """Refuse names that are no buckets or keys, and the buckets of backups. Raises Refused."""
    imports, exports, keys = (
        values.get(f"primacy_s3_{name}") or () for name in ("import_buckets", "export_buckets", "kms_keys")
    )
    of_backups = (values.get("primacy_backup_bucket"), values.get("primacy_backup_copy_bucket"))
    for variable, buckets in (("primacy_s3_import_buckets", imports), ("primacy_s3_export_buckets", exports)):
        for bucket in buckets:
            if not isinstance(bucket, str) or not _BUCKET.fullmatch(bucket) or bucket.endswith("-s3alias"):
                what, hint = "which is no bucket name", "write the name alone, without s3://, a path or *."
            elif _OF_BACKUPS.fullmatch(bucket) or bucket in of_backups:
                what, hint = "which holds backups, and so every database's data", "use another bucket."
            else:
                continue
            raise Refused("S3Refused", f"{variable} has '{bucket}', {what}.", hint)
    for key in keys:
        if not _KEY.fullmatch(str(key)):
            what = f"primacy_s3_kms_keys has '{key}', which is not the ARN of a key."
            raise Refused("S3Refused", what, "`aws kms describe-key --key-id NAME` shows it.")


def statements(imports: Sequence[str], exports: Sequence[str], keys: Sequence[str]) -> list[dict[str, Any]]:
    """Return the statements for the nodes' IAM policy."""
    through_s3 = {"Condition": {"StringLike": {"kms:ViaService": "s3.*.amazonaws.com"}}}
    found: list[dict[str, Any]] = [
        {
            "Sid": "ImportTables",
            "Action": ["s3:GetObject", "s3:ListBucket"],  # without the latter, a missing key is AccessDenied
            "Resource": [f"arn:aws:s3:::{bucket}{objects}" for bucket in imports for objects in ("", "/*")],
        },
        {
            "Sid": "ExportQueries",
            "Action": ["s3:AbortMultipartUpload", "s3:DeleteObject", "s3:PutObject"],
            "Resource": [f"arn:aws:s3:::{bucket}/*" for bucket in exports],
        },
        {"Sid": "UseBucketKeys", "Action": ["kms:Decrypt", "kms:GenerateDataKey"], "Resource": list(keys)}
        | through_s3,
    ]
    return [{"Effect": "Allow", **statement} for statement in found if statement["Resource"]]
