"""Creates a cluster's security groups, and keeps their inbound rules in line with the inventory.

A rule is ours if it has the cluster's tags. Any other rule stays, because unknown clients may depend on it.
Releases tagged no rules, so theirs stay as well.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, NamedTuple

from botocore.exceptions import ClientError

from primacy.controller import diff
from primacy.controller.aws import code_of, items, once_visible, where
from primacy.controller.network.vpc import GROUP, Part, Vpc, contains, tagged
from primacy_base.common.errors import Failure
from primacy_base.common.ownership import Owner

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.type_defs import IpPermissionTypeDef

WHOLE_VPC = "vpc"  # in place of a network: every CIDR block of the VPC
ITSELF = "self"  # in place of a network: the group's own members
TOO_MANY = "RulesPerSecurityGroupLimitExceeded"

Wanted = Mapping[str, Any]  # {name, description, rules: [{proto, ports, from}]}


class Rule(NamedTuple):
    protocol: str
    ports: tuple[int, int]
    source: str  # a network, ITSELF, or the ID of a security group or prefix list

    def __str__(self) -> str:
        first, last = self.ports
        return f"{self.protocol} {first if first == last else f'{first}-{last}'} from {self.source}"

    def covers(self, other: Rule) -> bool:
        if "/" not in self.source or "/" not in other.source:
            return self == other
        return self[:2] == other[:2] and contains(self.source, other.source)


def rules_of(group: Wanted, blocks: Sequence[str]) -> set[Rule]:
    """Return the group's rules, without those whose network lies within that of another."""
    rules = set()
    for entry in group["rules"]:
        sources = blocks if entry["from"] == [WHOLE_VPC] else entry["from"]
        sources = [source for source in sources if ":" not in source]  # the nodes have no IPv6 address
        for port in map(int, entry.get("ports", [-1])):
            rules |= {Rule(entry["proto"], (port, port), _normalized(source)) for source in sources}
    return {rule for rule in rules if not any(other.covers(rule) for other in rules - {rule})}


def _normalized(source: str) -> str:
    return source if source == ITSELF else str(ipaddress.IPv4Network(source, strict=False))


@dataclass(frozen=True)
class Plan:
    """The changes to one group. Existing rules come with their IDs."""

    group_id: str
    missing: set[Rule]
    stale: dict[Rule, str]
    extra: dict[Rule, str]  # not in the inventory, but kept
    wanted: set[Rule]

    @property
    def count(self) -> int:
        return len(self.wanted) + len(self.extra)


def plan(vpc: Vpc | None, owner: Owner, group: Wanted, blocks: Sequence[str]) -> Plan:
    wanted = rules_of(group, blocks)
    name = f"{owner.cluster}-{group['name']}"
    found = [g for g in vpc.all(GROUP) if g["GroupName"] == name and g.is_from(owner)] if vpc else []
    existing = _existing(vpc.ec2, found[0].id) if vpc and found else {}
    spare = {rule: part for rule, part in existing.items() if rule not in wanted}
    stale = {rule: part.id for rule, part in spare.items() if part.is_from(owner) and _is_stale(rule, wanted)}
    extra = {rule: part.id for rule, part in spare.items() if rule not in stale}
    return Plan(found[0].id if found else "", wanted - existing.keys(), stale, extra, wanted)


def _is_stale(rule: Rule, wanted: set[Rule]) -> bool:
    """A former port stays open to wanted sources, because nodes use it until they restart."""
    is_port_wanted = any(other[:2] == rule[:2] for other in wanted)
    return "/" in rule.source and (is_port_wanted or all(other.source != rule.source for other in wanted))


def _existing(ec2: EC2Client, group_id: str) -> dict[Rule, Part]:
    """Return the inbound rules, except those for IPv6, which have a separate quota."""
    of_group = [where("group-id", group_id)]
    pages = ec2.get_paginator("describe_security_group_rules").paginate(Filters=of_group)
    rules = items(pages, lambda page: page.get("SecurityGroupRules"))
    found = {}
    for one in (rule for rule in rules if not rule["IsEgress"]):
        source = (
            one.get("CidrIpv4")
            or one.get("PrefixListId")
            or one.get("ReferencedGroupInfo", {}).get("GroupId")
        )
        if source:
            ports = (one.get("FromPort", -1), one.get("ToPort", -1))
            rule = Rule(one["IpProtocol"], ports, ITSELF if source == group_id else source)
            found[rule] = Part("security group rule", one["SecurityGroupRuleId"], one)
    return found


def apply(vpc: Vpc, owner: Owner, groups: Sequence[Wanted], *, dry: bool) -> dict[str, Any]:
    """Return {"changed", "ids", "revoked"}. With `dry`, change nothing; a missing group has no ID."""
    ids = {}
    revoked = []
    changed = False
    for group in groups:
        planned = plan(vpc, owner, group, vpc.blocks())
        name = f"{owner.cluster}-{group['name']}"
        _report(f"security group {name}", planned)
        group_id = planned.group_id
        stale = sorted(planned.stale)
        if not dry:
            group_id = (
                group_id
                or once_visible(
                    vpc.ec2.create_security_group,
                    GroupName=name,
                    Description=group["description"],
                    VpcId=vpc.id,
                    TagSpecifications=tagged("security-group", owner, name),
                )["GroupId"]
            )
            stale = _change_rules(vpc.ec2, owner, group_id, planned)
        changed |= bool(planned.missing or stale)
        revoked += [f"{name}: {rule}" for rule in stale]
        ids[group["name"]] = group_id
    return {"changed": changed, "ids": ids, "revoked": revoked}


def admit(vpc: Vpc, owner: Owner, group: Wanted, *, dry: bool) -> dict[str, Any]:
    """Add the rules that an existing group lacks, and revoke none. Raises Failure if there is no group."""
    name = f"{owner.cluster}-{group['name']}"
    planned = replace(plan(vpc, owner, group, vpc.blocks()), stale={}, extra={})
    if not planned.group_id:
        raise Failure("NeedsWholeApply", f"the security group {name} is missing.", "run `primacy apply`.")

    _report(f"security group {name}", planned)
    if not dry:
        _change_rules(vpc.ec2, owner, planned.group_id, planned)
    return {"changed": bool(planned.missing)}


def _report(name: str, planned: Plan) -> None:
    if not planned.group_id:
        diff.creation(name)
    for rule in sorted(planned.missing):
        diff.change(name, "inbound rule", None, str(rule))
    for rule in sorted(planned.stale):
        diff.change(name, "inbound rule", str(rule), None)
    for rule, rule_id in sorted(planned.extra.items()):
        remedy = (
            "if no client needs it, run `aws ec2 revoke-security-group-ingress --group-id"
            f" {planned.group_id} --security-group-rule-ids {rule_id}`."
        )
        diff.drift(name, "inbound rule", str(rule), remedy)


def _change_rules(ec2: EC2Client, owner: Owner, group_id: str, planned: Plan) -> list[Rule]:
    """Return the rules that were revoked.

    It adds first if the quota allows it, so that a network that moves to a wider rule is never shut out.
    """
    stale = sorted(planned.stale)

    def authorize() -> None:
        if planned.missing:
            once_visible(
                ec2.authorize_security_group_ingress,
                GroupId=group_id,
                IpPermissions=[_permission(group_id, rule) for rule in sorted(planned.missing)],
                TagSpecifications=tagged("security-group-rule", owner),
            )

    def revoke() -> list[Rule]:
        if stale:
            ec2.revoke_security_group_ingress(
                GroupId=group_id, SecurityGroupRuleIds=list(planned.stale.values())
            )
        return stale

    try:
        authorize()
    except ClientError as error:
        if code_of(error) != TOO_MANY or not planned.stale:
            raise
        revoke()
        authorize()
        return stale
    return revoke()


def _permission(group_id: str, rule: Rule) -> IpPermissionTypeDef:
    permission: IpPermissionTypeDef = {"IpProtocol": rule.protocol}
    if rule.protocol != "-1":
        permission["FromPort"], permission["ToPort"] = rule.ports
    if rule.source == ITSELF:
        permission["UserIdGroupPairs"] = [{"GroupId": group_id}]
    else:
        permission["IpRanges"] = [{"CidrIp": rule.source}]
    return permission
