"""Finds the VPC and what is in it: the cluster's own, what it reuses of other clusters', and name clashes."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from primacy.controller.aws import Client
from primacy.controller.network import endpoints
from primacy.controller.network.vpc import (
    ACL,
    ADDRESS,
    CONNECT,
    ENDPOINT,
    GATEWAY,
    GROUP,
    NAT,
    SUBNET,
    TABLE,
    VPC,
    Part,
    Vpc,
    created_by,
    listed,
    targets,
)
from primacy_base.common.ownership import Owner, Resource, Tags, tag_list

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client

Request = dict[str, Any]  # roles/ownership/vars/main/network.yml


def resources(client: Client, owner: Owner, request: Request) -> Iterator[Resource]:
    if not request:
        return
    ec2 = client("ec2")

    def resource(part: Part, tags: Tags, **more: Any) -> Resource:
        name = part.fields.get("GroupName") or part.tags.get("Name") or part.fields.get("CidrBlock")
        return Resource(
            part.kind,
            f"{part.id} ({name})" if name else part.id,
            tags,
            lambda missing: ec2.create_tags(Resources=[part.id], Tags=tag_list(missing)),
            **more,
        )

    vpc = Vpc.of_cluster(ec2, owner, request["vpc_id"])
    inside = vpc.all(VPC, SUBNET, TABLE, ACL, GROUP, GATEWAY, NAT, ENDPOINT, CONNECT) if vpc else []
    for part, remedy in _clashes(ec2, vpc, owner, request):
        yield resource(part, part.creator_tags, remedy=remedy)
    if not vpc or not vpc.all(VPC):
        return
    named = {request["vpc_id"], *request["private"], *request["public"], *request["shared"]}
    for part in (*inside, *created_by(ec2, ADDRESS, owner)):
        if part.is_from(owner) and part.id not in named:
            yield resource(part, part.creator_tags)
    for part in dict.fromkeys(_reused(vpc, request)):
        if part.creator and not part.is_from(owner):
            # It gets only the record of this user. Its other tags are its creator's business.
            tags = {**owner.custom_tags, **part.tags}
            yield resource(part, tags, may_be_shared=True, implied_tags=owner.user_tag())


def _clashes(ec2: EC2Client, vpc: Vpc | None, owner: Owner, request: Request) -> Iterator[tuple[Part, str]]:
    """Yield the foreign resources that have a wanted name or CIDR block, each with its remedy."""
    namesakes = [] if request["vpc_id"] else listed(ec2, VPC, {"tag:Name": [owner.cluster]})
    for part in namesakes:
        # Beside the cluster's existing VPC, only one with the same block could be mistaken for it.
        if not part.is_from(owner) and (not vpc or request["cidr"] in Vpc(ec2, part.id).blocks()):
            yield (
                part,
                f"choose another primacy_cluster, or set primacy_vpc_id: {part.id} to build in that VPC.",
            )
    if not vpc or not vpc.all(VPC):
        return

    groups = {f"{owner.cluster}-{name}" for name in request["groups"]}
    if request["connect_endpoint"]:
        groups.add(f"{owner.cluster}-connect")
    cidrs = [] if request["private"] else request["private_cidrs"]
    if _needs_public_subnets(vpc, request) and not request["public"]:
        cidrs = [*cidrs, *request["public_cidrs"]]

    for part in vpc.all(SUBNET, GROUP, ACL):
        if part.is_from(owner):
            continue
        block = part.fields.get("CidrBlock")  # an IPv6-only subnet has none
        if part.kind == SUBNET and block and (taken := _overlapping(block, cidrs)):
            yield part, f"it overlaps {taken}; change primacy_private_cidrs or primacy_public_cidrs."
        elif part.kind == GROUP and part["GroupName"] in groups:
            yield part, "choose another primacy_cluster."
        elif part.kind == ACL and request["isolates"] and part.tags.get("Name") == f"{owner.cluster}-fence":
            yield part, "choose another primacy_cluster, or change the Name tag of that ACL."


def _overlapping(block: str, cidrs: list[str]) -> str:
    return ", ".join(c for c in cidrs if ipaddress.IPv4Network(c).overlaps(ipaddress.IPv4Network(block)))


def _needs_public_subnets(vpc: Vpc, request: Request) -> bool:
    if request["way_out"] == "nat-gateway" and request["private"]:
        return not all(map(vpc.has_egress, request["private"]))
    return bool(request["way_out"] != "endpoints")


def _reused(vpc: Vpc, request: Request) -> Iterator[Part]:
    """Yield the existing resources that the cluster will depend on, foreign ones included."""
    subnets = {*request["private"], *request["public"]}
    routed = {target for s in subnets for route in vpc.table_of(s)["Routes"] for target in targets(route)}
    ids = subnets | routed | set(request["shared"])
    yield from (part for part in vpc.all(SUBNET, TABLE, NAT, ENDPOINT, GATEWAY) if part.id in ids)
    if _needs_public_subnets(vpc, request):
        yield from vpc.all(GATEWAY)
    for service in request["services"]:
        yield from endpoints.usable(vpc, "Interface", service)
    if request["connect_endpoint"]:
        yield from vpc.all(CONNECT)
