"""Checks that the policies and security groups that the inventory names exist, and fit the cluster."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

from primacy.controller.aws import unless
from primacy.controller.ownership.iam import MISSING
from primacy.controller.preflight.findings import Finding, Problem

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_iam import IAMClient


def policies(iam: IAMClient, request: dict[str, Any]) -> list[Finding]:
    named = dict.fromkeys(request.get("iam_policies", ()), "primacy_iam_policies")
    if request.get("iam_boundary"):
        named[request["iam_boundary"]] = "primacy_iam_boundary"
    remedy = "`aws iam list-policies` shows the ARNs, which include each policy's path."
    return [
        Problem("PolicyMissing", setting, f"{arn} does not exist", "the ARN of a managed policy", remedy)
        for arn, setting in named.items()
        if not unless(partial(iam.get_policy, PolicyArn=arn), MISSING)
    ]


def security_groups(ec2: EC2Client, request: dict[str, Any], used_vpcs: set[str]) -> list[Finding]:
    """`used_vpcs` has the VPC of the cluster's instances, if there are any."""
    if not (ids := request.get("security_group_ids")):
        return []
    vpc = request["network"]["vpc_id"] or min(used_vpcs, default="")
    found = ec2.describe_security_groups(Filters=[{"Name": "group-id", "Values": ids}])["SecurityGroups"]
    vpcs = {group["GroupId"]: group["VpcId"] for group in found}
    return [
        Problem(
            "SecurityGroupUnfit",
            "primacy_security_group_ids",
            f"{group} is in {vpcs[group]}"
            if group in vpcs
            else f"{group} does not exist in {request['region']}",
            f"a security group in {vpc or 'the VPC of the cluster, which is yet to be created'}",
            "Name a group of that VPC."
            if vpc
            else "Set primacy_vpc_id, or add the group after the first run.",
        )
        for group in ids
        if vpcs.get(group) != vpc
    ]
