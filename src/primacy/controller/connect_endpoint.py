"""Create a cluster's EC2 Instance Connect Endpoint, for which amazon.aws has no module.

Usage: connect_endpoint create REGION CLUSTER VPC_ID SUBNET_ID…, the preferred subnet first
Prints {"changed", "awaited"}: the IDs of the endpoints that EC2 is still working on.
       connect_endpoint state REGION ID. Prints the state and EC2's message; nothing for an unlisted endpoint.

A VPC can have one endpoint, so an existing one is used as it is. primacy.controller.network decides when to
delete it.
"""

from __future__ import annotations

import json
import sys
import time
from functools import partial
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

from primacy.common.ownership import Owner
from primacy.controller.network.vpc import CONNECT, GROUP, STEP_S, Part, Vpc, listed, once_visible, tagged

USABLE = ("create-complete", "update-in-progress", "update-complete", "update-failed")
CREATING, DELETING = "create-in-progress", "delete-in-progress"
PATIENCE_S = 900.0

Endpoint = dict[str, Any]


def endpoints(ec2: Any, vpc_id: str = "") -> list[Endpoint]:
    """Return the endpoints of the VPC, or of the region, except deleted ones."""
    narrowed = {"Filters": [{"Name": "vpc-id", "Values": [vpc_id]}]} if vpc_id else {}
    pages = ec2.get_paginator("describe_instance_connect_endpoints").paginate(**narrowed)
    found = (one for page in pages for one in page["InstanceConnectEndpoints"])
    return [one for one in found if one["State"] != "delete-complete"]


def is_ours(endpoint: Endpoint, owner: Owner) -> bool:
    return Part(CONNECT, id_of(endpoint), endpoint).is_from(owner)


def id_of(endpoint: Endpoint) -> str:
    return str(endpoint["InstanceConnectEndpointId"])


def create(ec2: Any, owner: Owner, vpc_id: str, *subnets: str) -> dict[str, object]:
    """Start to create an endpoint, unless the VPC has one. One of ours that failed is replaced."""
    found = endpoints(ec2, vpc_id)
    if any(one["State"] in USABLE for one in found):
        return {"changed": False, "awaited": []}
    if coming := [id_of(one) for one in found if one["State"] == CREATING]:
        return {"changed": False, "awaited": coming}
    for one in found:
        if one["State"] != DELETING and is_ours(one, owner):
            ec2.delete_instance_connect_endpoint(InstanceConnectEndpointId=id_of(one))
        if one["State"] == DELETING or is_ours(one, owner):
            _wait_until(ec2, id_of(one), ("", "delete-complete", "delete-failed"))
    failed = {one["SubnetId"] for one in found if one["State"] == "create-failed"}
    subnet = min(subnets, key=lambda one: one in failed)
    try:
        made = once_visible(
            ec2.create_instance_connect_endpoint,
            SubnetId=subnet,
            SecurityGroupIds=[_group(ec2, owner, vpc_id)],
            PreserveClientIp=False,  # the hosts accept SSH only from the VPC's addresses
            TagSpecifications=tagged("instance-connect-endpoint", owner, f"{owner.cluster}-connect"),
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


def delete(ec2: Any, name: str) -> None:
    """Start to delete an endpoint. EC2 accepts that only while it is not working on it."""
    found = state(ec2, name)[0]
    if found in (DELETING, "delete-complete", ""):
        return
    if found.endswith("-in-progress"):
        _wait_until(ec2, name, ("create-complete", "create-failed", "update-complete", "update-failed"))
    ec2.delete_instance_connect_endpoint(InstanceConnectEndpointId=name)


def state(ec2: Any, name: str) -> tuple[str, str]:
    """Return the endpoint's state and message, both empty if EC2 does not list it."""
    by_id = [{"Name": "instance-connect-endpoint-id", "Values": [name]}]
    found = ec2.describe_instance_connect_endpoints(Filters=by_id)["InstanceConnectEndpoints"]
    return (found[0]["State"], found[0].get("StateMessage", "")) if found else ("", "")


def _group(ec2: Any, owner: Owner, vpc_id: str) -> str:
    """Return the ID of the endpoint's security group, which allows nothing but SSH into the VPC."""
    name = f"{owner.cluster}-connect"
    named = listed(ec2, GROUP, {"vpc-id": [vpc_id], "group-name": [name]})
    # EC2 refuses to create the group if a foreign one has its name.
    found = [one.fields for one in named if one.is_from(owner)] or [
        ec2.create_security_group(
            GroupName=name,
            Description="SSH from the Instance Connect Endpoint into the VPC",
            VpcId=vpc_id,
            TagSpecifications=tagged("security-group", owner, name),
        )
    ]
    group = str(found[0]["GroupId"])
    ssh = {"IpProtocol": "tcp", "FromPort": 22, "ToPort": 22}
    everything = {"IpProtocol": "-1", "IpRanges": [{"CidrIp": "0.0.0.0/0"}]}
    tags = tagged("security-group-rule", owner)
    authorize = partial(ec2.authorize_security_group_egress, TagSpecifications=tags)
    changes = [(authorize, ssh | {"IpRanges": [{"CidrIp": block}]}) for block in Vpc(ec2, vpc_id).blocks()]
    for change, rule in (*changes, (ec2.revoke_security_group_egress, everything)):
        try:
            once_visible(change, GroupId=group, IpPermissions=[rule])
        except ClientError as error:  # an earlier run may have made this change
            if error.response["Error"]["Code"] not in (
                "InvalidPermission.Duplicate",
                "InvalidPermission.NotFound",
            ):
                raise
    return group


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
    return json.dumps(create(ec2, Owner.from_environment(words[0], region), *words[1:]))


if __name__ == "__main__":
    print(main(*sys.argv[1:]))
