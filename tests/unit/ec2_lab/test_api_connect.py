"""Instance Connect Endpoints take time, have quotas and block deletions; architectures must match."""

from __future__ import annotations

from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import IMAGE, Lab
from tests.unit.ec2_lab.test_api_rights import refusal

from ec2_lab.api import connect_endpoints


def subnet_in(ec2: Any, vpc: str, cidr: str = "10.0.12.0/28") -> str:
    return str(
        ec2.create_subnet(VpcId=vpc, CidrBlock=cidr, AvailabilityZone="eu-central-1b")["Subnet"]["SubnetId"]
    )


def states(ec2: Any) -> list[str]:
    return [one["State"] for one in ec2.describe_instance_connect_endpoints()["InstanceConnectEndpoints"]]


def test_an_endpoint_holds_its_subnet_and_group_until_it_is_deleted(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    def takes(changing_s: float, unlisted_s: float = 0) -> None:
        monkeypatch.setattr(connect_endpoints, "CHANGING_S", changing_s)
        monkeypatch.setattr(connect_endpoints, "UNLISTED_S", unlisted_s)

    ec2 = lab.client("ec2")
    group = ec2.create_security_group(GroupName="g", Description="g", VpcId=lab.vpc)["GroupId"]
    takes(600, unlisted_s=600)
    made = ec2.create_instance_connect_endpoint(SubnetId=lab.subnet, SecurityGroupIds=[group])
    named = {"InstanceConnectEndpointId": made["InstanceConnectEndpoint"]["InstanceConnectEndpointId"]}
    assert states(ec2) == []
    takes(600)
    assert states(ec2) == ["create-in-progress"]
    assert refusal(ec2.delete_instance_connect_endpoint, **named)[0] == "IncorrectState"
    takes(0)
    assert states(ec2) == ["create-complete"]

    lab.api.engine.backend.connect_endpoints[named["InstanceConnectEndpointId"]].since -= 600
    takes(600)
    ec2.delete_instance_connect_endpoint(**named)
    assert states(ec2) == ["delete-in-progress"]
    assert refusal(ec2.delete_subnet, SubnetId=lab.subnet)[0] == "DependencyViolation"
    assert refusal(ec2.delete_security_group, GroupId=group)[0] == "DependencyViolation"
    takes(0)
    assert states(ec2) == ["delete-complete"]
    ec2.delete_security_group(GroupId=group)
    ec2.delete_subnet(SubnetId=lab.subnet)


def test_a_vpc_has_one_endpoint_and_a_region_five(lab: Lab) -> None:
    ec2 = lab.client("ec2")
    create = ec2.create_instance_connect_endpoint
    first, again = (create(SubnetId=lab.subnet, ClientToken="same")["InstanceConnectEndpoint"] for _ in "12")
    assert first["InstanceConnectEndpointId"] == again["InstanceConnectEndpointId"]
    assert refusal(create, SubnetId=lab.subnet)[0] == "ResourceLimitExceeded"
    assert refusal(create, SubnetId=subnet_in(ec2, lab.vpc))[0] == "ResourceLimitExceeded"

    *others, sixth = (
        subnet_in(ec2, ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]) for _ in range(5)
    )
    for subnet in others:
        create(SubnetId=subnet)
    assert refusal(create, SubnetId=sixth)[0] == "ResourceLimitExceeded"


def test_an_instance_type_must_have_the_architecture_of_its_image(lab: Lab) -> None:
    ec2 = lab.client("ec2")
    launch = {"ImageId": IMAGE, "MinCount": 1, "MaxCount": 1, "SubnetId": lab.subnet}
    assert refusal(ec2.run_instances, InstanceType="m7g.large", **launch)[0] == "InvalidParameterValue"

    instance, _ = lab.run("db1", InstanceType="m7i.large")
    change = {"InstanceId": instance, "InstanceType": {"Value": "m7g.large"}}
    assert refusal(ec2.modify_instance_attribute, **change)[0] == "InvalidInstanceAttributeValue"
