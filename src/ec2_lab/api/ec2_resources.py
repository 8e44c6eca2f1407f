"""Map a call to EC2 to the IAM requests that authorize it.

Simulated:
- [documented] a call is authorized on each resource that it creates or names; Describe actions have no
  resource, so only `*` matches them <Service Authorization Reference: Amazon EC2>
- [documented] `aws:RequestTag` applies to a new resource, and `aws:ResourceTag` to an existing one.
  RunInstances creates an instance, volumes and a network interface, each with its own tags <EC2 user guide:
  example policies, launch instances>
- [documented] tags in a creating call need ec2:CreateTags, with the key `ec2:CreateAction` <EC2 user guide:
  grant permission to tag resources during creation>
- [documented] launching with an instance profile needs iam:PassRole on its role <EC2 user guide: grant
  permissions to attach an IAM role>
- [assumed] a call that names no resource by its ID matches any resource that a statement names
- [assumed] a resource that does not exist has no tags, so a condition on them denies the call
- [assumed] ReplaceNetworkAclAssociation is authorized on the new ACL and the subnet, not on the old ACL
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from ec2_lab.api import ACCOUNT, current_region, roles, tags
from ec2_lab.api.calls import Call
from ec2_lab.api.policies import Request

_CREATES = {
    "AllocateAddress": ("elastic-ip",),
    "CreateInstanceConnectEndpoint": ("instance-connect-endpoint",),
    "CreateInternetGateway": ("internet-gateway",),
    "CreateKeyPair": ("key-pair",),
    "CreateNatGateway": ("natgateway",),
    "CreateNetworkAcl": ("network-acl",),
    "CreateNetworkInterface": ("network-interface",),
    "CreateRouteTable": ("route-table",),
    "CreateSecurityGroup": ("security-group",),
    "CreateSnapshot": ("snapshot",),
    "CreateSubnet": ("subnet",),
    "CreateVolume": ("volume",),
    "CreateVpc": ("vpc",),
    "CreateVpcEndpoint": ("vpc-endpoint",),
    "CreateVpcPeeringConnection": ("vpc-peering-connection",),
    "ImportKeyPair": ("key-pair",),
    "RunInstances": ("instance", "volume", "network-interface"),
}
# The prefix of an ID → the resource type.
_KINDS = {
    "acl": "network-acl",
    "ami": "image",
    "eice": "instance-connect-endpoint",
    "eipalloc": "elastic-ip",
    "eni": "network-interface",
    "i": "instance",
    "igw": "internet-gateway",
    "key": "key-pair",
    "nat": "natgateway",
    "pcx": "vpc-peering-connection",
    "rtb": "route-table",
    "sg": "security-group",
    "snap": "snapshot",
    "subnet": "subnet",
    "vol": "volume",
    "vpc": "vpc",
    "vpce": "vpc-endpoint",
}
_ID_PARAMETER = re.compile(r"(NetworkInterface\.\d+\.)?(?!Peer)\w+Id(\.\d+)?")


def requests(call: Call, ec2: Any) -> Iterator[Request]:
    """Yield the IAM requests that must all be allowed. `ec2` is moto's EC2 backend."""
    action = f"ec2:{call.action}"
    if call.action.startswith("Describe"):
        yield Request(action)
        return
    named, created = _named(call, ec2), _CREATES.get(call.action, ())
    for kind, name, resource_id in named:
        own = tags.of_resource(ec2.tags.get(resource_id) or {}, "ec2")
        yield Request(action, _arn(kind, name), own | tags.of_call(call))
    for kind in created:
        if any(kind == other for other, _, _ in named):  # an existing interface is attached
            continue
        arn = _arn(kind, call.params.get("KeyName", "*") if kind == "key-pair" else "*")
        given = tags.of_request(tags.added(call, kind))
        yield Request(action, arn, given)
        if given:
            yield Request("ec2:CreateTags", arn, given | {"ec2:createaction": (call.action,)})
    if not named and not created:
        yield Request(action, None)
    profile = call.params.get("IamInstanceProfile.Name") or call.params.get("IamInstanceProfile.Arn", "")
    for role in getattr(roles.backend().instance_profiles.get(profile.rpartition("/")[2]), "roles", ()):
        yield roles.passing(role.arn, "ec2")


def check_tags(call: Call, ec2: Any) -> None:
    """Raise Refused if the call's tags exceed a limit."""
    for kind in tags.specified_kinds(call):
        tags.check("ec2", tags.added(call, kind))
    for resource_id in call.listed("ResourceId"):
        tags.check("ec2", tags.added(call), ec2.tags.get(resource_id) or ())


def _named(call: Call, ec2: Any) -> list[tuple[str, str, str]]:
    """Return the type, the name in the ARN and the ID of each existing resource that is authorized."""
    ids = [value for key, value in call.params.items() if _ID_PARAMETER.fullmatch(key)]
    if call.action in ("CreateRoute", "ReplaceRoute", "DeleteRoute"):
        ids = [call.params.get("RouteTableId", "")]
    elif call.action == "ReplaceNetworkAclAssociation":
        links = (link for acl in ec2.network_acls.values() for link in acl.associations)
        ids.insert(
            0, next((a.subnet_id for a in links if a.id == call.params.get("AssociationId")), "subnet-")
        )
    pairs = {pair.id: name for name, pair in ec2.key_pairs.items()}
    found = [(_KINDS[one.partition("-")[0]], pairs.get(one, one), one) for one in ids if _is_known(one)]
    if (name := call.params.get("KeyName")) and "key-pair" not in _CREATES.get(call.action, ()):
        found.append(("key-pair", name, getattr(ec2.key_pairs.get(name), "id", "")))
    return found


def _is_known(resource_id: str) -> bool:
    return resource_id.partition("-")[0] in _KINDS


def _arn(kind: str, name: str) -> str:
    return f"arn:aws:ec2:{current_region()}:{'' if kind in ('image', 'snapshot') else ACCOUNT}:{kind}/{name}"
