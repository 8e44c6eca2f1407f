"""A cluster in a VPC that was there before: it is used as it is, and is the same again after the teardown."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import VIP
from tests.unit.roles.named_vpc import EVERYWHERE, ZONES, Before
from tests.unit.roles.region import PlayFailed, Region, empty_region

pytestmark = [pytest.mark.playbook, pytest.mark.needs("ssh-keygen")]


@pytest.fixture
def region(tmp_path: Path) -> Iterator[Region]:
    with empty_region(tmp_path) as region:
        yield region


def wish(there: Before) -> dict[str, Any]:
    return {
        "primacy_vpc_id": there.vpc,
        "primacy_private_subnet_ids": there.private,
        "primacy_public_subnet_ids": there.public,
        "primacy_shared_route_table_ids": [there.of_clients],
        "primacy_endpoints": [{"name": "writer", "vip": VIP.removesuffix("/32")}],
        "primacy_azs": ZONES,
        "primacy_node_count": 2,
    }


class Cluster:
    """What stands in the region of the cluster `primacy`."""

    def __init__(self, region: Region) -> None:
        self.ec2 = region.ec2
        found = self.ec2.describe_instances()["Reservations"]
        self.machines = {_name(m): m for group in found for m in group["Instances"]}
        (policy,) = region.lab.client("iam").get_role_policy(
            RoleName="primacy-db", PolicyName="failover-agent"
        )["PolicyDocument"]["Statement"][2:3]
        self.may_route_in = {arn.rpartition("/")[2] for arn in policy["Resource"]}

    def interface(self, name: str) -> str:
        return str(self.machines[name]["NetworkInterfaces"][0]["NetworkInterfaceId"])

    def leads(self, table: str, destination: str) -> str:
        (found,) = self.ec2.describe_route_tables(RouteTableIds=[table])["RouteTables"]
        routes = (r for r in found["Routes"] if r.get("DestinationCidrBlock") == destination)
        return next((str(route["NetworkInterfaceId"]) for route in routes), "")


def _name(machine: dict[str, Any]) -> str:
    return next(str(tag["Value"]) for tag in machine["Tags"] if tag["Key"] == "Name")


def test_an_existing_vpc_is_unchanged_after_provisioning_and_teardown(region: Region) -> None:
    there = Before(region.lab)
    was = there.standing()
    main = there.main_table()

    region.play("provision", **wish(there))

    cluster = Cluster(region)
    places = {name: machine["SubnetId"] for name, machine in cluster.machines.items()}
    assert places == {
        **dict(zip(("db1", "db2"), there.private, strict=True)),
        **dict(zip(("nat-a", "nat-b"), there.public, strict=True)),
        "app1": there.private[1],
    }
    assert cluster.may_route_in == {there.table, main, there.of_clients}
    # What was missing is made, and nothing in clients' tables.
    egresses = [cluster.leads(table, EVERYWHERE) for table in (there.table, main, there.of_clients)]
    assert egresses == [cluster.interface("nat-a"), cluster.interface("nat-b"), ""]
    served = [(e["ServiceName"].rpartition(".")[2], e["RouteTableIds"]) for e in there.endpoints()]
    assert sorted((name, sorted(tables)) for name, tables in served) == [
        ("dynamodb", sorted([there.table, main])),
        *sorted([("s3", [there.table]), ("s3", [main])]),
    ]
    for table in cluster.may_route_in:  # as the agents do
        there.ec2.create_route(
            RouteTableId=table, DestinationCidrBlock=VIP, NetworkInterfaceId=cluster.interface("db1")
        )

    region.play("teardown", **wish(there), teardown_confirm="primacy")

    assert json.dumps(there.standing(), default=str, indent=1) == json.dumps(was, default=str, indent=1)


def test_teardown_is_refused_while_a_subnet_is_still_isolated(region: Region) -> None:
    there = Before(region.lab)
    tags = [{"Key": "primacy:cluster", "Value": "primacy"}]
    spec = [{"ResourceType": "network-acl", "Tags": tags}]
    fence = there.ec2.create_network_acl(VpcId=there.vpc, TagSpecifications=spec)["NetworkAcl"]
    by_subnet = [{"Name": "association.subnet-id", "Values": there.private[:1]}]
    (acl,) = there.ec2.describe_network_acls(Filters=by_subnet)["NetworkAcls"]
    links = {link["SubnetId"]: link["NetworkAclAssociationId"] for link in acl["Associations"]}
    there.ec2.replace_network_acl_association(
        AssociationId=links[there.private[0]], NetworkAclId=fence["NetworkAclId"]
    )
    was = there.standing()

    with pytest.raises(PlayFailed, match="StillIsolated:"):
        region.play("teardown", **wish(there), teardown_confirm="primacy")

    assert there.standing() == was
