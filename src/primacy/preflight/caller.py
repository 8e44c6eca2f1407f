"""Checks the IAM permissions of the identity that runs the playbooks.

The IAM policy simulator covers all actions, if the caller may use it. EC2's DryRun covers those that need no
existing resource. Any other permission is reported as unknown, which does not stop the run.
"""

from __future__ import annotations

from typing import Any

from botocore.exceptions import ClientError

from primacy.preflight.backups import Bucket
from primacy.preflight.findings import Finding, Problem, Unknown

# The actions that create and change a cluster. tests/lab compares them with the calls of a full run.
ACTIONS = {
    "cloudformation": ("CreateStack", "DescribeStacks"),
    "dynamodb": ("CreateTable", "DescribeTable", "UpdateContinuousBackups"),
    "ec2": (
        "AssociateRouteTable",
        "AttachInternetGateway",
        "AuthorizeSecurityGroupIngress",
        "CreateInternetGateway",
        "CreateRoute",
        "CreateRouteTable",
        "CreateSecurityGroup",
        "CreateSubnet",
        "CreateTags",
        "CreateVpc",
        "CreateVpcEndpoint",
        "ImportKeyPair",
        "ModifyInstanceAttribute",
        "ModifySubnetAttribute",
        "ModifyVpcAttribute",
        "RunInstances",
    ),
    "iam": ("AddRoleToInstanceProfile", "CreateInstanceProfile", "CreateRole", "PassRole", "PutRolePolicy"),
}
WITH_A_KEY_OF_ITS_OWN = ("CreateAlias", "CreateKey", "EnableKeyRotation", "TagResource")
WITH_A_BUCKET = (
    "CreateBucket",
    "PutBucketPolicy",
    "PutBucketPublicAccessBlock",
    "PutBucketTagging",
    "PutBucketVersioning",
    "PutEncryptionConfiguration",
    "PutLifecycleConfiguration",
)
WITH_NAT_GATEWAYS = ("AllocateAddress", "CreateNatGateway")
SIMULATOR = "iam:SimulatePrincipalPolicy"
# The resources that a policy can name in advance: by service, the part of each ARN after the account.
OURS = {
    "cloudformation": ["stack/primacy-store-{table}/*"],
    "dynamodb": ["table/{table}"],
    "ec2": [
        f"{kind}/*"
        for kind in (
            "elastic-ip",
            "internet-gateway",
            "instance",
            "key-pair",
            "natgateway",
            "network-interface",
            "route-table",
            "security-group",
            "subnet",
            "vpc",
            "vpc-endpoint",
        )
    ],
    "iam": ["role/{cluster}-db", "instance-profile/{cluster}-db"],
    "kms": ["key/*", "alias/primacy-{cluster}"],
    "s3": ["primacy-{cluster}-{account}-{region}"],
}


def rights(
    clients: dict[str, Any], wish: dict[str, Any], bucket: Bucket | None = None, *, new: bool
) -> list[Finding]:
    """Check the permissions for resources yet to be created. A running cluster needs fewer."""
    wanted = _for_a_cluster(wish) if new else []
    if bucket and bucket.is_to_be_made():
        wanted += [f"s3:{action}" for action in WITH_A_BUCKET]
    if not wanted:
        return []
    arn = clients["sts"].get_caller_identity()["Arn"]
    if arn.endswith(":root"):
        return []
    may: dict[str, bool | None] = dict.fromkeys(wanted)
    why = "a policy allows it only for some resources or under conditions"
    try:
        may |= _simulated(clients["iam"], arn, wanted, wish)
    except ClientError as error:
        why = f"{SIMULATOR} was denied ({error.response['Error']['Code']})"
    may |= _tried(clients["ec2"], [action for action, known in may.items() if known is None])
    unknown = [action for action, known in may.items() if known is None]
    told: list[Finding] = [_missing(action, arn) for action, known in may.items() if known is False]
    return [*told, *([Unknown(f"whether {arn} is allowed {', '.join(unknown)}", why)] if unknown else [])]


def _for_a_cluster(wish: dict[str, Any]) -> list[str]:
    wanted = [f"{service}:{action}" for service, actions in ACTIONS.items() for action in actions]
    if wish["kms_key"] == "create":
        wanted += [f"kms:{action}" for action in WITH_A_KEY_OF_ITS_OWN]
    if wish["network"].get("way_out") == "nat-gateway":
        wanted += [f"ec2:{action}" for action in WITH_NAT_GATEWAYS]
    return wanted


def _simulated(iam: Any, arn: str, actions: list[str], wish: dict[str, Any]) -> dict[str, bool | None]:
    """Simulate each action. None: not allowed on every resource, but possibly on ours. Raises ClientError."""
    source = arn
    if ":assumed-role/" in arn:  # the simulator takes the role, whose ARN may have a path
        source = iam.get_role(RoleName=arn.split("/")[1])["Role"]["Arn"]
    found = {
        action: True if "allowed" in said else False if "explicitDeny" in said else None
        for action, said in _decisions(iam, PolicySourceArn=source, ActionNames=actions).items()
    }
    for service, kinds in OURS.items():
        # The simulator needs a full scenario for RunInstances, so that action stays unknown.
        open_ones = [a for a, known in found.items() if known is None and a.startswith(f"{service}:")]
        open_ones = [action for action in open_ones if action != "ec2:RunInstances"]
        if not open_ones:
            continue
        region = "" if service == "iam" else wish["region"]
        account = arn.split(":")[4]
        where = "arn:aws:s3::" if service == "s3" else f"arn:aws:{service}:{region}:{account}"
        arns = [f"{where}:{kind.format(**wish, account=account)}" for kind in kinds]
        asked = _decisions(iam, PolicySourceArn=source, ActionNames=open_ones, ResourceArns=arns)
        found |= {action: False for action, said in asked.items() if said == {"implicitDeny"}}
    return found


def _decisions(iam: Any, **asked: Any) -> dict[str, set[str]]:
    """Return each action's decisions for all resources, plus "condition" if a context value was missing."""
    found: dict[str, set[str]] = {action: set() for action in asked["ActionNames"]}
    for page in iam.get_paginator("simulate_principal_policy").paginate(**asked):
        for result in page["EvaluationResults"]:
            said = found[result["EvalActionName"]]
            said.add(result["EvalDecision"])
            said |= {one["EvalResourceDecision"] for one in result.get("ResourceSpecificResults", ())}
            said |= {"condition" for _ in result.get("MissingContextValues", ())}
    return found


def _tried(ec2: Any, actions: list[str]) -> dict[str, bool]:
    """Test with DryRun, which changes nothing, those actions that need no existing resource."""
    calls = {
        "ec2:CreateVpc": lambda: ec2.create_vpc(CidrBlock="10.0.0.0/16", DryRun=True),
        "ec2:CreateInternetGateway": lambda: ec2.create_internet_gateway(DryRun=True),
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
        " docs/reference/iam-ports-costs.md lists all permissions.",
    )
