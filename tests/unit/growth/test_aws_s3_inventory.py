"""Only buckets without backups can be declared for aws_s3, and the nodes get permissions for just those."""

from __future__ import annotations

import pytest

from ec2_lab.api.policies import Decision, Request, decide
from primacy_base.inventory import aws_s3, variables

KEY = "arn:aws:kms:eu-central-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab"


@pytest.mark.parametrize("variable", ["primacy_s3_import_buckets", "primacy_s3_export_buckets"])
@pytest.mark.parametrize(
    ("bucket", "why"),
    [
        ("our-backups", "holds backups"),
        ("primacy-shop-123456789012-eu-central-1", "holds backups"),
        ("primacy-other-shop-123456789012-us-west-2-copy", "holds backups"),
        ("*", "no bucket name"),
        ("s3://reports", "no bucket name"),
        ("reports/2025", "no bucket name"),
        ("point-abcdefgh-s3alias", "no bucket name"),
        (None, "no bucket name"),
    ],
)
def test_a_bucket_is_refused_by_variable_and_value(variable: str, bucket: str | None, why: str) -> None:
    (problem,) = variables.problems(
        {variable: ["reports", bucket], "primacy_backup_bucket": "our-backups"}, {}
    )
    assert f"{variable} has '{bucket}'" in problem
    assert why in problem


def test_a_kms_key_must_be_given_as_an_arn() -> None:
    assert (
        variables.problems({"primacy_s3_import_buckets": ["a.b-c"], "primacy_s3_kms_keys": [KEY]}, {}) == []
    )
    assert "not the ARN" in variables.problems({"primacy_s3_kms_keys": ["alias/mine"]}, {})[0]


def test_the_nodes_may_use_each_bucket_only_in_its_direction() -> None:
    statements = aws_s3.statements(["inbox"], ["outbox"], [])
    allowed = {
        (action, bucket)
        for action in ("GetObject", "PutObject")
        for bucket in ("inbox", "outbox", "inbox2")
        if decide(statements, Request(f"s3:{action}", f"arn:aws:s3:::{bucket}/a", {})) is Decision.ALLOWED
    }
    assert allowed == {("GetObject", "inbox"), ("PutObject", "outbox")}
    assert aws_s3.statements([], [], []) == []
