"""The controller's client for a lab's AWS API. Injected API faults do not affect it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Literal, cast, overload

import boto3

from ec2_lab.daemon import Endpoint
from ec2_lab.model import LabPaths
from rehearsal.lab import Lab

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import FilterTypeDef, IpPermissionTypeDef, NetworkInterfaceTypeDef
    from mypy_boto3_iam import IAMClient
    from mypy_boto3_s3 import S3Client
    from mypy_boto3_s3.literals import BucketLocationConstraintType
    from mypy_boto3_sns import SNSClient


@overload
def client(lab: Lab, service: Literal["ec2"] = "ec2") -> EC2Client: ...
@overload
def client(lab: Lab, service: Literal["iam"]) -> IAMClient: ...
@overload
def client(lab: Lab, service: Literal["s3"]) -> S3Client: ...
@overload
def client(lab: Lab, service: Literal["sns"]) -> SNSClient: ...
@overload
def client(
    lab: Lab, service: Literal["sqs"]
) -> Any: ...  # only the tests use SQS, so its stubs are not installed
def client(lab: Lab, service: str = "ec2") -> object:
    endpoint = Endpoint.read(LabPaths(lab.name))
    return boto3.client(  # type: ignore[call-overload]  # boto3's stubs accept only literal service names
        service,
        endpoint_url=endpoint.url,
        region_name=lab.region,
        aws_access_key_id=endpoint.access_key_id,
        aws_secret_access_key=endpoint.secret_access_key,
    )


def create_bucket(lab: Lab, name: str) -> None:
    region = cast("BucketLocationConstraintType", lab.region)
    client(lab, "s3").create_bucket(Bucket=name, CreateBucketConfiguration={"LocationConstraint": region})


@contextmanager
def port_open(lab: Lab, host: str, port: int) -> Iterator[None]:
    """Open a TCP port in the security group of `host` to the whole VPC while the block runs."""
    ec2 = client(lab)
    (interface,) = _interfaces(ec2, "attachment.instance-id", lab.instance_id(host))
    group = interface["Groups"][0]["GroupId"]
    rule: IpPermissionTypeDef = {
        "IpProtocol": "tcp",
        "FromPort": port,
        "ToPort": port,
        "IpRanges": [{"CidrIp": "0.0.0.0/0"}],
    }
    ec2.authorize_security_group_ingress(GroupId=group, IpPermissions=[rule])
    try:
        yield
    finally:
        ec2.revoke_security_group_ingress(GroupId=group, IpPermissions=[rule])


def nat_of(lab: Lab, host: str) -> str:
    """Return the NAT instance that is the default route of `host`'s subnet."""
    ec2 = client(lab)
    (interface,) = _interfaces(ec2, "attachment.instance-id", lab.instance_id(host))
    subnet: FilterTypeDef = {"Name": "association.subnet-id", "Values": [interface["SubnetId"]]}
    (table,) = ec2.describe_route_tables(Filters=[subnet])["RouteTables"]
    default = next(r for r in table["Routes"] if r.get("DestinationCidrBlock") == "0.0.0.0/0")
    (nat,) = ec2.describe_network_interfaces(NetworkInterfaceIds=[default["NetworkInterfaceId"]])[
        "NetworkInterfaces"
    ]
    instance_id = nat["Attachment"]["InstanceId"]
    return next(h["name"] for h in lab.hosts() if h["id"] == instance_id)


def _interfaces(ec2: EC2Client, by: str, value: str) -> list[NetworkInterfaceTypeDef]:
    return ec2.describe_network_interfaces(Filters=[{"Name": by, "Values": [value]}])["NetworkInterfaces"]
