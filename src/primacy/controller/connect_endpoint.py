"""Create a cluster's EC2 Instance Connect Endpoint, for which amazon.aws has no module.

A VPC can have one, so an existing one is used as it is, and ours leaves a zone only by being deleted first.
primacy.controller.network decides when to delete it for good.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from botocore.exceptions import ClientError

from primacy.controller import aws, diff, program
from primacy.controller.aws import code_of, items, once_visible, unless, where
from primacy.controller.network.vpc import CONNECT, GROUP, Part, Vpc, listed, tagged
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner
from primacy_base.common.wait import poll
from primacy_base.inventory.ec2_states import USABLE_ENDPOINTS

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import Ec2InstanceConnectEndpointTypeDef, IpPermissionTypeDef

CREATING = "create-in-progress"
DELETING = "delete-in-progress"
PATIENCE_S = 900.0
JUMP_HINT = (
    "add your public address to primacy_ssh_cidrs, and run `primacy access` (docs/how-to/lost-zone.md)."
)


def endpoints(ec2: EC2Client, vpc_id: str = "") -> list[Ec2InstanceConnectEndpointTypeDef]:
    """Return the endpoints of the VPC, or of the region, except deleted ones."""
    filters = [where("vpc-id", vpc_id)] if vpc_id else []
    pages = ec2.get_paginator("describe_instance_connect_endpoints").paginate(Filters=filters)
    found = items(pages, lambda page: page.get("InstanceConnectEndpoints"))
    return [one for one in found if one["State"] != "delete-complete"]


def is_ours(endpoint: Ec2InstanceConnectEndpointTypeDef, owner: Owner) -> bool:
    return Part(CONNECT, id_of(endpoint), endpoint).is_from(owner)


def id_of(endpoint: Ec2InstanceConnectEndpointTypeDef) -> str:
    return str(endpoint["InstanceConnectEndpointId"])


def create(ec2: EC2Client, owner: Owner, vpc_id: str, *subnets: str, dry: bool = False) -> dict[str, object]:
    """Start to create an endpoint, unless the VPC has one. One of ours that failed is replaced."""
    found = endpoints(ec2, vpc_id)
    if any(one["State"] in USABLE_ENDPOINTS for one in found):
        return {"changed": False, "awaited": []}
    if coming := [id_of(one) for one in found if one["State"] == CREATING]:
        return {"changed": False, "awaited": coming}
    diff.creation(f"Instance Connect Endpoint {owner.cluster}-connect")
    if dry:
        return {"changed": True, "awaited": []}
    for one in found:
        if one["State"] != DELETING and is_ours(one, owner):
            ec2.delete_instance_connect_endpoint(InstanceConnectEndpointId=id_of(one))
        if one["State"] == DELETING or is_ours(one, owner):
            _wait_until(ec2, id_of(one), ("", "delete-complete", "delete-failed"))
    failed = {one["SubnetId"] for one in found if one["State"] == "create-failed"}
    subnet = min(subnets, key=lambda one: one in failed)
    try:
        created = once_visible(
            ec2.create_instance_connect_endpoint,
            SubnetId=subnet,
            SecurityGroupIds=[_group(ec2, owner, vpc_id)],
            PreserveClientIp=False,  # the hosts accept SSH only from the VPC's addresses
            TagSpecifications=tagged("instance-connect-endpoint", owner, f"{owner.cluster}-connect"),
        )
    except ClientError as error:
        if "LimitExceeded" not in code_of(error):
            raise
        existing = ", ".join(f"{id_of(one)} in {one['VpcId']} ({one['State']})" for one in endpoints(ec2))
        raise Failure(
            "ConnectEndpointQuota",
            f"EC2 creates no Instance Connect Endpoint in {vpc_id}: {error.response['Error']['Message']} The"
            f" region has {existing or 'none'}.",
            "delete one that failed or is unused (aws ec2 delete-instance-connect-endpoint), and repeat"
            " the command.",
        ) from error
    return {"changed": True, "awaited": [id_of(created["InstanceConnectEndpoint"])]}


def evacuate(ec2: EC2Client, owner: Owner, request: dict[str, Any]) -> dict[str, object] | None:
    """Delete our endpoint if its zone is avoided. Returns the step's result if none can be created yet.

    EC2 may be unable to delete it while the zone is lost. With jump hosts, that is only a warning.
    """
    for one in endpoints(ec2, request["vpc_id"]):
        zone = one.get("AvailabilityZone")
        if zone not in request.get("avoided", ()):
            continue

        name = id_of(one)
        where_it_is = f"the Instance Connect Endpoint {name} is in the avoided zone {zone}"
        if not is_ours(one, owner) or not request["subnets"]:
            why = "no other subnet can take it" if is_ours(one, owner) else "it is not this cluster's"
            hint = f"move it yourself, or {JUMP_HINT}"
            program.warn(Failure("ConnectEndpointNotMoved", f"{where_it_is}, but {why}.", hint))
            return {"changed": False, "awaited": []}

        diff.change(f"Instance Connect Endpoint {owner.cluster}-connect", "zone", zone, "another")
        if request.get("dry"):
            return {"changed": True, "awaited": []}
        if not request.get("has_jump_hosts"):
            _await_deletion(ec2, name, where_it_is)
            continue

        is_busy = one["State"].endswith("-in-progress")
        refusal = "" if is_busy else _try_to_delete(ec2, name)
        message = f"{where_it_is}. {refusal} SSH uses the jump hosts until EC2 has deleted it."
        hint = "run `primacy access` later, which creates the new endpoint."
        program.warn(Failure("ConnectEndpointNotMoved", message, hint))
        return {"changed": not (is_busy or refusal), "awaited": []}
    return None


def _try_to_delete(ec2: EC2Client, name: str) -> str:
    """Start the deletion. Returns a sentence with the reason if that fails."""
    try:
        delete(ec2, name)
    except aws.ERRORS as error:
        return f"Deleting it failed: {str(error).removesuffix('.')}."
    return ""


def _await_deletion(ec2: EC2Client, name: str, where_it_is: str) -> None:
    found = state(ec2, name)[0]
    if refusal := _try_to_delete(ec2, name):
        raise Failure("ConnectEndpointNotMoved", f"{where_it_is}. {refusal}", JUMP_HINT)

    for _ in poll(PATIENCE_S, aws.STEP_S):
        previous = found
        found = state(ec2, name)[0]
        if found in ("", "delete-complete"):
            return
        if found == "delete-failed" and found != previous:  # or it is an earlier run's failure
            break
    message = f"{where_it_is}, and EC2 has not deleted it ({found}). The VPC can have no second one."
    raise Failure("ConnectEndpointNotMoved", message, JUMP_HINT)


def delete(ec2: EC2Client, name: str) -> None:
    """Start to delete an endpoint. EC2 accepts that only while it is not working on it."""
    found = state(ec2, name)[0]
    if found in (DELETING, "delete-complete", ""):
        return
    if found.endswith("-in-progress"):
        _wait_until(ec2, name, ("create-complete", "create-failed", "update-complete", "update-failed"))
    ec2.delete_instance_connect_endpoint(InstanceConnectEndpointId=name)


def state(ec2: EC2Client, name: str) -> tuple[str, str]:
    """Return the endpoint's state and message, both empty if EC2 does not list it."""
    by_id = [where("instance-connect-endpoint-id", name)]
    found = ec2.describe_instance_connect_endpoints(Filters=by_id)["InstanceConnectEndpoints"]
    return (found[0]["State"], found[0].get("StateMessage", "")) if found else ("", "")


def _group(ec2: EC2Client, owner: Owner, vpc_id: str) -> str:
    """Return the ID of the endpoint's security group, which allows nothing but SSH into the VPC."""
    name = f"{owner.cluster}-connect"
    named = listed(ec2, GROUP, {"vpc-id": [vpc_id], "group-name": [name]})
    # EC2 refuses to create the group if a foreign one has its name.
    found = [one.id for one in named if one.is_from(owner)] or [
        ec2.create_security_group(
            GroupName=name,
            Description="SSH from the Instance Connect Endpoint into the VPC",
            VpcId=vpc_id,
            TagSpecifications=tagged("security-group", owner, name),
        )["GroupId"]
    ]
    group = found[0]

    def change(call: Callable[[], object]) -> None:
        # Either error means that an earlier run has done it.
        unless(lambda: once_visible(call), "InvalidPermission.Duplicate", "InvalidPermission.NotFound")

    tags = tagged("security-group-rule", owner)
    for block in Vpc(ec2, vpc_id).blocks():
        ssh: IpPermissionTypeDef = {
            "IpProtocol": "tcp",
            "FromPort": 22,
            "ToPort": 22,
            "IpRanges": [{"CidrIp": block}],
        }
        change(
            partial(
                ec2.authorize_security_group_egress,
                GroupId=group,
                IpPermissions=[ssh],
                TagSpecifications=tags,
            )
        )
    everything: IpPermissionTypeDef = {"IpProtocol": "-1", "IpRanges": [{"CidrIp": "0.0.0.0/0"}]}
    change(partial(ec2.revoke_security_group_egress, GroupId=group, IpPermissions=[everything]))
    return group


def _wait_until(ec2: EC2Client, name: str, states: tuple[str, ...]) -> None:
    for _ in poll(PATIENCE_S, aws.STEP_S):
        if (found := state(ec2, name)[0]) in states:
            return
    message = f"{name} is still {found or 'unlisted'} after {PATIENCE_S:g} s."
    raise Failure("ConnectEndpointBusy", message, "repeat the command.")


def main(step: str, region: str, **request: Any) -> object:
    """`create` takes the preferred subnet first, and returns as `awaited` what EC2 is still working on."""
    ec2 = aws.client("ec2", region)
    if step == "state":
        return " ".join(state(ec2, request["id"])).strip()
    owner = Owner.from_environment(request["cluster"], region)
    if result := evacuate(ec2, owner, request):
        return result
    return create(ec2, owner, request["vpc_id"], *request["subnets"], dry=request.get("dry", False))


if __name__ == "__main__":
    program.run(main)
