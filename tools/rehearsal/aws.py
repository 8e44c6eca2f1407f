"""The controller's client for a lab's AWS API. Injected API faults do not affect it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import boto3

from ec2_lab.daemon import Endpoint
from ec2_lab.model import LabPaths
from rehearsal.lab import Lab


def client(lab: Lab, service: str = "ec2") -> Any:
    endpoint = Endpoint.read(LabPaths(lab.name))
    made: Any = boto3.client  # boto3's stubs accept only literal service names
    return made(
        service,
        endpoint_url=endpoint.url,
        region_name=lab.region,
        aws_access_key_id=endpoint.access_key_id,
        aws_secret_access_key=endpoint.secret_access_key,
    )


@contextmanager
def port_open(lab: Lab, host: str, port: int) -> Iterator[None]:
    """Open a TCP port in the security group of `host` to the whole VPC while the block runs."""
    ec2 = client(lab)
    (interface,) = _interfaces(ec2, "attachment.instance-id", lab.instance_id(host))
    group = interface["Groups"][0]["GroupId"]
    rule = {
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
    subnet = {"Name": "association.subnet-id", "Values": [interface["SubnetId"]]}
    (table,) = ec2.describe_route_tables(Filters=[subnet])["RouteTables"]
    default = next(r for r in table["Routes"] if r.get("DestinationCidrBlock") == "0.0.0.0/0")
    (nat,) = ec2.describe_network_interfaces(NetworkInterfaceIds=[default["NetworkInterfaceId"]])[
        "NetworkInterfaces"
    ]
    instance_id = nat["Attachment"]["InstanceId"]
    return next(h["name"] for h in lab.hosts() if h["id"] == instance_id)


def _interfaces(ec2: Any, by: str, value: str) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = ec2.describe_network_interfaces(Filters=[{"Name": by, "Values": [value]}])[
        "NetworkInterfaces"
    ]
    return found
