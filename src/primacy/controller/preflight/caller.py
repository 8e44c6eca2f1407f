"""Checks the IAM permissions of the identity that runs the playbooks.

The IAM policy simulator covers all actions, if the caller may use it. EC2's DryRun covers those that need no
existing resource. Any other permission is reported as unknown, which does not stop the run.

The simulator does not know the caller's session, such as whether it used MFA, and cannot evaluate every
service control policy. So a denial that lacks a context key or comes from Organizations proves nothing.
The tags and the permissions boundary are known, so a denial for lack of one of them does.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from botocore.exceptions import ClientError

from primacy.controller.aws import Client, code_of, items
from primacy.controller.preflight.findings import Finding, Problem, Unknown
from primacy.controller.preflight.permissions import WITH_A_TUNNEL
from primacy.controller.reader_balancer import name_of
from primacy_base.common.ownership import Owner, Tags, tag_list

if TYPE_CHECKING:
    from mypy_boto3_ec2 import EC2Client
    from mypy_boto3_ec2.literals import ResourceTypeType
    from mypy_boto3_ec2.type_defs import TagSpecificationTypeDef
    from mypy_boto3_iam import IAMClient
    from mypy_boto3_iam.literals import ContextKeyTypeEnumType
    from mypy_boto3_iam.type_defs import (
        ContextEntryTypeDef,
        EvaluationResultTypeDef,
        SimulatePrincipalPolicyRequestPaginateTypeDef,
    )

SIMULATOR = "iam:SimulatePrincipalPolicy"
IAM_REGION = "us-east-1"  # IAM is global, and all its calls go there
UNDECIDED = "undecided"
# The simulator needs a full scenario for the first, the second concerns a role that AWS names, and the ARN
# of a dashboard has no region.
WITHOUT_ARN = ("ec2:RunInstances", "iam:CreateServiceLinkedRole", "cloudwatch:PutDashboard")
# The resources that a policy can name in advance: by service, the part of each ARN after the account.
OURS = {
    "cloudformation": ["stack/primacy-store-{table}/*"],
    "cloudwatch": ["alarm:primacy-{cluster}-no-primary"],
    "dynamodb": ["table/{table}"],
    "ec2": [
        f"{kind}/*"
        for kind in (
            "elastic-ip",
            "internet-gateway",
            "instance",
            "instance-connect-endpoint",
            "key-pair",
            "natgateway",
            "network-acl",
            "network-interface",
            "route-table",
            "security-group",
            "subnet",
            "volume",
            "vpc",
            "vpc-endpoint",
        )
    ],
    "ec2-instance-connect": ["instance-connect-endpoint/*"],
    "elasticloadbalancing": [
        f"{kind}/{{balancer}}/0" for kind in ("listener/net", "loadbalancer/net", "targetgroup")
    ],
    "iam": [
        *(
            f"{kind}{{path}}{{prefix}}-{role}"
            for kind in ("role", "instance-profile")
            for role in ("db", "mon")
        ),
        "policy{path}primacy/{cluster}/primacy-{prefix}.app",
        "role/aws-service-role/ec2-instance-connect.amazonaws.com/AWSServiceRoleForEc2InstanceConnect",
    ],
    "kms": ["key/*", "alias/primacy-{cluster}", "alias/primacy/{cluster}/secrets"],
    "logs": ["log-group:/primacy/{cluster}/agent", "log-group:/primacy/{cluster}/agent:*"],
    "s3": ["primacy-{cluster}-{account}-{region}"],
    "secretsmanager": ["secret:primacy/{cluster}/controller-AbCdEf"],
    "sns": ["primacy-{cluster}"],
    "ssm": ["parameter/primacy/{cluster}/roles/app"],
}
# The actions that take tags → the start of the resources in OURS that they create.
CREATES = {
    "cloudformation:CreateStack": "stack",
    "cloudwatch:PutMetricAlarm": "alarm",
    "dynamodb:CreateTable": "table",
    "ec2:AllocateAddress": "elastic-ip/",
    "ec2:CreateInstanceConnectEndpoint": "instance-connect-endpoint/",
    "ec2:CreateInternetGateway": "internet-gateway/",
    "ec2:CreateNatGateway": "natgateway/",
    "ec2:CreateNetworkAcl": "network-acl/",
    "ec2:CreateRouteTable": "route-table/",
    "ec2:CreateSecurityGroup": "security-group/",
    "ec2:CreateSubnet": "subnet/",
    "ec2:CreateVpc": "vpc/",
    "ec2:CreateVpcEndpoint": "vpc-endpoint/",
    "ec2:ImportKeyPair": "key-pair/",
    "ec2:RunInstances": "instance/ network-interface/ volume/",
    "elasticloadbalancing:CreateListener": "loadbalancer",
    "elasticloadbalancing:CreateLoadBalancer": "loadbalancer",
    "elasticloadbalancing:CreateTargetGroup": "targetgroup",
    "iam:CreateInstanceProfile": "instance-profile{path}{prefix}-db",
    "iam:CreatePolicy": "policy",
    "iam:CreateRole": "role{path}{prefix}-db",
    "kms:CreateKey": "",
    "logs:CreateLogGroup": "log-group:/primacy/{cluster}/agent:",
    "s3:CreateBucket": "primacy",
    "secretsmanager:CreateSecret": "secret",
    "sns:CreateTopic": "primacy",
    "ssm:PutParameter": "parameter",
}
# The context keys that the real call lacks if the simulation does. Primacy's other tags vary by resource.
_DECIDED = re.compile(r"aws:RequestTag/(?!Name$|primacy\b)|iam:PermissionsBoundary$", re.IGNORECASE)


@dataclass
class Decisions:
    """The simulator's answers about one action."""

    decisions: set[str] = field(default_factory=set)  # with UNDECIDED if a denial proves nothing
    lacked: set[str] = field(default_factory=set)  # tags and boundary that a policy asks about


def rights(client: Client, request: dict[str, Any], wanted: list[str]) -> list[Finding]:
    """Check that the caller is allowed the `wanted` actions."""
    named = (request["cluster"], request["region"])
    owner = Owner(*named, request["tags"]) if "tags" in request else Owner.from_environment(*named)
    if not wanted:
        return []
    arn = client("sts").get_caller_identity()["Arn"]
    if arn.endswith(":root"):
        return []
    may: dict[str, bool | None] = dict.fromkeys(wanted)
    why = "the answer depends on the resource, the session or a service control policy"
    simulation = Simulation(client("iam"), arn, owner, request)
    try:
        may |= simulation.run(wanted)
    except ClientError as error:
        why = f"{SIMULATOR} was denied ({error.response['Error']['Code']})"
    # The simulator passes over service control policies with conditions, such as one that demands tags.
    doubtful = [
        a
        for a, is_allowed in may.items()
        if is_allowed is None or (is_allowed and simulation.has_organization)
    ]
    may |= _tried(client("ec2"), doubtful, owner, request)
    unknown = [action for action, is_allowed in may.items() if is_allowed is None]
    denied = (action for action, is_allowed in may.items() if is_allowed is False)
    findings: list[Finding] = [
        _missing(action, arn, simulation.lacked.get(action, set())) for action in denied
    ]
    return [*findings, *([Unknown(f"whether {arn} is allowed {', '.join(unknown)}", why)] if unknown else [])]


class Simulation:
    """Asks IAM's simulator about the calls as the playbooks will make them."""

    def __init__(self, iam: IAMClient, caller: str, owner: Owner, request: dict[str, Any]) -> None:
        self._iam, self._caller, self._owner, self._request = iam, caller, owner, request
        self.lacked: dict[str, set[str]] = {}
        self.has_organization = False

    def run(self, actions: list[str]) -> dict[str, bool | None]:
        """Simulate each action. None: possibly allowed for our resources or session. Raises ClientError."""
        if ":assumed-role/" in self._caller:  # the simulator takes the role, whose ARN may have a path
            self._caller = self._iam.get_role(RoleName=self._caller.split("/")[1])["Role"]["Arn"]
        # A policy may name an Instance Connect Endpoint that exists by its ID.
        unnamed = {*WITHOUT_ARN, *(() if "ec2:CreateInstanceConnectEndpoint" in actions else WITH_A_TUNNEL)}
        found: dict[str, bool | None] = {}
        for service, kinds in OURS.items():
            of_service = [action for action in actions if action.startswith(f"{service}:")]
            anywhere = self._ask([a for a in of_service if a not in CREATES], service, ())
            found |= {action: _verdict(verdict.decisions) for action, verdict in anywhere.items()}
            open_ones = [a for a, verdict in anywhere.items() if verdict.decisions == {"implicitDeny"}]
            for action in open_ones:  # with ARNs, IAM refuses to simulate some actions together
                verdict = self._ask([action], service, kinds)[action]
                is_denied = verdict.decisions == {"implicitDeny"} and action not in unnamed
                found[action] = False if is_denied else "allowed" in verdict.decisions or None
            for action in filter(CREATES.__contains__, of_service):
                found[action] = self._may_create(action, service)
        return found

    def _may_create(self, action: str, service: str) -> bool | None:
        """Each new resource must be allowed, because a policy often demands tags only on some types."""
        kinds = [kind for kind in OURS[service] if kind.startswith(tuple(CREATES[action].split()))]
        verdict = self._ask([action], service, kinds)[action]
        self.lacked[action] = verdict.lacked
        if verdict.decisions == {"allowed"}:
            return True
        # The simulator also denies an ARN of a type that it does not associate with the action.
        is_implicit = "explicitDeny" not in verdict.decisions
        if is_implicit and self._ask([action], service, ())[action].decisions == {"allowed"}:
            return None
        is_denied = not is_implicit or action not in WITHOUT_ARN or verdict.lacked
        return False if is_denied and UNDECIDED not in verdict.decisions else None

    def _ask(self, actions: list[str], service: str, kinds: Sequence[str]) -> dict[str, Decisions]:
        found = {action: Decisions() for action in actions}
        if not actions:
            return found
        request: SimulatePrincipalPolicyRequestPaginateTypeDef = {
            "PolicySourceArn": self._caller,
            "ActionNames": actions,
            "ContextEntries": self._context(service, creates=actions[0] in CREATES),
        }
        if kinds:
            request["ResourceArns"] = [self._arn(service, kind) for kind in kinds]
        pages = self._iam.get_paginator("simulate_principal_policy").paginate(**request)
        for result in items(pages, lambda page: page.get("EvaluationResults")):
            action = result["EvalActionName"]
            self.has_organization |= "OrganizationsDecisionDetail" in result
            for decision, keys, is_allowed_by_organizations in _answers(result):
                missing = {*keys}
                lacked = set(filter(_DECIDED.match, missing)) if action in CREATES else set()
                found[action].decisions.add(decision)
                if decision == "allowed":
                    continue
                found[action].lacked |= lacked
                if missing - lacked or not is_allowed_by_organizations:
                    found[action].decisions.add(UNDECIDED)
        if service == "iam" and "iam_path" not in self._request:  # the ARNs are only a guess
            for verdict in (
                verdict for verdict in found.values() if kinds and "implicitDeny" in verdict.decisions
            ):
                verdict.decisions.add(UNDECIDED)
        return found

    def _arn(self, service: str, kind: str) -> str:
        _, partition, _, _, account, _ = self._caller.split(":", 5)
        request, cluster = self._request, self._owner.cluster
        names = {"path": request.get("iam_path", "/"), "prefix": request.get("iam_prefix", cluster)}
        balancer = name_of(cluster, "writer" if request.get("writer_balancer") else "reader")
        resource = kind.format_map(request | names | {"account": account, "balancer": balancer})
        where = {"s3": "s3::", "iam": f"iam::{account}"}.get(
            service, f"{service.removesuffix('-instance-connect')}:{request['region']}:{account}"
        )
        return f"arn:{partition}:{where}:{resource}"

    def _context(self, service: str, *, creates: bool) -> list[ContextEntryTypeDef]:
        owner = self._owner
        is_shared = service in ("cloudformation", "dynamodb")
        tags = {**owner.custom_tags, "primacy": "store"} if is_shared else owner.tags()
        single = {f"aws:{'Request' if creates else 'Resource'}Tag/{key}": text for key, text in tags.items()}
        single["aws:RequestedRegion"] = IAM_REGION if service == "iam" else owner.region
        if service == "iam" and self._request.get("iam_boundary"):
            single["iam:PermissionsBoundary"] = self._request["iam_boundary"]
        several = {"dynamodb:LeadingKeys": [owner.cluster]} if service == "dynamodb" else {}
        if creates:
            several = {"aws:TagKeys": [*tags, *["Name"] * (service == "ec2")]}
        return [*_entries({key: [text] for key, text in single.items()}, "string"), *_entries(several)]


def _answers(result: EvaluationResultTypeDef) -> Iterator[tuple[str, list[str], bool]]:
    """Yield the decision and the missing context keys for the action, and then for each resource.

    The third value is False if Organizations denied it, which IAM reports only for the whole action.
    """
    by_organizations = result.get("OrganizationsDecisionDetail", {}).get("AllowedByOrganizations", True)
    yield result["EvalDecision"], result.get("MissingContextValues", []), by_organizations
    for one in result.get("ResourceSpecificResults", ()):
        yield one["EvalResourceDecision"], one.get("MissingContextValues", []), True


def _entries(
    values: Mapping[str, list[str]], kind: ContextKeyTypeEnumType = "stringList"
) -> list[ContextEntryTypeDef]:
    return [
        {"ContextKeyName": key, "ContextKeyType": kind, "ContextKeyValues": each}
        for key, each in values.items()
    ]


def _verdict(decisions: set[str]) -> bool | None:
    if "allowed" in decisions:
        return True
    return False if "explicitDeny" in decisions and UNDECIDED not in decisions else None


def _tried(ec2: EC2Client, actions: list[str], owner: Owner, request: dict[str, Any]) -> dict[str, bool]:
    """Test with DryRun, which changes nothing and knows service control policies, what needs no new ID."""
    network, name = request["network"], owner.cluster
    tags: Tags = {**owner.tags(), "Name": name}
    cidr = network.get("cidr", "10.0.0.0/16")

    def tagged(kind: ResourceTypeType) -> list[TagSpecificationTypeDef]:
        return [{"ResourceType": kind, "Tags": tag_list(tags)}]

    calls: dict[str, Callable[[], object]] = {
        "ec2:AllocateAddress": lambda: ec2.allocate_address(
            Domain="vpc", TagSpecifications=tagged("elastic-ip"), DryRun=True
        ),
        "ec2:CreateInternetGateway": lambda: ec2.create_internet_gateway(
            TagSpecifications=tagged("internet-gateway"), DryRun=True
        ),
        "ec2:CreateVpc": lambda: ec2.create_vpc(CidrBlock=cidr, TagSpecifications=tagged("vpc"), DryRun=True),
    }
    if network.get("vpc_id"):
        calls["ec2:CreateSecurityGroup"] = lambda: ec2.create_security_group(
            GroupName=f"{name}-db",
            Description=name,
            VpcId=network["vpc_id"],
            TagSpecifications=tagged("security-group"),
            DryRun=True,
        )
    found = {}
    for action in calls.keys() & set(actions):
        try:
            calls[action]()
        except ClientError as error:
            answers = {"DryRunOperation": True, "UnauthorizedOperation": False}
            if (code := code_of(error)) in answers:
                found[action] = answers[code]
    return found


def _missing(action: str, arn: str, lacked: set[str]) -> Problem:
    tags = sorted(key.partition("/")[2] for key in lacked if "/" in key)
    remedies = [f"A policy asks for tags that primacy_tags lacks: {', '.join(tags)}."] * bool(tags)
    remedies += ["A policy asks for a permissions boundary: set primacy_iam_boundary."] * (
        len(lacked) > len(tags)
    )
    if action in CREATES and not remedies:
        remedies = [
            "A policy may demand other values in primacy_tags, primacy_iam_boundary or primacy_iam_path."
        ]
    remedies.append(
        "Grant what `primacy iam-policy` prints, or use another profile: export AWS_PROFILE=NAME."
        " If the caller does have it, skip the account checks: -e preflight_asks_the_account=false"
    )
    expected = "permission for the identity that runs the playbooks"
    return Problem("RightMissing", action, f"denied to {arn}", expected, " ".join(remedies))
