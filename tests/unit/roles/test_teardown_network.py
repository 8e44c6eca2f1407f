"""Teardown removes the VPC also where a node was cut off by a network ACL."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.unit.roles.region import empty_region

pytestmark = [pytest.mark.playbook, pytest.mark.needs("ssh-keygen")]


def test_a_vpc_is_deleted_although_a_subnet_is_isolated(tmp_path: Path) -> None:
    with empty_region(tmp_path) as region:
        ec2, tags = region.ec2, [{"Key": "primacy:cluster", "Value": "primacy"}]
        ec2.create_tags(Resources=[region.lab.vpc, region.lab.subnet, region.lab.table], Tags=tags)
        spec = [{"ResourceType": "network-acl", "Tags": tags}]
        fence = ec2.create_network_acl(VpcId=region.lab.vpc, TagSpecifications=spec)["NetworkAcl"][
            "NetworkAclId"
        ]
        by_subnet = [{"Name": "association.subnet-id", "Values": [region.lab.subnet]}]
        (acl,) = ec2.describe_network_acls(Filters=by_subnet)["NetworkAcls"]
        association = acl["Associations"][0]["NetworkAclAssociationId"]
        ec2.replace_network_acl_association(AssociationId=association, NetworkAclId=fence)

        region.play("teardown", "network", teardown_vpc_id=region.lab.vpc)

        assert ec2.describe_vpcs()["Vpcs"] == []
