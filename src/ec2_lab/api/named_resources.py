"""The resource that a call to IAM, KMS, CloudFormation or Elastic Load Balancing creates or names.

Simulated:
- [documented] the ARN of a role, an instance profile or a policy includes its path <IAM user guide: IAM
  identifiers>
- [assumed] a role or an instance profile that does not exist is authorized without a path, so a caller whose
  policy names the path gets AccessDenied instead of NoSuchEntity
- [documented] `iam:PermissionsBoundary` is the boundary in the call, or else the role's; attaching a policy
  has `iam:PolicyARN` <Service Authorization Reference: IAM>
- [documented] CreateKey has no resource, and a call on an alias is authorized on the alias and its key <KMS
  developer guide: permissions reference>
- [documented] stacks, load balancers, target groups and listeners are authorized by ARNs that contain their
  names <Service Authorization Reference: CloudFormation, Elastic Load Balancing V2>
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from ec2_lab.api import ACCOUNT, current_region, keys, roles, tags
from ec2_lab.api.calls import Call
from ec2_lab.api.secrets.resources import backend
from ec2_lab.api.tags import Context

NEW_ID = "0123456789abcdef"  # stands for the ID that a new resource will get


@dataclass(frozen=True, slots=True)
class Named:
    """A resource, with its present tags and its other condition keys."""

    arn: str | None
    tags: Mapping[str, str] = field(default_factory=dict)
    context: Context = field(default_factory=dict)


def _arn(service: str, resource: str) -> str:
    return f"arn:aws:{service}:{current_region()}:{ACCOUNT}:{resource}"


def _of_iam(call: Call) -> Iterator[Named]:
    given, iam = call.params, roles.backend()

    def named(kind: str, name: str, found: Any) -> Named:
        new = f"arn:aws:iam::{ACCOUNT}:{kind}{given.get('Path', '/')}{name}"
        found = None if call.action.startswith("Create") else found
        values = {
            "iam:permissionsboundary": given.get("PermissionsBoundary")
            or getattr(found, "permissions_boundary_arn", None),
            "iam:policyarn": given.get("PolicyArn"),
        }
        context: Context = {key: (value,) for key, value in values.items() if value}
        return Named(found.arn, tags.plain(found.tags), context) if found else Named(new, {}, context)

    if name := given.get("InstanceProfileName"):
        yield named("instance-profile", name, iam.instance_profiles.get(name))
    elif name := given.get("RoleName"):
        yield named("role", name, roles.find(name))
    elif arn := given.get("PolicyArn"):
        yield Named(arn, tags.plain(getattr(iam.managed_policies.get(arn), "tags", None)))
    elif call.action == "CreatePolicy":
        yield named("policy", given.get("PolicyName", ""), None)
    elif call.action in ("ListRoles", "ListPolicies", "ListInstanceProfiles"):
        yield Named("*")


def _of_kms(call: Call) -> Iterator[Named]:
    asked = call.json_body
    if call.action in ("CreateKey", "ListKeys", "ListAliases"):
        yield Named("*")
        return
    if alias := asked.get("AliasName"):
        yield Named(_arn("kms", alias))
    if key := keys.find_key(asked.get("KeyId") or asked.get("TargetKeyId") or alias or ""):
        own = backend("kms").tagger.get_tag_dict_for_resource(key.id)
        yield Named(key.arn, own, {"kms:resourcealiases": tuple(key.aliases)})


def _of_cloudformation(call: Call) -> Iterator[Named]:
    if name := call.params.get("StackName"):
        stacks = backend("cloudformation").stacks.values()
        stack = next((one for one in stacks if name in (one.name, one.stack_id)), None)
        new = name if name.startswith("arn:") else _arn("cloudformation", f"stack/{name}/*")
        yield Named(stack.stack_id, tags.plain(stack.tags)) if stack else Named(new)


def _of_balancers(call: Call) -> Iterator[Named]:
    given = call.params
    new = {"CreateLoadBalancer": "loadbalancer/net", "CreateTargetGroup": "targetgroup"}.get(call.action)
    if call.action.startswith("Describe"):
        yield Named("*")
    elif new:
        yield Named(_arn(call.service, f"{new}/{given.get('Name', '')}/{NEW_ID}"))
    else:
        single = map(given.get, ("LoadBalancerArn", "TargetGroupArn", "ListenerArn"))
        for arn in filter(None, (*single, *call.listed("ResourceArns.member"))):
            own = backend("elbv2").tagging_service.get_tag_dict_for_resource(arn)
            yield Named(arn.replace("/app/", "/net/", 1), own)  # moto names every balancer `app`


OF_SERVICE: dict[str, Callable[[Call], Iterator[Named]]] = {
    "cloudformation": _of_cloudformation,
    "elasticloadbalancing": _of_balancers,
    "iam": _of_iam,
    "kms": _of_kms,
}
