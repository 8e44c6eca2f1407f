"""pgBackRest works with the lab's S3: TLS only, multipart uploads, and the nodes' IAM permissions."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.node_policy import of_backups
from tests.unit.ec2_lab.s3_lab import S3Lab, fresh_s3
from tests.unit.ec2_lab.test_api_rights import Node, allow

pytestmark = pytest.mark.lab

BUCKET = "backups"
PARTS = 20 << 20  # sent as four
AS_PATH = ("--repo1-s3-uri-style=path", "--repo1-s3-endpoint=127.0.0.1")
AS_ON_AWS = ("--repo1-s3-endpoint=s3.eu-central-1.amazonaws.com", "--repo1-storage-host=127.0.0.1")


@pytest.fixture(scope="module")
def s3(tmp_path_factory: pytest.TempPathFactory) -> Iterator[S3Lab]:
    with fresh_s3(tmp_path_factory.mktemp("pgbackrest")) as made:
        made.make_bucket(BUCKET)
        yield made


@pytest.fixture(scope="module")
def node(s3: S3Lab) -> Node:
    return Node(s3.region)


@pytest.mark.parametrize("way", [AS_PATH, AS_ON_AWS])
def test_pgbackrest_writes_lists_reads_and_removes_its_objects(
    s3: S3Lab, node: Node, way: tuple[str, ...], tmp_path: Path
) -> None:
    if subprocess.run(("pgbackrest", "help", "repo-put"), capture_output=True).returncode:
        pytest.skip("this pgBackRest no longer has repo-put")
    node.may(*of_backups(BUCKET))
    options = (
        "--no-config",
        "--log-level-file=off",
        "--repo1-type=s3",
        "--repo1-path=/primacy",
        f"--repo1-s3-bucket={BUCKET}",
        "--repo1-s3-region=eu-central-1",
        f"--repo1-storage-port={s3.https}",
        f"--repo1-storage-ca-file={s3.authority}",
        *way,
    )
    keys = {"PGBACKREST_REPO1_S3_KEY": node.keys.access_key, "PGBACKREST_REPO1_S3_KEY_SECRET": "x"}

    def pgbackrest(*words: str, given: bytes = b"", ends_with: int = 0) -> bytes:
        done = subprocess.run(
            ("pgbackrest", *options, *words),
            input=given,
            env={**os.environ, **keys},
            capture_output=True,
            timeout=120,
        )
        assert done.returncode == ends_with, (done.stdout[-2000:], done.stderr[-2000:])
        return done.stdout

    content = os.urandom(PARTS)
    pgbackrest("repo-put", "base/16384", given=content)

    assert pgbackrest("repo-ls", "--recurse").split() == [b"base", b"base/16384"]
    assert pgbackrest("repo-get", "base/16384") == content
    pgbackrest("repo-rm", "--recurse", "base")
    assert pgbackrest("repo-ls") == b""
    # 1 means not found. If access were denied, pgBackRest would exit with another status.
    pgbackrest("repo-get", "--ignore-missing", "base/16384", ends_with=1)

    # A takeover lists the partner's archive with the permissions of partner-policy.yml.j2 (X9).
    pgbackrest("repo-put", "archive/shop/15-1/00000003.history", given=b"1")
    bucket = f"arn:aws:s3:::{BUCKET}"
    node.may(
        allow("s3:ListBucket", Resource=bucket),
        allow("s3:GetObject", Resource=f"{bucket}/primacy/archive/shop/*"),
    )
    assert pgbackrest("repo-ls", "archive/shop/15-1") == b"00000003.history\n"
    assert pgbackrest("repo-get", "archive/shop/15-1/00000003.history") == b"1"
    pgbackrest("repo-get", "--ignore-missing", "archive/shop/archive.info", ends_with=1)
    node.may(*of_backups(BUCKET))
    pgbackrest("repo-rm", "--recurse", "archive")
