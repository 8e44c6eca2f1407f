"""Deletes a cluster's network after its instances, and keeps what others need.

Every step can be repeated after an interruption: the tags that give this cluster the right to delete a
resource are written first, and the record of its use is removed last.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any

from botocore.exceptions import ClientError

from primacy.controller import aws, connect_endpoint
from primacy.controller.aws import Client, code_of, unless
from primacy.controller.network import issuer_zones
from primacy.controller.network.dependents import Dependents
from primacy.controller.network.vpc import (
    ABANDONED,
    ACL,
    ADDRESS,
    CONNECT,
    ENDPOINT,
    GATEWAY,
    GROUP,
    INSTANCE,
    INTERFACE,
    NAT,
    SUBNET,
    TABLE,
    VPC,
    Part,
    listed,
    targets,
)
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner, tag_list
from primacy_base.common.wait import poll

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client

ZONE = "hosted zone"
ORDER = (ZONE, CONNECT, ENDPOINT, NAT, INTERFACE, ADDRESS, SUBNET, TABLE, GATEWAY, ACL, GROUP, VPC)
DELETED_WITHIN_S = 900.0  # gateways and endpoints take minutes
RELEASED_WITHIN_S = 120.0  # their interfaces and addresses may outlast them
_IN_USE = ("DependencyViolation", "InvalidIPAddress.InUse", "InvalidNetworkInterface.InUse", "AuthFailure")


def remove(dependents: Dependents, client: Client, *, dry: bool) -> dict[str, Any]:
    """Return {"changed", "deleted", "kept"}. With `dry`, change nothing."""
    kept = dependents.kept | _addresses_in_use(dependents)
    doomed = _in_order(dependents.held - kept.keys())
    changed = bool(doomed)

    if not dry:
        changed |= _hand_over(dependents)

        # Before any deletion, because a zone outlives its VPC and is found through it.
        if _ends_issuer_zones(dependents, doomed):
            for zone, is_kept in issuer_zones.remove(client("route53"), dependents.vpc):
                if is_kept:
                    kept[Part(ZONE, zone, {})] = ["others' records or VPCs"]
                else:
                    changed = True

        changed |= _withdraw_routes(dependents, doomed)
        kept |= _delete_all(dependents.vpc.ec2, doomed)
        changed |= _leave(dependents, [part for part in doomed if part not in kept])

    left_by = {part.creator for part in dependents.parts.values() if _is_left_by_another(dependents, part)}
    return {
        "changed": changed,
        "deleted": [f"{part.kind} {part.id}" for part in doomed if part not in kept],
        "kept": [{"kind": part.kind, "id": part.id, "needed_by": kept[part]} for part in _in_order(kept)],
        "left_by": sorted(left_by),
    }


def _in_order(parts: Iterable[Part]) -> list[Part]:
    """Sort resources so that each comes before those that it depends on."""
    return sorted(parts, key=lambda part: (ORDER.index(part.kind), part.id))


def _addresses_in_use(dependents: Dependents) -> dict[Part, list[str]]:
    """Return the cluster's Elastic IPs that an interface outside this VPC has, each with that interface."""
    in_use = {}
    for part in dependents.held:
        interface = part.fields.get("NetworkInterfaceId")
        if part.kind == ADDRESS and interface and interface not in dependents.parts:
            in_use[part] = [f"the network interface {interface}"]
    return in_use


def _ends_issuer_zones(dependents: Dependents, doomed: Collection[Part]) -> bool:
    """The zones are deleted with their endpoint, or by the last cluster if the endpoint is foreign."""
    is_last = not any(
        one.creator and not one.is_from(dependents.owner) for one in dependents.vpc.all(INSTANCE)
    )
    endpoints = dependents.vpc.endpoints("Interface", issuer_zones.SERVICE)
    return any(one in doomed or (is_last and not one.creator) for one in endpoints)


def _is_left_by_another(dependents: Dependents, part: Part) -> bool:
    is_used = dependents.owner.uses(part.tags) or part.kind == VPC
    return (
        is_used
        and dependents.is_abandoned(part)
        and part not in dependents.held
        and not part.is_from(dependents.owner)
    )


def _hand_over(dependents: Dependents) -> bool:
    """Record the clusters that depend on what is kept, and allow the last of them to delete it."""
    owner = dependents.owner
    changed = False
    for part in dependents.held:
        tags = {} if part.is_from(owner) else owner.user_tag()
        if part in dependents.kept:
            tags[ABANDONED] = "true"
            for cluster in dependents.successors(part):
                tags |= Owner(cluster, owner.region).user_tag()

        missing = {key: value for key, value in tags.items() if key not in part.tags}
        if missing:
            dependents.vpc.ec2.create_tags(Resources=[part.id], Tags=tag_list(missing))
            changed = True
    return changed


def _leave(dependents: Dependents, deleted: Collection[Part]) -> bool:
    """Remove this cluster's records, except where only its next teardown could delete the resource."""
    owner = dependents.owner
    inherited = dependents.reached(part for part in dependents.held if dependents.successors(part))
    without_successor = dependents.held - inherited

    leaving = []
    for part in dependents.parts.values():
        is_recorded = owner.uses(part.tags) or (part in dependents.held and not part.is_from(owner))
        if is_recorded and part not in deleted and part not in without_successor:
            leaving.append(part.id)

    if leaving:
        dependents.vpc.ec2.delete_tags(Resources=leaving, Tags=[{"Key": key} for key in owner.user_tag()])
    return bool(leaving)


def _withdraw_routes(dependents: Dependents, doomed: Collection[Part]) -> bool:
    """Take the cluster's default routes and gateway endpoints out of the tables whose users need none."""
    ec2 = dependents.vpc.ec2
    held = {part.id: part for part in dependents.held}

    changed = False
    for table in dependents.vpc.all(TABLE):
        for route in table["Routes"]:
            target = next((held[name] for name in targets(route) if name in held), None)
            if target:
                is_spare = _is_spare_route(dependents, table, target, doomed)
            else:
                is_spare = table in dependents.kept and route["State"] == "blackhole" and _is_orphan(route)
            if not is_spare:
                continue

            if target and target.kind == ENDPOINT:
                ec2.modify_vpc_endpoint(VpcEndpointId=target.id, RemoveRouteTableIds=[table.id])
            else:
                destination = {key: value for key, value in route.items() if key.startswith("Destination")}
                ec2.delete_route(RouteTableId=table.id, **destination)
            changed = True
    return changed


def _is_spare_route(dependents: Dependents, table: Part, target: Part, doomed: Collection[Part]) -> bool:
    """True if the table's route to one of the cluster's resources is unneeded, and would not go with them."""
    if target in doomed:
        return target.kind != ENDPOINT and table not in doomed  # an endpoint takes its routes along
    return target.kind in (NAT, ENDPOINT) and not dependents.routes_for_others(table, target)


def _is_orphan(route: dict[str, Any]) -> bool:
    """True for a route to the interface of a terminated instance. A stopped one is still named."""
    return bool(route.get("NetworkInterfaceId")) and not route.get("InstanceId")


def _delete_all(ec2: EC2Client, doomed: list[Part]) -> dict[Part, list[str]]:
    """Delete the resources, and return those that EC2 finds in use for a reason that no listing shows."""
    # These take minutes, and their interfaces block the deletion of the rest.
    slow = [part for part in doomed if part.kind in (CONNECT, ENDPOINT, NAT)]
    for part in slow:
        _delete(ec2, part)
    _await_deletion(ec2, slow)

    remaining = [part for part in doomed if part not in slow]
    for _ in poll(RELEASED_WITHIN_S, aws.STEP_S):
        in_use = _delete_unused(ec2, remaining)
        if not in_use:
            break
        remaining = list(in_use)
    return in_use


def _delete_unused(ec2: EC2Client, parts: Iterable[Part]) -> dict[Part, list[str]]:
    """Try each deletion once. Returns the resources that are in use, with EC2's reason."""
    in_use = {}
    for part in parts:
        try:
            _delete(ec2, part)
        except ClientError as error:
            if code_of(error) in _IN_USE:
                in_use[part] = [f"something else (EC2 says: {error.response['Error']['Message']})"]
            elif not code_of(error).endswith(".NotFound"):
                raise
    return in_use


def _delete(ec2: EC2Client, part: Part) -> None:
    if part.kind == CONNECT:
        connect_endpoint.delete(ec2, part.id)
    elif part.kind == ENDPOINT and part.state != "deleting":
        _delete_endpoint(ec2, part)
    elif part.kind == NAT and part.state not in ("deleting", "failed"):  # EC2 deletes a failed one
        ec2.delete_nat_gateway(NatGatewayId=part.id)
    elif part.kind == GATEWAY:
        _delete_gateway(ec2, part)
    elif part.kind == TABLE:
        _delete_route_table(ec2, part)
    elif part.kind == INTERFACE:
        ec2.delete_network_interface(NetworkInterfaceId=part.id)
    elif part.kind == ADDRESS:
        ec2.release_address(AllocationId=part.id)
    elif part.kind == SUBNET:
        ec2.delete_subnet(SubnetId=part.id)
    elif part.kind == ACL:
        ec2.delete_network_acl(NetworkAclId=part.id)
    elif part.kind == GROUP:
        ec2.delete_security_group(GroupId=part.id)
    elif part.kind == VPC:
        ec2.delete_vpc(VpcId=part.id)


def _delete_endpoint(ec2: EC2Client, part: Part) -> None:
    for failure in ec2.delete_vpc_endpoints(VpcEndpointIds=[part.id]).get("Unsuccessful", ()):
        error = failure["Error"]
        raise ClientError(
            {"Error": {"Code": error["Code"], "Message": error["Message"]}}, "DeleteVpcEndpoints"
        )


def _delete_gateway(ec2: EC2Client, part: Part) -> None:
    for link in part["Attachments"]:
        detach = partial(ec2.detach_internet_gateway, InternetGatewayId=part.id, VpcId=link["VpcId"])
        unless(detach, "Gateway.NotAttached")
    ec2.delete_internet_gateway(InternetGatewayId=part.id)


def _delete_route_table(ec2: EC2Client, part: Part) -> None:
    for link in part["Associations"]:
        detach = partial(ec2.disassociate_route_table, AssociationId=link["RouteTableAssociationId"])
        unless(detach, "InvalidAssociationID.NotFound")
    ec2.delete_route_table(RouteTableId=part.id)


def _await_deletion(ec2: EC2Client, parts: Iterable[Part]) -> None:
    for part in parts:
        here = {"vpc-id": [part["VpcId"]]}
        for left_s in poll(DELETED_WITHIN_S, aws.STEP_S):
            now = [one for one in listed(ec2, part.kind, here) if one == part and one.state != "failed"]
            if not now:
                break
            if now[0].state == "delete-failed" or left_s <= 0:
                raise Failure(
                    "ConnectEndpointNotDeleted" if part.kind == CONNECT else "NetworkNotDeleted",
                    f"the {part.kind} {part.id} is {now[0].state}; expected it to be deleted. The rest of the"
                    " network was kept.",
                    "repeat the command.",
                )
