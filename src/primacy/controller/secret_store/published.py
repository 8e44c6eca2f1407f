"""Finds the IAM policies and the parameters with which applications read their logins."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from primacy.controller.aws import items, unless
from primacy.controller.ownership.guard import is_ours
from primacy_base.common.ownership import CLUSTER, REGION, Owner, Resource, Tags, tag_list, tags_from

if TYPE_CHECKING:
    from mypy_boto3_iam import IAMClient
    from mypy_boto3_iam.type_defs import PolicyTypeDef
    from mypy_boto3_ssm import SSMClient
    from mypy_boto3_ssm.type_defs import ListTagsForResourceRequestTypeDef

_SECRET = re.compile(r':secretsmanager:([a-z0-9-]+):\d+:secret:(primacy/([^/"]+)/roles/([^"]+))-\?{6}"')


@dataclass(frozen=True, slots=True)
class Policy:
    resource: Resource
    listed: PolicyTypeDef  # as ListPolicies describes it
    document: Any
    secret: str  # the name of the secret that it allows to read

    @property
    def names_a_parameter(self) -> bool:
        return "ssm:GetParameter" in json.dumps(self.document)


def policy_name(iam_prefix: str, role: str) -> str:
    return f"primacy-{iam_prefix}.{role}"


def policy_path(iam_path: str, cluster: str) -> str:
    return f"{iam_path}primacy/{cluster}/"


def list_policies(iam: IAMClient) -> dict[str, PolicyTypeDef]:
    """Return the account's policies by lowercase name, which is unique whatever their paths."""
    pages = iam.get_paginator("list_policies").paginate(Scope="Local", PaginationConfig={"PageSize": 1000})
    found = items(pages, lambda page: page.get("Policies"))
    return {policy["PolicyName"].lower(): policy for policy in found}


def find_policy(iam: IAMClient, listed: PolicyTypeDef | None) -> Policy | None:
    """A released policy has no tags. Its name, its path and the secret in its document must agree."""
    if listed is None:
        return None
    arn = listed["Arn"]
    version = iam.get_policy_version(PolicyArn=arn, VersionId=listed["DefaultVersionId"])["PolicyVersion"]
    found = _SECRET.search(json.dumps(version["Document"]))
    region, secret, cluster, role = found.groups() if found else ("",) * 4
    is_released = listed["PolicyName"] == policy_name(cluster, role) and listed["Path"] == policy_path(
        "/", cluster
    )

    def add_tags(tags: Tags) -> None:
        iam.tag_policy(PolicyArn=arn, Tags=tag_list(tags))

    resource = Resource(
        "IAM policy",
        listed["PolicyName"],
        tags_from(iam.list_policy_tags(PolicyArn=arn)["Tags"]),
        add_tags,
        "IAM's names are unique in an account, so choose another primacy_iam_prefix.",
        implied_tags={CLUSTER: cluster, REGION: region} if is_released else {},
    )
    return Policy(resource, listed, version["Document"], secret)


def find_parameter(ssm: SSMClient, owner: Owner, secret: str, policy: Policy | None) -> Resource | None:
    """A released parameter has no tags, but its role's policy named it before it was created."""
    name = f"/{secret}"
    named: ListTagsForResourceRequestTypeDef = {"ResourceType": "Parameter", "ResourceId": name}
    is_named = policy and policy.names_a_parameter and is_ours(policy.resource, owner)

    def read_tags() -> Tags:
        return tags_from(ssm.list_tags_for_resource(**named)["TagList"])

    def add_tags(tags: Tags) -> None:
        ssm.add_tags_to_resource(**named, Tags=tag_list(tags))

    found = unless(read_tags, "InvalidResourceId", "ParameterNotFound")
    if found is None:
        return None
    return Resource(
        "parameter",
        name,
        found,
        add_tags,
        "remove the role from primacy_secrets_parameters, or choose another primacy_cluster.",
        implied_tags={CLUSTER: owner.cluster} if is_named else {},
    )
