"""Create or delete a cluster's EC2 Instance Connect Endpoint, for which amazon.aws has no module.

Usage: connect_endpoint create REGION CLUSTER VPC_ID VPC_CIDR SUBNET_ID…, the preferred subnet first
       connect_endpoint delete REGION CLUSTER VPC_ID SUBNET_ID…, the subnets that are about to be deleted
Both print {"changed", "awaited"}: the IDs of the endpoints that EC2 is still working on.
       connect_endpoint state REGION ID. Prints the state and EC2's message; nothing for an unlisted endpoint.

A VPC can have one endpoint. One without the cluster's tag is used as it is, and never deleted.
"""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Callable
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

TAG = "primacy:cluster"
USABLE = ("create-complete", "update-in-progress", "update-complete", "update-failed")
CREATING, DELETING = "create-in-progress", "delete-in-progress"
STEP_S, PATIENCE_S, CONSISTENT_WITHIN_S = 2.0, 900.0, 60.0

Endpoint = dict[str, Any]


def endpoints(ec2: Any, vpc_id: str = "") -> list[Endpoint]:
    """Return the endpoints of the VPC, or of the region, except deleted ones."""
    narrowed = {"Filters": [{"Name": "vpc-id", "Values": [vpc_id]}]} if vpc_id else {}
    pages = ec2.get_paginator("describe_instance_connect_endpoints").paginate(**narrowed)
    listed = (one for page in pages for one in page["InstanceConnectEndpoints"])
    return [one for one in listed if one["State"] != "delete-complete"]


def is_ours(endpoint: Endpoint, cluster: str) -> bool:
    return {"Key": TAG, "Value": cluster} in endpoint.get("Tags", ())


def id_of(endpoint: Endpoint) -> str:
    return str(endpoint["InstanceConnectEndpointId"])


def create(ec2: Any, cluster: str, vpc_id: str, cidr: str, *subnets: str) -> dict[str, object]:
    """Start to create an endpoint, unless the VPC has one. One of ours that failed is replaced."""
    found = endpoints(ec2, vpc_id)
    if any(one["State"] in USABLE for one in found):
        return {"changed": False, "awaited": []}
    if coming := [id_of(one) for one in found if one["State"] == CREATING]:
        return {"changed": False, "awaited": coming}
    for one in found:
        if one["State"] != DELETING and is_ours(one, cluster):
            ec2.delete_instance_connect_endpoint(InstanceConnectEndpointId=id_of(one))
        if one["State"] == DELETING or is_ours(one, cluster):
            _wait_until(ec2, id_of(one), ("", "delete-complete", "delete-failed"))
    failed = {one["SubnetId"] for one in found if one["State"] == "create-failed"}
    subnet = min(subnets, key=lambda one: one in failed)
    try:
        made = _once_visible(
            ec2.create_instance_connect_endpoint,
            SubnetId=subnet,
            SecurityGroupIds=[_group(ec2, cluster, vpc_id, cidr)],
            PreserveClientIp=False,  # the hosts accept SSH only from the VPC's addresses
            TagSpecifications=_tags("instance-connect-endpoint", cluster),
        )
    except ClientError as error:
        if "LimitExceeded" not in error.response["Error"]["Code"]:
            raise
        there = ", ".join(f"{id_of(one)} in {one['VpcId']} ({one['State']})" for one in endpoints(ec2))
        raise SystemExit(
            f"ConnectEndpointQuota: EC2 creates no Instance Connect Endpoint in {vpc_id}:"
            f" {error.response['Error']['Message']} The region has {there or 'none'}. HINT: delete one that"
            " failed or is unused (aws ec2 delete-instance-connect-endpoint), and run this playbook again."
        ) from error
    return {"changed": True, "awaited": [id_of(made["InstanceConnectEndpoint"])]}


def delete(ec2: Any, cluster: str, vpc_id: str, *subnets: str) -> dict[str, object]:
    """Start to delete our endpoint. Exits if another one keeps a subnet from being deleted."""
    changed, awaited = False, []
    for one in endpoints(ec2, vpc_id):
        name, ours = id_of(one), is_ours(one, cluster)
        if not ours and one["SubnetId"] not in subnets:
            continue
        awaited.append(name)
        if one["State"] == DELETING:
            continue
        if not ours:
            raise SystemExit(
                f"ConnectEndpointInTheWay: {name} was not created for '{cluster}' and is kept, so its subnet"
                f" {one['SubnetId']} cannot be deleted. HINT: aws ec2 delete-instance-connect-endpoint"
                f" --region {ec2.meta.region_name} --instance-connect-endpoint-id {name}, then run this"
                " playbook again."
            )
        if one["State"].endswith("-in-progress"):
            _wait_until(ec2, name, ("create-complete", "create-failed", "update-complete", "update-failed"))
        ec2.delete_instance_connect_endpoint(InstanceConnectEndpointId=name)
        changed = True
    return {"changed": changed, "awaited": awaited}


def state(ec2: Any, name: str) -> tuple[str, str]:
    """Return the endpoint's state and message, both empty if EC2 does not list it."""
    by_id = [{"Name": "instance-connect-endpoint-id", "Values": [name]}]
    found = ec2.describe_instance_connect_endpoints(Filters=by_id)["InstanceConnectEndpoints"]
    return (found[0]["State"], found[0].get("StateMessage", "")) if found else ("", "")


def _group(ec2: Any, cluster: str, vpc_id: str, cidr: str) -> str:
    """Return the ID of the endpoint's security group, which allows nothing but SSH into the VPC."""
    name = f"{cluster}-connect"
    filters = [{"Name": "vpc-id", "Values": [vpc_id]}, {"Name": "group-name", "Values": [name]}]
    found = ec2.describe_security_groups(Filters=filters)["SecurityGroups"] or [
        ec2.create_security_group(
            GroupName=name,
            Description="SSH from the Instance Connect Endpoint into the VPC",
            VpcId=vpc_id,
            TagSpecifications=_tags("security-group", cluster),
        )
    ]
    group = str(found[0]["GroupId"])
    ssh = {"IpProtocol": "tcp", "FromPort": 22, "ToPort": 22, "IpRanges": [{"CidrIp": cidr}]}
    everything = {"IpProtocol": "-1", "IpRanges": [{"CidrIp": "0.0.0.0/0"}]}
    for change, rule in (
        (ec2.authorize_security_group_egress, ssh),
        (ec2.revoke_security_group_egress, everything),
    ):
        try:
            _once_visible(change, GroupId=group, IpPermissions=[rule])
        except ClientError as error:  # an earlier run may have made this change
            if error.response["Error"]["Code"] not in (
                "InvalidPermission.Duplicate",
                "InvalidPermission.NotFound",
            ):
                raise
    return group


def _tags(kind: str, cluster: str) -> list[dict[str, object]]:
    tags = [{"Key": TAG, "Value": cluster}, {"Key": "Name", "Value": f"{cluster}-connect"}]
    return [{"ResourceType": kind, "Tags": tags}]


def _once_visible(call: Callable[..., Any], **parameters: object) -> Any:
    """Repeat the call while EC2 does not yet know a security group or subnet that was just created."""
    deadline = time.monotonic() + CONSISTENT_WITHIN_S
    while True:
        try:
            return call(**parameters)
        except ClientError as error:
            early = error.response["Error"]["Code"] in ("InvalidGroup.NotFound", "InvalidSubnetID.NotFound")
            if not early or time.monotonic() > deadline:
                raise
        time.sleep(STEP_S)


def _wait_until(ec2: Any, name: str, states: tuple[str, ...]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while (found := state(ec2, name)[0]) not in states:
        if time.monotonic() > deadline:
            raise SystemExit(
                f"ConnectEndpointBusy: {name} is still {found or 'unlisted'} after {PATIENCE_S:g} s."
                " HINT: run this playbook again."
            )
        time.sleep(STEP_S)  # EC2 sends no notification


def main(verb: str, region: str, *words: str) -> str:
    ec2 = boto3.client("ec2", region_name=region, config=Config(retries={"mode": "standard"}))
    if verb == "state":
        return " ".join(state(ec2, *words)).strip()
    return json.dumps(create(ec2, *words) if verb == "create" else delete(ec2, *words))


if __name__ == "__main__":
    print(main(*sys.argv[1:]))
