"""A node's policy reaches nothing of a neighbour, even one whose name begins with its cluster's."""

from __future__ import annotations

import pytest
from tests.support import node_policy

from ec2_lab.api.policies import Decision, Request, decide

POLICY = [
    *node_policy.statements("shop", "primacy", "stop-instance", max_gib=100, replicas=True),
    *node_policy.statements("shop", "primacy", "isolate"),
]
TAGS = {"primacy:role": "db", "name": "read1", "primacy:table": "private", "primacy:volume": "data"}


@pytest.mark.parametrize(
    ("action", "resource"),
    [
        ("ec2:StopInstances", "instance/i-1"),
        ("ec2:StartInstances", "instance/i-1"),
        ("ec2:ModifyVolume", "volume/vol-1"),
        ("ec2:ReplaceRoute", "route-table/rtb-1"),
        ("ec2:ReplaceNetworkAclAssociation", "subnet/subnet-1"),
        ("dynamodb:PutItem", "table/primacy"),
    ],
)
def test_only_the_own_cluster_in_the_own_region_is_allowed(action: str, resource: str) -> None:
    def is_allowed(cluster: str, region: str) -> bool:
        tags = {
            f"aws:resourcetag/{key}": (value,) for key, value in (TAGS | {"primacy:cluster": cluster}).items()
        }
        arn = f"arn:aws:{action.partition(':')[0]}:{region}:123456789012:{resource}"
        return (
            decide(POLICY, Request(action, arn, tags | {"dynamodb:leadingkeys": (cluster,)}))
            is Decision.ALLOWED
        )

    assert is_allowed("shop", "eu-central-1")
    assert not is_allowed("shop-2", "eu-central-1")
    assert not is_allowed("shop", "eu-west-1")
