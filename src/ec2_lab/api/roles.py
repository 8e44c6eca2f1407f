"""IAM's roles and policies: what they permit, and the limits that moto lacks.

Simulated:
- [documented] a role with a permissions boundary may do only what its policies and the boundary both allow
  <IAM user guide: permissions boundaries>
- [documented] without white space, a role's inline policies have at most 10,240 characters together, a
  managed policy 6,144, and a trust policy 2,048: LimitExceeded <IAM user guide: IAM and AWS STS quotas>
- [documented] a role has at most 10 managed policies <IAM user guide: IAM and AWS STS quotas>
- [documented] the name of a role, an instance profile or a policy is unique in the account, whatever its case
  and its path: EntityAlreadyExists <IAM user guide: IAM identifiers>
- [documented] a path begins and ends with a slash <IAM API: CreateRole>
- [documented] a boundary that is no existing policy: NoSuchEntity <IAM API: PutRolePermissionsBoundary>
- [documented] deleting a policy that is attached or has older versions: DeleteConflict <IAM API:
  DeletePolicy>
- [assumed] AWS managed policies have the text that moto ships
"""

from __future__ import annotations

import json
import re
from dataclasses import dataclass
from functools import cache
from typing import Any

from moto import backends as moto_backends

from ec2_lab.api import ACCOUNT
from ec2_lab.api.answers import Refused
from ec2_lab.api.calls import Call
from ec2_lab.api.policies import Decision, Request, decide, several, within

INLINE_CHARS_MAX, MANAGED_CHARS_MAX, TRUST_CHARS_MAX = 10_240, 6_144, 2_048
ATTACHED_MAX = 10


@dataclass(frozen=True, slots=True)
class Permissions:
    """The statements of a role's policies, and of its boundary if it has one."""

    statements: list[dict[str, Any]]
    boundary: list[dict[str, Any]] | None = None

    def decide(self, request: Request) -> Decision:
        return within(self.boundary, decide(self.statements, request), request)


def backend() -> Any:
    return moto_backends.get_backend("iam")[ACCOUNT]["aws"]


def find(name: str) -> Any | None:
    return next((role for role in list(backend().roles.values()) if role.name == name), None)


def permissions_of(role_name: str) -> Permissions:
    """Return what the role may do: nothing if it was deleted."""
    role = find(role_name)
    if role is None:
        return Permissions([])
    documents = [*role.policies.values(), *map(_document, role.managed_policies.values())]
    boundary = backend().managed_policies.get(role.permissions_boundary_arn)
    return Permissions(_statements(documents), _statements([_document(boundary)]) if boundary else None)


def passing(role_arn: str, service: str) -> Request:
    return Request("iam:PassRole", role_arn, {"iam:passedtoservice": (f"{service}.amazonaws.com",)})


def check(call: Call) -> None:
    """Raise Refused if IAM would reject the call."""
    given, role = call.params, find(call.params.get("RoleName", ""))
    for arn in filter(None, map(given.get, ("PolicyArn", "PermissionsBoundary"))):
        _load_if_of_aws(arn)
    if (boundary := given.get("PermissionsBoundary")) and boundary not in backend().managed_policies:
        raise Refused("NoSuchEntity", f"Scope ARN: {boundary} does not exist or is not attachable.", 404)
    if not re.fullmatch(r"/|/[!-~]{1,510}/", given.get("Path", "/")):
        raise Refused("ValidationError", "The specified value for path must begin and end with /.")
    _check_name(call)
    size = _chars(given.get("PolicyDocument") or given.get("AssumeRolePolicyDocument", ""))
    if call.action == "PutRolePolicy" and role:
        others = (text for name, text in role.policies.items() if name != given.get("PolicyName"))
        if size + sum(map(_chars, others)) > INLINE_CHARS_MAX:
            raise _limit(f"Maximum policy size of {INLINE_CHARS_MAX} bytes exceeded for role {role.name}")
    if call.action in ("CreatePolicy", "CreatePolicyVersion") and size > MANAGED_CHARS_MAX:
        raise _limit(f"Cannot exceed quota for PolicySize: {MANAGED_CHARS_MAX}")
    if call.action in ("CreateRole", "UpdateAssumeRolePolicy") and size > TRUST_CHARS_MAX:
        raise _limit(f"Cannot exceed quota for ACLSizePerRole: {TRUST_CHARS_MAX}")
    attached = {*role.managed_policies, given.get("PolicyArn")} if role else set()
    if call.action == "AttachRolePolicy" and len(attached) > ATTACHED_MAX:
        raise _limit(f"Cannot exceed quota for PoliciesPerRole: {ATTACHED_MAX}")
    if call.action == "DeletePolicy" and (policy := backend().managed_policies.get(given.get("PolicyArn"))):
        bounds = any(one.permissions_boundary_arn == policy.arn for one in backend().roles.values())
        if policy.attachment_count or bounds or len(policy.versions) > 1:
            raise Refused("DeleteConflict", "Cannot delete a policy that is attached or has versions.", 409)


def _check_name(call: Call) -> None:
    kind, iam = call.action.removeprefix("Create"), backend()
    kept = {"Role": iam.roles, "InstanceProfile": iam.instance_profiles, "Policy": iam.managed_policies}
    if kind not in kept:
        return
    name = call.params.get(f"{kind}Name", "")
    if any(one.name.lower() == name.lower() and ACCOUNT in one.arn for one in kept[kind].values()):
        raise Refused("EntityAlreadyExists", f"{kind} with name {name} already exists.", 409)


def _load_if_of_aws(arn: str) -> None:
    """Load an AWS managed policy when it is first named, because loading them all takes seconds."""
    from moto.iam.models import AWSManagedPolicy

    name = arn.rpartition("/")[2]
    if ":aws:policy/" in arn and arn not in backend().managed_policies and name in _of_aws():
        policy = AWSManagedPolicy.from_data(name, ACCOUNT, "aws", _of_aws()[name])
        backend().managed_policies[policy.arn] = policy


@cache
def _of_aws() -> Any:
    from moto.iam.aws_managed_policies import aws_managed_policies_data

    return json.loads(aws_managed_policies_data)


def _document(policy: Any) -> Any:
    return next(one.document for one in policy.versions if one.version_id == policy.default_version_id)


def _statements(documents: list[Any]) -> list[dict[str, Any]]:
    parsed = (json.loads(one) if isinstance(one, str) else one for one in documents)
    return [statement for one in parsed for statement in several(one.get("Statement", []))]


def _chars(document: str) -> int:
    return len("".join(document.split()))


def _limit(message: str) -> Refused:
    return Refused("LimitExceeded", message, 409)
