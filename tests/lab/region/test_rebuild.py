"""A writer whose instances are gone for good returns as the standby cluster, by the manual's three runs."""

from dataclasses import replace

import pytest

from rehearsal import aws
from rehearsal.clients.regions import Writers
from rehearsal.pair import SETTLE_S, region
from rehearsal.waiting import wait_for
from tests.lab.labs import CONNECT_S

from .promises import NODES, SPEC, assert_kept, assert_replicates

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

# The other tests' standby cluster has neither pgpool-II nor a replica.
LARGER = replace(
    SPEC, pooler="pgpool", variables={**SPEC.variables, "primacy_replicas": {"min": 1, "max": 1}}
)


def test_a_rebuilt_cluster_copies_its_partner_and_can_write_again(pair, tmp_path):
    old, new = pair.wait_until_healthy(NODES)
    ec2, lost = aws.client(old.lab), [old.lab.instance_id(node) for node in old.nodes()]
    ec2.terminate_instances(InstanceIds=lost)
    ec2.get_waiter("instance_terminated").wait(
        InstanceIds=lost, WaiterConfig={"Delay": 2, "MaxAttempts": 120}
    )
    region(new, "takeover", "--accept-loss", "--yes")

    for cluster, spec in ((old, LARGER), (new, SPEC), (old, LARGER)):
        cluster.play("site.yml", pair.spec_of(cluster, spec), print, tmp_path / "log")

    pair.wait_until_healthy(NODES, new)
    old.wait_until_streaming("read1", 0)
    old.order("read1", "doctor")
    with Writers(pair, connect_s=CONNECT_S) as writers:
        writers.start(new)
        pair.switch_over(old)
        writers.wait_for_write(old)
        assert_kept(writers, old)
    assert_replicates(old, new)
    pooled = ("psql", "service=pool", "-XAtc", "create table pooled ()")
    wait_for("a write through pgpool-II", lambda: old.lab.execute(old.app, *pooled, check=False), SETTLE_S)
    wait_for(
        "the table on the replica",
        lambda: old.try_query("read1", "select count(*) from pooled", "app"),
        SETTLE_S,
    )
