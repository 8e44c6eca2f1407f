"""A writer whose instances are gone for good returns as the standby cluster, by the manual's three runs."""

import pytest

from rehearsal import aws
from rehearsal.clients.regions import Writers
from rehearsal.pair import region
from tests.lab.labs import CONNECT_S

from .promises import NODES, SPEC, assert_kept, assert_replicates

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]


def test_a_rebuilt_cluster_copies_its_partner_and_can_write_again(pair, tmp_path):
    old, new = pair.wait_until_healthy(NODES)
    ec2, lost = aws.client(old.lab), [old.lab.instance_id(node) for node in old.nodes()]
    ec2.terminate_instances(InstanceIds=lost)
    ec2.get_waiter("instance_terminated").wait(
        InstanceIds=lost, WaiterConfig={"Delay": 2, "MaxAttempts": 120}
    )
    region(new, "takeover", "--accept-loss", "--yes")

    for cluster in (old, new, old):
        cluster.play("site.yml", pair.spec_of(cluster, SPEC), print, tmp_path / "log")

    pair.wait_until_healthy(NODES, new)
    with Writers(pair, connect_s=CONNECT_S) as writers:
        writers.start(new)
        pair.switch_over(old)
        writers.wait_for_write(old)
        assert_kept(writers, old)
    assert_replicates(old, new)
