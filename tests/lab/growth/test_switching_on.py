"""One run of site.yml switches on the features that other files have from the start."""

from dataclasses import replace

import pytest

from primacy.node.storage.settings import STATE
from rehearsal import replicas
from rehearsal.benchmarks import aws_s3
from rehearsal.benchmarks.resets import POOL_VIP
from rehearsal.waiting import wait_for
from tests.lab.conftest import SPEC
from tests.lab.failover.test_prewarm import TIMER
from tests.lab.pooling.test_pooling_transactions import is_settled
from tests.lab.reads import wait_until_read_by

pytestmark = [pytest.mark.lab, pytest.mark.changes_cluster]

WITH_FEATURES = replace(
    SPEC,
    pooler="pgbouncer",
    pool_vip=POOL_VIP,
    reader_balancer=True,
    s3_bucket=aws_s3.BUCKET,
    variables={
        "primacy_replicas": {"min": 1, "max": 1},
        "primacy_data_volume_max_gib": 32,
        "primacy_prewarm": True,
        "pgbouncer_pool_mode": "transaction",
    },
)


def test_a_running_cluster_gains_a_replica_a_balancer_pgbouncer_prewarming_autoscaling_and_aws_s3(
    cluster, tmp_path
):
    cluster.play("site.yml", WITH_FEATURES, print, tmp_path / "log")

    primary = cluster.primary()
    assert replicas.wait_until_running(cluster, 1) == {"read1"}
    wait_until_read_by(cluster, {"read1", *cluster.nodes()} - {primary})
    cluster.order(primary, "replicas", "--count=0")

    wait_for("each zone to use its own pooler", lambda: is_settled(cluster), 120)
    assert cluster.lab.execute(cluster.app, "psql", "service=pool", "-XAtc", "select 1").strip() == "1"
    assert cluster.lab.execute(cluster.successor(), "systemctl", "is-active", TIMER).strip() == "active"

    aws_s3.prepare(cluster, rows=10)
    aws_s3.sql(cluster, f"SET ROLE app; {aws_s3.EXPORT}; {aws_s3.IMPORT}")
    assert aws_s3.checksum(cluster, "imported") == aws_s3.checksum(cluster, "exported")

    assert cluster.lab.execute(primary, "cat", str(STATE))
    replicas.wait_until_running(cluster, 0)
