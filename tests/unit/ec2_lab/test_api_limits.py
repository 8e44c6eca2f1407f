"""The lab refuses what exceeds AWS's limits, and what is protected or still in use."""

from __future__ import annotations

import json
from typing import Any

import pytest
from tests.unit.ec2_lab.api_lab import Lab
from tests.unit.ec2_lab.test_api_endpoints import DOCUMENT
from tests.unit.ec2_lab.test_api_rights import allow, refusal

from ec2_lab.api import seed


def policy_of(chars: int) -> str:
    """Return a policy of this size, with white space on top."""
    empty = {"Version": "2012-10-17", "Statement": [allow("s3:GetObject", Sid="")]}
    filler = "x" * (chars - len(json.dumps(empty, separators=(",", ":"))))
    return json.dumps(empty | {"Statement": [allow("s3:GetObject", Sid=filler)]}, indent=4)


def group(lab: Lab, name: str) -> str:
    made = lab.client("ec2").create_security_group(GroupName=name, Description=name, VpcId=lab.vpc)
    return str(made["GroupId"])


def test_the_size_of_policies(lab: Lab) -> None:
    iam = lab.client("iam")
    iam.create_role(RoleName="r", AssumeRolePolicyDocument=DOCUMENT)
    iam.put_role_policy(RoleName="r", PolicyName="a", PolicyDocument=policy_of(6000))
    second = {"RoleName": "r", "PolicyName": "b"}

    for _ in range(2):  # a policy that is replaced counts once
        iam.put_role_policy(**second, PolicyDocument=policy_of(4240))
    iam.create_policy(PolicyName="p", PolicyDocument=policy_of(6144))

    assert refusal(iam.put_role_policy, **second, PolicyDocument=policy_of(4241))[0] == "LimitExceeded"
    assert refusal(iam.create_policy, PolicyName="q", PolicyDocument=policy_of(6145))[0] == "LimitExceeded"
    elsewhere = {"PolicyName": "P", "Path": "/other/", "PolicyDocument": policy_of(200)}
    assert refusal(iam.create_policy, **elsewhere)[0] == "EntityAlreadyExists"


def test_a_security_group_has_as_many_rules_as_service_quotas_says(lab: Lab) -> None:
    ec2, quotas, ours = lab.client("ec2"), lab.client("service-quotas"), group(lab, "a")
    quota = {"ServiceCode": "vpc", "QuotaCode": "L-0EA8095F"}

    def rules(*ports: int, **sources: Any) -> dict[str, Any]:
        sources = sources or {"IpRanges": [{"CidrIp": "10.1.0.0/24"}]}
        listed = [{"IpProtocol": "tcp", "FromPort": port, "ToPort": port, **sources} for port in ports]
        return {"GroupId": ours, "IpPermissions": listed}

    assert quotas.get_service_quota(**quota)["Quota"]["Value"] == 60
    ec2.authorize_security_group_ingress(**rules(*range(1, 60)))
    too_many = refusal(ec2.authorize_security_group_ingress, **rules(60, 61))
    assert too_many[0] == "RulesPerSecurityGroupLimitExceeded"
    ec2.authorize_security_group_ingress(**rules(60))
    ec2.authorize_security_group_ingress(**rules(61, Ipv6Ranges=[{"CidrIpv6": "fd00::/64"}]))
    of_itself = rules(61, UserIdGroupPairs=[{"GroupId": ours}])
    assert refusal(ec2.authorize_security_group_ingress, **of_itself) == too_many

    quotas.request_service_quota_increase(**quota, DesiredValue=61)
    ec2.authorize_security_group_ingress(**of_itself)


def test_the_first_calls_do_not_find_a_new_key(lab: Lab) -> None:
    lab.api.front.new_keys.hidden_s = 600.0
    kms = lab.client("kms")
    key = kms.create_key()["KeyMetadata"]
    alias = {"AliasName": "alias/a", "TargetKeyId": key["KeyId"]}

    assert refusal(kms.enable_key_rotation, KeyId=key["Arn"])[0] == "NotFoundException"
    assert refusal(kms.create_alias, **alias)[0] == "NotFoundException"
    kms.create_alias(**alias)


def test_termination_protection(lab: Lab) -> None:
    ec2, both = lab.client("ec2"), [lab.run("a")[0], lab.run("b", DisableApiTermination=True)[0]]
    protected = {"InstanceId": both[1], "Attribute": "disableApiTermination"}

    assert ec2.describe_instance_attribute(**protected)["DisableApiTermination"] == {"Value": True}
    assert refusal(ec2.terminate_instances, InstanceIds=both)[0] == "OperationNotPermitted"
    lab.until_state(both[0], "running")

    ec2.modify_instance_attribute(**protected, Value="false")
    ec2.modify_instance_attribute(InstanceId=both[0], DisableApiTermination={"Value": True})
    assert refusal(ec2.terminate_instances, InstanceIds=both[:1])[0] == "OperationNotPermitted"
    ec2.terminate_instances(InstanceIds=both[1:])


def test_the_limits_of_tags(lab: Lab) -> None:
    ec2, kms = lab.client("ec2"), lab.client("kms")
    key = kms.create_key(Tags=[{"TagKey": f"k{n}", "TagValue": ""} for n in range(50)])["KeyMetadata"]

    def of_ec2(key: str, value: str) -> dict[str, Any]:
        return {"Resources": [lab.vpc], "Tags": [{"Key": key, "Value": value}]}

    def of_kms(name: str, value: str) -> dict[str, Any]:
        return {"KeyId": key["KeyId"], "Tags": [{"TagKey": name, "TagValue": value}]}

    ec2.create_tags(**of_ec2("k" * 128, "," * 256))
    kms.tag_resource(**of_kms("k0", "Müller + Co"))
    for bad in (of_ec2("k" * 129, ""), of_ec2("k", "v" * 257), of_ec2("AWS:k", "")):
        assert refusal(ec2.create_tags, **bad)[0] == "InvalidParameterValue"
    assert refusal(kms.tag_resource, **of_kms("k0", "a,b"))[0] == "TagException"
    assert refusal(kms.tag_resource, **of_kms("k50", ""))[0] == "LimitExceededException"


def test_a_resource_with_dependents_cannot_be_deleted(lab: Lab) -> None:
    ec2, named, naming, guard = lab.client("ec2"), group(lab, "a"), group(lab, "b"), group(lab, "c")
    rule = {"IpProtocol": "-1", "UserIdGroupPairs": [{"GroupId": named}, {"GroupId": naming}]}
    ec2.authorize_security_group_ingress(GroupId=naming, IpPermissions=[rule])
    interface = {"VpcEndpointType": "Interface", "SubnetIds": [lab.subnet], "PrivateDnsEnabled": False}
    service = "com.amazonaws.eu-central-1.ec2"
    ec2.create_vpc_endpoint(VpcId=lab.vpc, ServiceName=service, SecurityGroupIds=[guard], **interface)
    [default] = ec2.describe_network_acls()["NetworkAcls"]
    acl = ec2.create_network_acl(VpcId=lab.vpc)["NetworkAcl"]["NetworkAclId"]
    link = default["Associations"][0]["NetworkAclAssociationId"]
    ec2.replace_network_acl_association(AssociationId=link, NetworkAclId=acl)

    assert refusal(ec2.delete_security_group, GroupId=named)[0] == "DependencyViolation"
    assert refusal(ec2.delete_security_group, GroupId=guard)[0] == "DependencyViolation"
    assert refusal(ec2.delete_network_acl, NetworkAclId=acl)[0] == "DependencyViolation"
    assert refusal(ec2.delete_route_table, RouteTableId=lab.table)[0] == "DependencyViolation"
    ec2.delete_security_group(GroupId=naming)
    ec2.delete_security_group(GroupId=named)


@pytest.mark.parametrize("image", [seed.OWN_IMAGE, seed.UBUNTU_IMAGE])
def test_an_instance_has_the_root_device_of_its_image(lab: Lab, image: str) -> None:
    instance, _ = lab.run("a", ImageId=image)

    lab.until_state(instance, "running")

    [found] = lab.client("ec2").describe_instances()["Reservations"][0]["Instances"]
    assert [one["DeviceName"] for one in found["BlockDeviceMappings"]] == [found["RootDeviceName"]]
    assert found["RootDeviceName"] == "/dev/sda1"


def test_instance_types_tell_whether_their_volumes_are_nvme(lab: Lab) -> None:
    found = lab.client("ec2").describe_instance_types(InstanceTypes=["m4.large", "m7i.large"])

    told = {t["InstanceType"]: (t["Hypervisor"], t["EbsInfo"]["NvmeSupport"]) for t in found["InstanceTypes"]}
    assert told == {"m4.large": ("xen", "unsupported"), "m7i.large": ("nitro", "required")}
