"""Delete IAM roles that the caller has found to be the cluster's.

The module amazon.aws.iam_role can do this too, but prints a deprecation warning at every call.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

from primacy.controller import aws, program
from primacy_base.common.wait import call_with_retry

if TYPE_CHECKING:
    from mypy_boto3_iam import IAMClient

MISSING = "NoSuchEntity"


def delete_role(iam: IAMClient, name: str) -> None:
    """Delete a role and its inline policies. Managed policies and instance profiles only lose the role."""
    # IAM is eventually consistent, and may still list what was just removed.
    profile_pages = iam.get_paginator("list_instance_profiles_for_role").paginate(RoleName=name)
    for profile in aws.items(profile_pages, lambda page: page.get("InstanceProfiles")):
        profile_name = profile["InstanceProfileName"]
        aws.unless(
            partial(iam.remove_role_from_instance_profile, InstanceProfileName=profile_name, RoleName=name),
            MISSING,
        )

    inline_pages = iam.get_paginator("list_role_policies").paginate(RoleName=name)
    for policy_name in aws.items(inline_pages, lambda page: page.get("PolicyNames")):
        aws.unless(partial(iam.delete_role_policy, RoleName=name, PolicyName=policy_name), MISSING)

    attached_pages = iam.get_paginator("list_attached_role_policies").paginate(RoleName=name)
    for attached in aws.items(attached_pages, lambda page: page.get("AttachedPolicies")):
        aws.unless(partial(iam.detach_role_policy, RoleName=name, PolicyArn=attached["PolicyArn"]), MISSING)

    call_with_retry(partial(iam.delete_role, RoleName=name), _is_conflict, aws.VISIBLE_WITHIN_S, aws.STEP_S)


def _is_conflict(error: Exception) -> bool:
    return aws.code_of(error) == "DeleteConflict"


@aws.failing_as(
    "AwsCallFailed",
    "compare your permissions with `primacy iam-policy`, and repeat the command.",
    "could not delete the instances' IAM roles",
)
def main(region: str, names: Sequence[str], dry: bool) -> dict[str, list[str]]:
    iam = aws.client("iam", region)
    existing = [name for name in names if aws.unless(partial(iam.get_role, RoleName=name), MISSING)]
    if not dry:
        for name in existing:
            delete_role(iam, name)
    return {"changed": existing}


if __name__ == "__main__":
    program.run(main)
