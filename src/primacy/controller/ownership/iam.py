"""Finds the instances' IAM roles and profiles, the key pair, and the instances with their volumes."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING, Any

from botocore.exceptions import ClientError

from primacy.controller import aws, threads
from primacy.controller.aws import Client, code_of, unless, where
from primacy_base.common.ownership import (
    CLUSTER,
    REGION,
    Owner,
    Resource,
    Standing,
    Tags,
    tag_list,
    tags_from,
)

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import InstanceTypeDef, TagTypeDef
    from mypy_boto3_iam import IAMClient
    from mypy_boto3_iam.type_defs import InstanceProfileTypeDef, RoleTypeDef

ROLES = ("db", "mon", "host")  # the names' suffixes; `host` serves NAT, application and quorum hosts
MISSING = "NoSuchEntity"
REMEDY = "set primacy_iam_prefix to a name that is unique in the account, such as {cluster}-{region}."
# Per released role: an inline policy, and the service whose ARN in it has the cluster's region.
RELEASED_POLICIES = {"db": ("failover-agent", "dynamodb"), "mon": ("alertmanager", "sns")}


def resources(client: Client, owner: Owner, request: dict[str, Any]) -> Iterator[Resource]:
    """`request` has the `prefix` of the names, and the suffixes of the `roles` that the inventory needs."""
    remedy = REMEDY.format(cluster=owner.cluster, region=owner.region)
    iam, ec2 = client("iam"), client("ec2")
    finders = (
        _roles(iam, owner, request, remedy),
        _key_pairs(ec2, request["prefix"], remedy),
        _instances(ec2, owner),
    )
    for found in threads.each(list, finders):
        yield from found


def _key_pairs(ec2: EC2Client, name: str, remedy: str) -> Iterator[Resource]:
    for key in ec2.describe_key_pairs(Filters=[where("key-name", name)])["KeyPairs"]:
        yield _in_ec2(ec2, "key pair", key["KeyName"], key["KeyPairId"], key.get("Tags"), remedy=remedy)


def find_role(iam: IAMClient, name: str) -> RoleTypeDef | None:
    return unless(lambda: iam.get_role(RoleName=name)["Role"], MISSING)


def find_profile(iam: IAMClient, name: str) -> InstanceProfileTypeDef | None:
    return unless(lambda: iam.get_instance_profile(InstanceProfileName=name)["InstanceProfile"], MISSING)


def inline_policy(iam: IAMClient, role: str, name: str) -> object:
    """Return the document, which botocore has parsed, or None if there is no such policy."""
    return unless(lambda: iam.get_role_policy(RoleName=role, PolicyName=name)["PolicyDocument"], MISSING)


def _roles(iam: IAMClient, owner: Owner, request: dict[str, Any], remedy: str) -> Iterator[Resource]:
    """Yield roles and profiles. One that the inventory no longer needs counts if it is ours, and readable."""
    region = ""  # of the nodes' role, which releases created first and deleted last
    for suffix in ROLES:
        name = f"{request['prefix']}-{suffix}"
        is_needed = suffix in request["roles"]
        try:
            role = find_role(iam, name)
            profile = find_profile(iam, name)
            role_tags = tags_from(role.get("Tags")) if role else {}
            role_region = ""
            if role_tags.get(CLUSTER) == owner.cluster:
                role_region = role_tags.get(REGION) or region or _region_in_policy(iam, name, suffix)
        except ClientError as error:
            if is_needed or code_of(error) != "AccessDenied":
                raise
            continue

        region = region or role_region
        named = []
        if role:
            add = partial(_tag_role, iam, name)
            named.append(Resource("IAM role", name, role_tags, add, remedy, implied_tags=_region_tag(region)))
        if profile:
            add = partial(_tag_profile, iam, name)
            tags = tags_from(profile.get("Tags"))
            implied = _region_tag(role_region or region)
            named.append(Resource("instance profile", name, tags, add, remedy, implied_tags=implied))
        yield from (one for one in named if is_needed or one.standing(owner) is Standing.OURS)


def _region_tag(region: str) -> Tags:
    return {REGION: region} if region else {}


def _region_in_policy(iam: IAMClient, role: str, suffix: str) -> str:
    """Return the region of a released role, or an empty string if its run ended before it got a policy."""
    if suffix not in RELEASED_POLICIES:
        return ""
    policy, service = RELEASED_POLICIES[suffix]
    document = inline_policy(iam, role, policy)
    found = re.search(rf"arn:[a-z-]+:{service}:([a-z0-9-]+):", json.dumps(document))
    return found[1] if found else ""


def _instances(ec2: EC2Client, owner: Owner) -> Iterator[Resource]:
    tagged = where(f"tag:{CLUSTER}", owner.cluster)
    remedy = f"if it belongs to this cluster, set its tag {REGION} to {owner.region}; else remove {CLUSTER}."

    interfaces: list[str] = []
    for one in aws.instances(ec2, Filters=[tagged, aws.NOT_TERMINATED]):
        instance = _in_ec2(ec2, "instance", one["InstanceId"], one["InstanceId"], one["Tags"], remedy=remedy)
        yield instance
        if instance.standing(owner) is Standing.OURS:
            interfaces += _interfaces_that_end_with(one)

    attached = [
        _in_ec2(ec2, "volume", one["VolumeId"], one["VolumeId"], one["Tags"])
        for one in aws.volumes(ec2, tagged)
        if one["State"] not in ("deleting", "deleted")
    ]
    if interfaces:  # releases did not tag them
        implied = {CLUSTER: owner.cluster}
        for interface in aws.network_interfaces(ec2, where("network-interface-id", *interfaces)):
            name = interface["NetworkInterfaceId"]
            tags = interface.get("TagSet")
            attached.append(_in_ec2(ec2, "network interface", name, name, tags, implied_tags=implied))

    # These have no name that we need: a volume restored from another region's snapshot is in nobody's way.
    yield from (one for one in attached if one.standing(owner) is Standing.OURS)


def _interfaces_that_end_with(instance: InstanceTypeDef) -> Iterator[str]:
    for interface in instance["NetworkInterfaces"]:
        link = interface["Attachment"]
        if link["DeviceIndex"] == 0 and link["DeleteOnTermination"]:
            yield interface["NetworkInterfaceId"]


def _in_ec2(
    ec2: EC2Client, kind: str, name: str, resource_id: str, listed: list[TagTypeDef] | None, **more: Any
) -> Resource:
    def add_tags(tags: Tags) -> None:
        ec2.create_tags(Resources=[resource_id], Tags=tag_list(tags))

    return Resource(kind, name, tags_from(listed), add_tags, **more)


def _tag_role(iam: IAMClient, name: str, tags: Tags) -> None:
    iam.tag_role(RoleName=name, Tags=tag_list(tags))


def _tag_profile(iam: IAMClient, name: str, tags: Tags) -> None:
    iam.tag_instance_profile(InstanceProfileName=name, Tags=tag_list(tags))
