"""Create the instances' IAM roles and instance profiles, or bring them in line with the inventory."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

from primacy.controller import aws, diff, program, threads
from primacy.controller.aws import items, once_visible, unless
from primacy.controller.ownership import attached
from primacy.controller.ownership.iam import REMEDY, find_profile, find_role, inline_policy
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner, Standing, tag_list, tags_from

if TYPE_CHECKING:
    from mypy_boto3_iam import IAMClient
    from mypy_boto3_iam.type_defs import CreateRoleRequestTypeDef, InstanceProfileTypeDef, RoleTypeDef

ATTACHED = "primacy:policies"
KEPT = ("backup", "volume-keys")  # our inline policies that a request may leave out
Change = tuple[str, Callable[[], object]]
Document = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Request:
    cluster: str
    region: str
    trust: Document
    # {name: {description, inline}}. An empty document in `inline` deletes that policy; others are kept.
    roles: Mapping[str, Mapping[str, Any]]
    unneeded: Sequence[str] = ()  # roles that are not created; one of ours follows boundary and policies
    path: str = "/"
    boundary: str = ""  # empty: a role keeps the one that it has
    policies: Sequence[str] = ()
    dry: bool = False


def apply(iam: IAMClient, owner: Owner, request: Request) -> list[str]:
    """Return what was changed. A foreign role or another path is refused before any change."""
    plans = [_needed(iam, owner, request, name) for name in request.roles]
    plans += [_unneeded(iam, owner, request, name) for name in request.unneeded]
    changes = [change for plan in threads.each(list, plans) for change in plan]
    if not request.dry:
        for _, make in changes:
            once_visible(make)
    return [text for text, _ in changes]


def _needed(iam: IAMClient, owner: Owner, request: Request, name: str) -> Iterator[Change]:
    role = find_role(iam, name)
    profile = find_profile(iam, name)
    for found in (role, profile):
        if found:
            _require_ours(owner, request, found)
    tags = tag_list(owner.tags())
    trust = json.dumps(request.trust)
    if not role:
        new: CreateRoleRequestTypeDef = {
            "RoleName": name,
            "Path": request.path,
            "Tags": tags,
            "Description": request.roles[name]["description"],
            "AssumeRolePolicyDocument": trust,
        }
        if request.boundary:
            new["PermissionsBoundary"] = request.boundary
        diff.creation(f"IAM role {name}")
        yield f"{name}: role", lambda: iam.create_role(**new)
    elif _plain(role["AssumeRolePolicyDocument"]) != _plain(request.trust):
        diff.change(f"IAM role {name}", "trust policy", role["AssumeRolePolicyDocument"], request.trust)
        yield f"{name}: trust", partial(iam.update_assume_role_policy, RoleName=name, PolicyDocument=trust)
    yield from inline_changes(iam, name, request.roles[name]["inline"], exists=bool(role))
    if role and request.dry:
        _report_other_policies(iam, request, name, role)
    yield from _governed(iam, request, name, role)
    if not profile:
        diff.creation(f"instance profile {name}")
        yield (
            f"{name}: profile",
            partial(iam.create_instance_profile, InstanceProfileName=name, Path=request.path, Tags=tags),
        )
    if not profile or not profile.get("Roles"):
        diff.change(f"instance profile {name}", "role", None, name)
        add = partial(iam.add_role_to_instance_profile, InstanceProfileName=name, RoleName=name)
        yield f"{name}: role in profile", add


def _report_other_policies(iam: IAMClient, request: Request, name: str, role: RoleTypeDef) -> None:
    """A controller that may not list them reports none."""
    present = unless(lambda: _attached_policies(iam, name), *aws.DENIED) or []
    plan = attached.plan(request.policies, present, tags_from(role.get("Tags")).get(ATTACHED, ""))
    for arn in sorted(set(present).difference(request.policies, plan.detach)):
        remedy = "add it to primacy_iam_policies, or detach it."
        diff.drift(f"IAM role {name}", "attached policy", arn, remedy)

    pages = iam.get_paginator("list_role_policies").paginate(RoleName=name)
    inline = unless(lambda: items(pages, lambda page: page.get("PolicyNames")), *aws.DENIED) or []
    for policy in sorted(set(inline).difference(request.roles[name]["inline"], KEPT)):
        remedy = "delete it, and name a managed policy in primacy_iam_policies if the nodes need it."
        diff.drift(f"IAM role {name}", "inline policy", policy, remedy)


def _attached_policies(iam: IAMClient, name: str) -> list[str]:
    pages = iam.get_paginator("list_attached_role_policies").paginate(RoleName=name)
    return [one["PolicyArn"] for one in items(pages, lambda page: page.get("AttachedPolicies"))]


def _unneeded(iam: IAMClient, owner: Owner, request: Request, name: str) -> Iterator[Change]:
    # The caller's policy names only the roles that the cluster has had.
    role = unless(lambda: find_role(iam, name), "AccessDenied")
    if role and owner.standing(tags_from(role.get("Tags"))) is Standing.OURS:
        yield from _governed(iam, request, name, role)


def _require_ours(owner: Owner, request: Request, found: RoleTypeDef | InstanceProfileTypeDef) -> None:
    """The role `ownership` has looked already, but the same name may be built in two regions at once."""
    if owner.standing(tags_from(found.get("Tags"))) is not Standing.OURS:
        remedy = REMEDY.format(cluster=owner.cluster, region=owner.region)
        raise Failure("ResourceTaken", f"{found['Arn']} does not belong to this cluster.", remedy)
    if found["Path"] != request.path:
        raise Failure(
            "ChangeRefused",
            f"primacy_iam_path is '{request.path}' in the inventory, but {found['Arn']} has"
            f" '{found['Path']}'.",
            "use that value. IAM cannot move a role.",
        )


def inline_changes(
    iam: IAMClient, role: str, wanted: Mapping[str, Document], *, exists: bool
) -> Iterator[Change]:
    """Those that shrink come first, so that the sum never exceeds both the old one and the new one."""
    documents = threads.each(lambda name: (exists and inline_policy(iam, role, name)) or {}, wanted)
    has = dict(zip(wanted, documents, strict=True))
    for name in sorted(wanted, key=lambda name: len(_plain(wanted[name])) - len(_plain(has[name]))):
        if _plain(wanted[name]) == _plain(has[name]):
            continue
        diff.change(f"IAM role {role}", f"policy {name}", has[name] or None, wanted[name] or None)
        if wanted[name]:
            put = partial(
                iam.put_role_policy, RoleName=role, PolicyName=name, PolicyDocument=json.dumps(wanted[name])
            )
            yield f"{role}: policy {name}", put
        else:
            yield (
                f"{role}: without policy {name}",
                partial(iam.delete_role_policy, RoleName=role, PolicyName=name),
            )


def _governed(iam: IAMClient, request: Request, name: str, role: RoleTypeDef | None) -> Iterator[Change]:
    """Yield the changes of the boundary and the managed policies. `role` is None if it is new."""
    boundary = role.get("PermissionsBoundary", {}).get("PermissionsBoundaryArn") if role else None
    if role and request.boundary not in ("", boundary):
        put = partial(iam.put_role_permissions_boundary, RoleName=name, PermissionsBoundary=request.boundary)
        diff.change(f"IAM role {name}", "permissions boundary", boundary, request.boundary)
        yield f"{name}: boundary", put
    record = tags_from(role.get("Tags")).get(ATTACHED, "") if role else ""
    present = _attached_policies(iam, name) if role and (request.policies or record) else []
    plan = attached.plan(request.policies, present, record)
    if plan.detach or plan.attach:
        diff.change(f"IAM role {name}", "attached policies", list(plan.detach), list(plan.attach))
    for arn in plan.detach:  # first: a role has a quota of them
        yield f"{name}: without {arn}", partial(iam.detach_role_policy, RoleName=name, PolicyArn=arn)
    if plan.after != record:
        yield f"{name}: tags", partial(iam.tag_role, RoleName=name, Tags=tag_list({ATTACHED: plan.after}))
    for arn in plan.attach:
        yield f"{name}: {arn}", partial(iam.attach_role_policy, RoleName=name, PolicyArn=arn)


def _plain(value: Any) -> str:
    """Return one spelling of a policy: the order in a list means nothing, nor does a list of one."""
    if isinstance(value, Mapping):
        return str(sorted((key, _plain(each)) for key, each in value.items()))
    return ",".join(sorted(map(_plain, value))) if isinstance(value, list) else str(value)


@aws.failing_as(
    "RolesNotSetUp",
    "compare your permissions with `primacy iam-policy`, and check primacy_iam_boundary and"
    " primacy_iam_policies. Then repeat the command.",
)
def main(**fields: Any) -> dict[str, object]:
    request = Request(**fields)
    owner = Owner.from_environment(request.cluster, request.region)
    return {"changed": apply(aws.client("iam", request.region), owner, request)}


if __name__ == "__main__":
    program.run(main)
