"""One million rows go to S3 and back unchanged, throughout the life of a cluster.

The tests run in this order.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from rehearsal import aws
from rehearsal.benchmarks.aws_s3 import BUCKET, EXPORT, IMPORT, ROWS, checksum, measure, prepare, sql
from rehearsal.cluster import Cluster
from rehearsal.errors import BuildFailed
from rehearsal.waiting import wait_for
from tests.lab import clusters
from tests.lab.labs import copy_of
from tests.lab.upgrade.playbook import NEW, UPGRADE, Controller, everywhere, versions

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

SPEC = clusters.WITH_AWS_S3


@pytest.fixture(scope="module")
def loaded() -> Iterator[Cluster]:
    with copy_of(SPEC) as cluster:
        prepare(cluster)
        yield cluster


def assert_round_trip(cluster: Cluster, node: str) -> None:
    aws.client(cluster.lab, "s3").delete_object(Bucket=BUCKET, Key="rows")
    rows, files, size = sql(cluster, f"SET ROLE app; {EXPORT}", node).split("|")
    assert (int(rows), int(files)) == (ROWS, 1)
    said = sql(cluster, f"SET ROLE app; TRUNCATE imported; {IMPORT}", node)
    assert said == f'{ROWS} rows imported into relation "imported" from file rows of {size} bytes'
    assert checksum(cluster, "imported", node) == checksum(cluster, "exported", node)


def test_the_rows_return_unchanged_before_and_after_a_failover(loaded: Cluster) -> None:
    first = loaded.primary()
    assert_round_trip(loaded, first)
    loaded.settle()
    loaded.lab.fault("crash", first)
    wait_for("another primary", lambda: loaded.primary() != first, 120)
    assert_round_trip(loaded, loaded.primary())
    loaded.lab.fault("start", first)
    loaded.wait_until_healthy(SPEC.nodes)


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


def test_it_works_after_a_major_upgrade(loaded: Cluster, tmp_path: Path) -> None:
    Controller(loaded, SPEC, tmp_path / "upgrade.log").play(UPGRADE, NEW, upgrade_without_backup=True)
    assert versions(loaded) == everywhere(loaded, NEW)
    assert_round_trip(loaded, loaded.primary())


def test_it_works_after_the_removal_of_primacy(loaded: Cluster, tmp_path: Path) -> None:
    primary, given = loaded.primary(), {"remove_confirm": "primacy", "postgresql_version": NEW}
    loaded.play("remove.yml", SPEC, print, tmp_path / "remove.log", "-e", json.dumps(given))
    assert_round_trip(loaded, primary)
