"""The nodes' IAM policy lets the monitor keep the writer's record and no other, in the lab's API."""

from __future__ import annotations

import pytest
from tests.support import node_policy
from tests.unit.ec2_lab.api_lab import fresh_lab
from tests.unit.ec2_lab.test_api_regions import signed
from tests.unit.ec2_lab.test_api_rights import Node

from ec2_lab.model import ROUTE53_ADDRESS
from primacy.node.monitor.config import WriterDns
from primacy.node.monitor.writer_dns import WriterRecord

NAME = "shop.db.internal"


@pytest.mark.parametrize(("name", "is_allowed"), [(NAME, True), (f"other.{NAME}", False)])
def test_the_record_at_the_apex_of_its_own_zone(tmp_path, name, is_allowed):
    with fresh_lab(tmp_path) as lab:
        node, vpc = Node(lab), {"VPCRegion": "eu-central-1", "VPCId": lab.vpc}
        created = lab.client("route53").create_hosted_zone(
            Name=NAME, CallerReference=name, VPC=vpc, HostedZoneConfig={"PrivateZone": True}
        )
        record = {"zone_id": created["HostedZone"]["Id"].rpartition("/")[2], "name": NAME}
        node.may(*node_policy.statements("shop", "leases", named={"primacy_writer_record": record}))
        route53, events = signed(node, "route53", ROUTE53_ADDRESS, "us-east-1"), []
        settings = WriterDns(**record | {"name": name})
        keeper = WriterRecord(
            lambda: route53,
            settings,
            "10.0.11.4",
            lambda: True,
            lambda _: True,
            lambda e, **_: events.append(e),
        )

        keeper.turn(0)

        assert events == ["writer-dns-changed" if is_allowed else "writer-dns-failed"]
        assert ("not allowed" in keeper.problem, bool(keeper.problem)) == (not is_allowed, not is_allowed)
