"""Calls that EC2 rejects because of a conflicting or dependent resource."""

from __future__ import annotations

import pytest
from botocore.exceptions import ClientError
from tests.unit.ec2_lab.api_lab import Lab

DYNAMODB = "com.amazonaws.eu-central-1.dynamodb"
S3 = "com.amazonaws.eu-central-1.s3"


def endpoint(lab: Lab, service: str, *tables: str) -> str:
    made = lab.client("ec2").create_vpc_endpoint(
        VpcId=lab.vpc, ServiceName=service, RouteTableIds=list(tables)
    )
    return str(made["VpcEndpoint"]["VpcEndpointId"])


def test_a_table_reaches_a_service_through_one_gateway_endpoint(lab: Lab) -> None:
    ec2 = lab.client("ec2")
    another = ec2.create_route_table(VpcId=lab.vpc)["RouteTable"]["RouteTableId"]
    first = endpoint(lab, DYNAMODB, lab.table)

    with pytest.raises(ClientError, match="RouteAlreadyExists"):
        endpoint(lab, DYNAMODB, lab.table, another)

    endpoint(lab, S3, lab.table)
    ec2.modify_vpc_endpoint(VpcEndpointId=first, AddRouteTableIds=[another])
    found = ec2.describe_vpc_endpoints(Filters=[{"Name": "service-name", "Values": [DYNAMODB]}])[
        "VpcEndpoints"
    ]
    assert [sorted(e["RouteTableIds"]) for e in found] == [sorted([lab.table, another])]


def test_a_vpc_goes_only_after_the_network_acl_that_was_made_in_it(lab: Lab) -> None:
    ec2 = lab.client("ec2")
    acl = ec2.create_network_acl(VpcId=lab.vpc)["NetworkAcl"]["NetworkAclId"]
    by_subnet = [{"Name": "association.subnet-id", "Values": [lab.subnet]}]
    (default,) = ec2.describe_network_acls(Filters=by_subnet)["NetworkAcls"]
    association = default["Associations"][0]["NetworkAclAssociationId"]
    ec2.replace_network_acl_association(AssociationId=association, NetworkAclId=acl)
    with pytest.raises(ClientError, match="DependencyViolation"):
        ec2.delete_network_acl(NetworkAclId=acl)
    (found,) = ec2.describe_route_tables(RouteTableIds=[lab.table])["RouteTables"]
    ec2.disassociate_route_table(AssociationId=found["Associations"][0]["RouteTableAssociationId"])
    ec2.delete_route_table(RouteTableId=lab.table)
    ec2.delete_subnet(SubnetId=lab.subnet)

    with pytest.raises(ClientError, match="DependencyViolation"):
        ec2.delete_vpc(VpcId=lab.vpc)

    by_id = [{"Name": "network-acl-id", "Values": [acl]}]
    assert [found["NetworkAclId"] for found in ec2.describe_network_acls(Filters=by_id)["NetworkAcls"]] == [
        acl
    ]
    ec2.delete_network_acl(NetworkAclId=acl)
    ec2.delete_vpc(VpcId=lab.vpc)
    assert ec2.describe_vpcs()["Vpcs"] == []
