"""Create the instances' IAM roles and instance profiles, or bring them in line with the inventory.

Reads JSON with the fields of `Wish` from standard input. Prints {"changed": [text…]}.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import boto3
from botocore.exceptions import BotoCoreError, ClientError

from primacy.common.ownership import Owner, Standing, tag_list, tags_from
from primacy.controller.launch import patiently
from primacy.controller.ownership import attached
from primacy.controller.ownership.iam import REMEDY, existing
from primacy.controller.read_cluster import PATIENT

ATTACHED = "primacy:policies"
Change = tuple[str, Callable[[], object]]
Document = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Wish:
    cluster: str
    region: str
    trust: Document
    # {name: {description, inline}}. An empty document in `inline` deletes that policy; others are kept.
    roles: Mapping[str, Mapping[str, Any]]
    unneeded: Sequence[str] = ()  # roles that are not created; one of ours follows boundary and policies
    path: str = "/"
    boundary: str = ""  # empty: a role keeps the one that it has
    policies: Sequence[str] = ()
    check_mode: bool = False


class RoleRefused(Exception):
    """A role or profile cannot become what the inventory asks for."""


def apply(iam: Any, owner: Owner, wish: Wish) -> list[str]:
    """Return what was changed. Raises RoleRefused before it changes anything."""
    changes = [change for name in wish.roles for change in _needed(iam, owner, wish, name)]
    changes += [change for name in wish.unneeded for change in _unneeded(iam, owner, wish, name)]
    for _, make in () if wish.check_mode else changes:
        patiently(make)
    return [text for text, _ in changes]


def _needed(iam: Any, owner: Owner, wish: Wish, name: str) -> Iterator[Change]:
    role = existing(iam.get_role, RoleName=name).get("Role", {})
    profile = existing(iam.get_instance_profile, InstanceProfileName=name).get("InstanceProfile", {})
    for found in filter(None, (role, profile)):
        _require_ours(owner, wish, found)
    new = {"Path": wish.path, "Tags": tag_list(owner.tags())}
    trust = json.dumps(wish.trust)
    if not role:
        more = {"PermissionsBoundary": wish.boundary} if wish.boundary else {}
        more |= {"Description": wish.roles[name]["description"], "AssumeRolePolicyDocument": trust}
        yield f"{name}: role", partial(iam.create_role, RoleName=name, **new, **more)
    elif _plain(role["AssumeRolePolicyDocument"]) != _plain(wish.trust):
        yield f"{name}: trust", partial(iam.update_assume_role_policy, RoleName=name, PolicyDocument=trust)
    yield from _inline(iam, name, wish.roles[name]["inline"], exists=bool(role))
    yield from _governed(iam, wish, name, role)
    if not profile:
        yield f"{name}: profile", partial(iam.create_instance_profile, InstanceProfileName=name, **new)
    if not profile.get("Roles"):
        add = partial(iam.add_role_to_instance_profile, InstanceProfileName=name, RoleName=name)
        yield f"{name}: role in profile", add


def _unneeded(iam: Any, owner: Owner, wish: Wish, name: str) -> Iterator[Change]:
    try:
        role = existing(iam.get_role, RoleName=name).get("Role")
    except ClientError as error:
        if error.response["Error"]["Code"] != "AccessDenied":
            raise
        return  # the caller's policy names only the roles that the cluster has had
    if role and owner.standing(tags_from(role.get("Tags"))) is Standing.OURS:
        yield from _governed(iam, wish, name, role)


def _require_ours(owner: Owner, wish: Wish, found: Mapping[str, Any]) -> None:
    """The role `ownership` has looked already, but the same name may be built in two regions at once."""
    if owner.standing(tags_from(found.get("Tags"))) is not Standing.OURS:
        remedy = REMEDY.format(cluster=owner.cluster, region=owner.region)
        raise RoleRefused(f"ResourceTaken: {found['Arn']} does not belong to this cluster. HINT: {remedy}")
    if found["Path"] != wish.path:
        raise RoleRefused(
            f"ChangeRefused: primacy_iam_path is '{wish.path}' in the inventory, but {found['Arn']} has"
            f" '{found['Path']}'. HINT: use that value. IAM cannot move a role."
        )


def _inline(iam: Any, role: str, wanted: Mapping[str, Document], *, exists: bool) -> Iterator[Change]:
    """Those that shrink come first, so that the sum never exceeds both the old one and the new one."""
    get = partial(existing, iam.get_role_policy, RoleName=role)
    has = {name: get(PolicyName=name).get("PolicyDocument", {}) if exists else {} for name in wanted}
    for name in sorted(wanted, key=lambda name: len(_plain(wanted[name])) - len(_plain(has[name]))):
        named = {"RoleName": role, "PolicyName": name}
        if _plain(wanted[name]) == _plain(has[name]):
            continue
        if wanted[name]:
            put = partial(iam.put_role_policy, **named, PolicyDocument=json.dumps(wanted[name]))
            yield f"{role}: policy {name}", put
        else:
            yield f"{role}: without policy {name}", partial(iam.delete_role_policy, **named)


def _governed(iam: Any, wish: Wish, name: str, role: Mapping[str, Any]) -> Iterator[Change]:
    """Yield the changes of the boundary and the managed policies. `role` is empty if it is new."""
    boundary = role.get("PermissionsBoundary", {}).get("PermissionsBoundaryArn")
    if role and wish.boundary not in ("", boundary):
        put = partial(iam.put_role_permissions_boundary, RoleName=name, PermissionsBoundary=wish.boundary)
        yield f"{name}: boundary", put
    record, present = tags_from(role.get("Tags")).get(ATTACHED, ""), []
    if role and (wish.policies or record):
        pages = iam.get_paginator("list_attached_role_policies").paginate(RoleName=name)
        present = list(pages.search("AttachedPolicies[].PolicyArn"))
    plan = attached.plan(wish.policies, present, record)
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


def main() -> None:
    wish = Wish(**json.load(sys.stdin))
    iam = boto3.client("iam", region_name=wish.region, config=PATIENT)
    try:
        print(json.dumps({"changed": apply(iam, Owner.from_environment(wish.cluster, wish.region), wish)}))
    except RoleRefused as error:
        sys.exit(str(error))
    except (ClientError, BotoCoreError) as error:
        sys.exit(
            f"RolesNotSetUp: {error}. HINT: compare your permissions with `primacy iam-policy`, and check"
            " primacy_iam_boundary and primacy_iam_policies. Then run this playbook again."
        )


if __name__ == "__main__":
    main()
