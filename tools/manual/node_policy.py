"""The agent's AWS calls and the IAM permissions of a node's role: one list for both.

`python -m manual` writes the role's policy from it. `python -m manual.service_models` writes the agent's copy
of the actions, and the clients of `failover_agent.adapters.aws.client` make no other call.

Each statement is as narrow as AWS can enforce (Service Authorization Reference, "Actions, resources, and
condition keys"). A `*` in an ARN means the own account: by default, a role has no access to any other.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field

Condition = Mapping[str, Mapping[str, object]]

_EC2 = "arn:aws:ec2:{{ primacy_region }}:*"
_OURS = {"aws:ResourceTag/primacy:cluster": "{{ primacy_cluster }}"}
# Describe actions support no resource-level permissions, only a region condition.
_IN_REGION: Condition = {"StringEquals": {"aws:RequestedRegion": "{{ primacy_region }}"}}
_METHOD = "provision_fencing_method | default('none')"
_BY_NAT = "primacy_egress == 'nat-instances'"
_TABLES = "provision_named_table_ids | default([])"
_SUBNETS = "primacy_private_subnet_ids | default([])"
_CLOUDWATCH = "primacy_has_cloudwatch | default(false)"
_REPLICAS = "provision_has_replicas | default(false)"
_STORAGE = "primacy_data_volume_max_gib | default(0) | int > 0"
_WRITER_DNS = "primacy_writer_record | default({})"
_ZONE = "arn:aws:route53:::hostedzone/{{ primacy_writer_record.zone_id }}"
_AS_JSON = "| tojson }}"


def _arns(kind: str, ids: str) -> str:
    """Return a template expression for the ARNs of resources that the inventory names by ID."""
    prefix = f"'arn:aws:ec2:' ~ primacy_region ~ ':*:{kind}/'"
    return f"{{{{ {ids} | map('replace', '', {prefix}, 1) | list {_AS_JSON}"


@dataclass(frozen=True, slots=True)
class Statement:
    """One statement of the policy."""

    sid: str
    actions: tuple[str, ...]
    resource: str = "*"  # or a Jinja expression that yields a JSON list
    condition: Condition = field(default_factory=dict)
    when: str = ""  # a Jinja condition; empty: always


STATEMENTS = (
    Statement(
        "ReadRoutesAndInterfaces",
        ("ec2:DescribeNetworkInterfaces", "ec2:DescribeRouteTables"),
        condition=_IN_REGION,
    ),
    # EC2 has no condition key for a route's destination, so this allows changing any route in the table.
    Statement(
        "MoveTheVirtualAddress",
        ("ec2:CreateRoute", "ec2:ReplaceRoute"),
        f"{_EC2}:route-table/*",
        {"StringEquals": {**_OURS, "aws:ResourceTag/primacy:table": "private"}},
    ),
    # Tables that existed before the cluster do not have its tags, and are not given any.
    Statement(
        "MoveTheVirtualAddressInNamedTables",
        ("ec2:CreateRoute", "ec2:ReplaceRoute"),
        _arns("route-table", _TABLES),
        when=_TABLES,
    ),
    Statement(
        "SeeNatInstancesAndWhomToFence",
        ("ec2:DescribeInstances",),
        condition=_IN_REGION,
        when=f"{_BY_NAT} or {_METHOD} != 'none' or {_REPLICAS}",
    ),
    Statement(
        "SeeWhetherNatInstancesAreWell", ("ec2:DescribeInstanceStatus",), condition=_IN_REGION, when=_BY_NAT
    ),
    Statement(
        "SeeWhereToCutOff",
        ("ec2:DescribeNetworkAcls",),
        condition=_IN_REGION,
        when=f"{_METHOD} != 'none'",
    ),
    Statement(
        "StopALostNode",
        ("ec2:StartInstances", "ec2:StopInstances"),
        f"{_EC2}:instance/*",
        {"StringEquals": {**_OURS, "aws:ResourceTag/primacy:role": "db"}},
        when=f"{_METHOD} == 'stop-instance'",
    ),
    Statement(
        "StopALostNodeOfTheNextGeneration",
        ("ec2:StartInstances", "ec2:StopInstances"),
        f"{_EC2}:instance/*",
        {"StringEquals": {**_OURS, "aws:ResourceTag/primacy:role": "db_next"}},
        when=f"{_METHOD} == 'stop-instance' and primacy_builds_next_generation | default(false)",
    ),
    # For the primary's monitor.
    Statement(
        "ScaleTheReplicas",
        ("ec2:StartInstances", "ec2:StopInstances"),
        f"{_EC2}:instance/*",
        {"StringEquals": _OURS, "StringLike": {"aws:ResourceTag/Name": "read*"}},
        when=_REPLICAS,
    ),
    # Starting an instance with encrypted volumes needs this permission of the caller. Without it, EC2 accepts
    # the request but the instance stays stopped. A key that the playbook creates grants it in its key policy.
    Statement(
        "StartItWithItsKey",
        ("kms:CreateGrant",),
        "{{ primacy_kms_key }}",
        {
            "Bool": {"kms:GrantIsForAWSResource": "true"},
            "StringEquals": {"kms:ViaService": "ec2.{{ primacy_region }}.amazonaws.com"},
        },
        when=f"({_METHOD} == 'stop-instance' or {_REPLICAS})"
        " and primacy_kms_key | default('') not in ['', 'create']",
    ),
    Statement(
        "CutALostNodeOff",
        ("ec2:ReplaceNetworkAclAssociation",),
        f"{_EC2}:subnet/*",
        {"StringEquals": _OURS},
        when=f"{_METHOD} == 'isolate'",
    ),
    Statement(
        "CutALostNodeOffInItsNamedSubnet",
        ("ec2:ReplaceNetworkAclAssociation",),
        _arns("subnet", _SUBNETS),
        when=f"{_METHOD} == 'isolate' and {_SUBNETS}",
    ),
    # Any ACL, for our subnets: `unfence` restores the previous one, usually the VPC's untagged default.
    Statement(
        "GiveItItsNetworkBack",
        ("ec2:ReplaceNetworkAclAssociation",),
        f"{_EC2}:network-acl/*",
        when=f"{_METHOD} == 'isolate'",
    ),
    # For failover-storage, which has the same role.
    Statement(
        "ReadVolumes",
        ("ec2:DescribeVolumes", "ec2:DescribeVolumesModifications"),
        condition=_IN_REGION,
        when=_STORAGE,
    ),
    Statement(
        "GrowDataVolumes",
        ("ec2:ModifyVolume",),
        f"{_EC2}:volume/*",
        {"StringEquals": {**_OURS, "aws:ResourceTag/primacy:volume": "data"}},
        when=_STORAGE,
    ),
    # For the monitor, which has the same role.
    Statement(
        "PublishEvents",
        ("sns:Publish",),
        "{{ primacy_topic_arn }}",
        when="primacy_sns_topic | default('')",
    ),
    Statement("ReadTheWritersName", ("route53:ListResourceRecordSets",), _ZONE, when=_WRITER_DNS),
    Statement(
        "PointTheWritersNameHere",
        ("route53:ChangeResourceRecordSets",),
        _ZONE,
        {
            "ForAllValues:StringEquals": {
                "route53:ChangeResourceRecordSetsNormalizedRecordNames": [
                    "{{ primacy_writer_record.name.lower().rstrip('.') }}"
                ],
                "route53:ChangeResourceRecordSetsRecordTypes": ["A"],
                "route53:ChangeResourceRecordSetsActions": ["UPSERT"],
            }
        },
        when=_WRITER_DNS,
    ),
    # PutMetricData supports no resource-level permissions.
    Statement(
        "SendMetrics",
        ("cloudwatch:PutMetricData",),
        condition={"StringEquals": {**_IN_REGION["StringEquals"], "cloudwatch:namespace": "Primacy"}},
        when=_CLOUDWATCH,
    ),
    Statement(
        "SendLogs",
        ("logs:CreateLogStream", "logs:PutLogEvents"),
        "arn:aws:logs:{{ primacy_region }}:*:log-group:/primacy/{{ primacy_cluster }}/*",
        when=_CLOUDWATCH,
    ),
    Statement(
        "KeepTheLease",
        ("dynamodb:GetItem", "dynamodb:PutItem", "dynamodb:Query"),
        "arn:aws:dynamodb:{{ primacy_region }}:*:table/{{ primacy_store_table }}",
        {
            "ForAllValues:StringLike": {  # the second is for later generations
                "dynamodb:LeadingKeys": ["{{ primacy_cluster }}", "{{ primacy_cluster }}#*"]
            },
            "Null": {"dynamodb:LeadingKeys": "false"},  # else a request without any key passes
        },
    ),
)

ACTIONS = frozenset(action for entry in STATEMENTS for action in entry.actions)


def policy() -> str:
    """Return the policy as a Jinja template for Ansible."""
    *first, last = STATEMENTS  # the last one is always there, and has no comma after it
    statements = [_statement(entry) + ",\n" for entry in first] + [_statement(last) + "\n"]
    parts = [
        f"{{% if {entry.when} %}}\n{text}{{% endif %}}\n" if entry.when else text
        for entry, text in zip(STATEMENTS, statements, strict=True)
    ]
    return '{\n  "Version": "2012-10-17",\n  "Statement": [\n' + "".join(parts) + "  ]\n}\n"


def _statement(entry: Statement) -> str:
    whole: dict[str, object] = {
        "Sid": entry.sid,
        "Effect": "Allow",
        "Action": list(entry.actions),
        "Resource": entry.resource,
    }
    if entry.condition:
        whole["Condition"] = entry.condition
    text = "\n".join("    " + line for line in json.dumps(whole, indent=2).splitlines())
    return text.replace(f'"{entry.resource}"', entry.resource) if entry.resource.endswith(_AS_JSON) else text
