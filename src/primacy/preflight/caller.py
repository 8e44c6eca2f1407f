"""The rights of whoever runs the playbooks, one by one.

IAM's simulator knows all of them, where the caller may ask it; EC2's DryRun knows those that need nothing to
exist. What neither tells is not known, and no reason to refuse.
"""

from __future__ import annotations

from typing import Any

from botocore.exceptions import ClientError

from primacy.preflight.backups import Bucket
from primacy.preflight.findings import Finding, Problem, Unknown

# What makes and changes a cluster. tests/lab compares this with the calls of a whole run.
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
# What they are for, as far as a policy may name it beforehand: by service, its ARNs after the account.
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
    """Only of what is not there yet: a cluster that runs needs fewer, and shows which."""
    wanted = _for_a_cluster(wish) if new else []
    if bucket and bucket.is_to_be_made():
        wanted += [f"s3:{action}" for action in WITH_A_BUCKET]
    if not wanted:
        return []
    arn = clients["sts"].get_caller_identity()["Arn"]
    if arn.endswith(":root"):
        return []
    may: dict[str, bool | None] = dict.fromkeys(wanted)
    why = "a policy allows it for some resources or under conditions"
    try:
        may |= _simulated(clients["iam"], arn, wanted, wish)
    except ClientError as error:
        why = f"{SIMULATOR} is refused ({error.response['Error']['Code']})"
    may |= _tried(clients["ec2"], [action for action, known in may.items() if known is None])
    unknown = [action for action, known in may.items() if known is None]
    told: list[Finding] = [_missing(action, arn) for action, known in may.items() if known is False]
    return [*told, *([Unknown(f"whether {arn} may {', '.join(unknown)}", why)] if unknown else [])]


def _for_a_cluster(wish: dict[str, Any]) -> list[str]:
    wanted = [f"{service}:{action}" for service, actions in ACTIONS.items() for action in actions]
    if wish["kms_key"] == "create":
        wanted += [f"kms:{action}" for action in WITH_A_KEY_OF_ITS_OWN]
    if wish["network"].get("way_out") == "nat-gateway":
        wanted += [f"ec2:{action}" for action in WITH_NAT_GATEWAYS]
    return wanted


def _simulated(iam: Any, arn: str, actions: list[str], wish: dict[str, Any]) -> dict[str, bool | None]:
    """None: not for every resource, perhaps for ours. Raises ClientError."""
    source = arn
    if ":assumed-role/" in arn:  # the simulator takes the role, whose ARN may have a path
        source = iam.get_role(RoleName=arn.split("/")[1])["Role"]["Arn"]
    found = {
        action: True if "allowed" in said else False if "explicitDeny" in said else None
        for action, said in _decisions(iam, PolicySourceArn=source, ActionNames=actions).items()
    }
    for service, kinds in OURS.items():
        # The simulator wants a whole scenario for RunInstances; without one it stays unknown.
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
    """By action, what was said of any resource; also that a condition lacked what it needs."""
    found: dict[str, set[str]] = {action: set() for action in asked["ActionNames"]}
    for page in iam.get_paginator("simulate_principal_policy").paginate(**asked):
        for result in page["EvaluationResults"]:
            said = found[result["EvalActionName"]]
            said.add(result["EvalDecision"])
            said |= {one["EvalResourceDecision"] for one in result.get("ResourceSpecificResults", ())}
            said |= {"condition" for _ in result.get("MissingContextValues", ())}
    return found


def _tried(ec2: Any, actions: list[str]) -> dict[str, bool]:
    """By DryRun, which changes nothing; only calls that name nothing that would have to exist."""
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
        f"not allowed to {arn}",
        "allowed to whoever runs the playbooks",
        "Have it allowed, or name another profile: export AWS_PROFILE=NAME. docs/getting-started/first-aws-cluster.md has"
        " the whole list.",
    )
