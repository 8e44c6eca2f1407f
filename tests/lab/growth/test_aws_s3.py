"""One million rows go to S3 and back unchanged. The year checks aws_s3 after each operation."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from rehearsal import aws
from rehearsal.benchmarks.aws_s3 import BUCKET, EXPORT, IMPORT, ROWS, checksum, measure, prepare, sql
from rehearsal.cluster import Cluster
from rehearsal.errors import BuildFailed
from tests.lab import clusters
from tests.lab.labs import copy_of

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

SPEC = clusters.WITH_REPLICAS


@pytest.fixture(scope="module")
def loaded() -> Iterator[Cluster]:
    with copy_of(SPEC) as cluster:
        prepare(cluster)
        yield cluster


def test_the_rows_return_unchanged(loaded: Cluster) -> None:
    rows, files, size = sql(loaded, f"SET ROLE app; {EXPORT}").split("|")
    assert (int(rows), int(files)) == (ROWS, 1)
    said = sql(loaded, f"SET ROLE app; TRUNCATE imported; {IMPORT}")
    assert said == f'{ROWS} rows imported into relation "imported" from file rows of {size} bytes'
    assert checksum(loaded, "imported") == checksum(loaded, "exported")


def test_the_nodes_iam_role_refuses_a_bucket_that_only_the_node_declares(loaded: Cluster) -> None:
    s3, node = aws.client(loaded.lab, "s3"), loaded.primary()
    s3.create_bucket(Bucket="other", CreateBucketConfiguration={"LocationConstraint": s3.meta.region_name})
    with pytest.raises(BuildFailed, match="is not declared"):
        sql(loaded, EXPORT.replace(BUCKET, "other"))
    loaded.lab.execute(node, "sed", "-i", f"s/{BUCKET}/other/", "/etc/primacy/aws_s3.json")
    try:
        with pytest.raises(BuildFailed, match="AccessDenied"):
            sql(loaded, EXPORT.replace(BUCKET, "other"))
    finally:
        loaded.lab.execute(node, "sed", "-i", f"s/other/{BUCKET}/", "/etc/primacy/aws_s3.json")


def test_the_benchmark_has_a_reading_for_every_quantity(loaded: Cluster) -> None:
    readings = list(measure(loaded, SPEC.nodes, runs=1))
    print(*(f"{reading.what}: {reading.value:.2f}" for reading in readings), sep="\n")
    assert len({reading.what for reading in readings if reading.value > 0}) == 24
