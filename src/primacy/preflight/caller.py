"""Checks the IAM permissions of the identity that runs the playbooks.

The IAM policy simulator covers all actions, if the caller may use it. EC2's DryRun covers those that need no
existing resource. Any other permission is reported as unknown, which does not stop the run.

The simulator does not know the caller's session, such as whether it used MFA, and cannot evaluate every
service control policy. So a denial that lacks a context key or comes from Organizations proves nothing.
"""

from __future__ import annotations

from typing import Any

from botocore.exceptions import ClientError

from primacy.preflight.findings import Finding, Problem, Unknown
from primacy.preflight.permissions import WITH_A_TUNNEL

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
            "vpc",
            "vpc-endpoint",
        )
    ],
    "ec2-instance-connect": ["instance-connect-endpoint/*"],
    "iam": [
        *(f"{kind}/{{cluster}}-{role}" for kind in ("role", "instance-profile") for role in ("db", "mon")),
        "policy/primacy/{cluster}/primacy-{cluster}.app",
    ],
    "kms": ["key/*", "alias/primacy-{cluster}", "alias/primacy/{cluster}/secrets"],
    "logs": ["log-group:/primacy/{cluster}/agent", "log-group:/primacy/{cluster}/agent:*"],
    "s3": ["primacy-{cluster}-{account}-{region}"],
    "secretsmanager": ["secret:primacy/{cluster}/controller-AbCdEf"],
    "ssm": ["parameter/primacy/{cluster}/roles/app"],
}


def rights(clients: dict[str, Any], wish: dict[str, Any], wanted: list[str]) -> list[Finding]:
    """Check that the caller is allowed the `wanted` actions."""
    if not wanted:
        return []
    arn = clients["sts"].get_caller_identity()["Arn"]
    if arn.endswith(":root"):
        return []
    may: dict[str, bool | None] = dict.fromkeys(wanted)
    why = "the answer depends on the resource, the session or a service control policy"
    try:
        may |= _simulated(clients["iam"], arn, wanted, wish)
    except ClientError as error:
        why = f"{SIMULATOR} was denied ({error.response['Error']['Code']})"
    may |= _tried(clients["ec2"], [action for action, known in may.items() if known is None], wish)
    unknown = [action for action, known in may.items() if known is None]
    told: list[Finding] = [_missing(action, arn) for action, known in may.items() if known is False]
    return [*told, *([Unknown(f"whether {arn} is allowed {', '.join(unknown)}", why)] if unknown else [])]


def _simulated(iam: Any, arn: str, actions: list[str], wish: dict[str, Any]) -> dict[str, bool | None]:
    """Simulate each action. None: possibly allowed for our resources or session. Raises ClientError."""
    source = arn
    if ":assumed-role/" in arn:  # the simulator takes the role, whose ARN may have a path
        source = iam.get_role(RoleName=arn.split("/")[1])["Role"]["Arn"]
    account = arn.split(":")[4]
    # A policy may name an Instance Connect Endpoint that exists by its ID.
    unnamed = WITHOUT_ARN + (() if "ec2:CreateInstanceConnectEndpoint" in actions else WITH_A_TUNNEL)
    found: dict[str, bool | None] = {}
    for service, kinds in OURS.items():
        region = IAM_REGION if service == "iam" else wish["region"]
        context = {"ContextKeyName": "aws:RequestedRegion", "ContextKeyType": "string"}
        asked = {"PolicySourceArn": source, "ContextEntries": [{**context, "ContextKeyValues": [region]}]}
        anywhere = _decisions(iam, [a for a in actions if a.startswith(f"{service}:")], **asked)
        found |= {action: _verdict(said) for action, said in anywhere.items()}
        open_ones = [a for a, said in anywhere.items() if said == {"implicitDeny"} and a not in unnamed]
        owner = {"s3": "s3::", "iam": f"iam::{account}"}.get(
            service, f"{service.removesuffix('-instance-connect')}:{region}:{account}"
        )
        arns = [f"arn:aws:{owner}:{kind.format(**wish, account=account)}" for kind in kinds]
        on_ours = _decisions(iam, open_ones, ResourceArns=arns, **asked)
        found |= {action: False for action, said in on_ours.items() if said == {"implicitDeny"}}
    return found


def _verdict(said: set[str]) -> bool | None:
    if "allowed" in said:
        return True
    return False if "explicitDeny" in said and UNDECIDED not in said else None


def _decisions(iam: Any, actions: list[str], **asked: Any) -> dict[str, set[str]]:
    """Return each action's decisions for all resources, plus UNDECIDED if a denial proves nothing."""
    found: dict[str, set[str]] = {action: set() for action in actions}
    if not actions:
        return found
    for page in iam.get_paginator("simulate_principal_policy").paginate(ActionNames=actions, **asked):
        for result in page["EvaluationResults"]:
            said = found[result["EvalActionName"]]
            for one in (result, *result.get("ResourceSpecificResults", ())):
                said.add(one.get("EvalDecision") or one["EvalResourceDecision"])
                organizations = one.get("OrganizationsDecisionDetail", {})
                if one.get("MissingContextValues") or not organizations.get("AllowedByOrganizations", True):
                    said.add(UNDECIDED)
    return found


def _tried(ec2: Any, actions: list[str], wish: dict[str, Any]) -> dict[str, bool]:
    """Test with DryRun, which changes nothing, those actions that need no existing resource."""
    cidr = wish["network"].get("cidr", "10.0.0.0/16")
    calls = {
        "ec2:AllocateAddress": lambda: ec2.allocate_address(Domain="vpc", DryRun=True),
        "ec2:CreateInternetGateway": lambda: ec2.create_internet_gateway(DryRun=True),
        "ec2:CreateVpc": lambda: ec2.create_vpc(CidrBlock=cidr, DryRun=True),
    }
    found = {}
    for action in calls.keys() & set(actions):
        try:
            calls[action]()
        except ClientError as error:
            answers = {"DryRunOperation": True, "UnauthorizedOperation": False}
            if (code := error.response["Error"]["Code"]) in answers:
                found[action] = answers[code]
    return found


def _missing(action: str, arn: str) -> Problem:
    return Problem(
        "RightMissing",
        action,
        f"denied to {arn}",
        "permission for the identity that runs the playbooks",
        "Grant it, or use another profile: export AWS_PROFILE=NAME."
        " docs/reference/iam-ports-costs.md lists all permissions."
        " If the caller does have it, skip the account checks: -e preflight_asks_the_account=false",
    )
