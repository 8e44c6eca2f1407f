"""Map an API call to the IAM actions, resources and condition keys that authorize it.

Simulated:
- [documented] resources and condition keys of the calls in `_EC2`; Describe actions have no resource, so only
  `*` matches them <Service Authorization Reference: Amazon EC2>
- [documented] PutMetricData has no resource, but the key `cloudwatch:namespace`; alarms, dashboards, log
  groups, log streams and topics are authorized by ARN <Service Authorization Reference: CloudWatch,
  CloudWatch Logs, SNS>
- [documented] creating an alarm or a log group with tags needs TagResource too <CloudWatch API:
  PutMetricAlarm; CloudWatch Logs API: CreateLogGroup>
- [assumed] a call on a log group is authorized on `log-group:NAME:log-stream:`, which `log-group:NAME:*`
  matches and `log-group:NAME` does not
- [assumed] other EC2 calls, and calls to other services, match any resource that a statement names
- [documented] the requested region of every IAM call is us-east-1 <IAM user guide: aws:RequestedRegion>
- [documented] creating a role or an instance profile with tags needs the permission to tag it <Service
  Authorization Reference: IAM>
- [assumed] a resource that does not exist has no tags, so a condition on them denies the call
- [assumed] ReplaceNetworkAclAssociation is authorized on the new ACL and the subnet, not on the old ACL
- [documented] DynamoDB calls are authorized on the table and the requested partition keys
  (`dynamodb:LeadingKeys`); a Scan has none <DynamoDB developer guide: conditions for fine-grained access>
- [assumed] if the table is missing or has a different key, the first attribute counts as the key, so the
  caller gets the table error instead of a permission error
- [documented] a DynamoDB transaction needs permission for each of its operations <DynamoDB: transactions>
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from ec2_lab.api import ACCOUNT, current_region, route53, web_identity
from ec2_lab.api.calls import Call
from ec2_lab.api.policies import Request
from ec2_lab.api.secrets import resources as secrets
from ec2_lab.model import MONITORING_ADDRESSES

_Context = dict[str, tuple[str, ...]]

_PREFIX = {"monitoring": "cloudwatch", "email": "ses"}  # signing name → IAM's, where they differ
_FREE = "sts:GetCallerIdentity"
_TRANSACTION_PARTS = {
    "Put": "PutItem",
    "Update": "UpdateItem",
    "Delete": "DeleteItem",
    "ConditionCheck": "ConditionCheckItem",
    "Get": "GetItem",
}
# Action → resource type, and the parameter that holds the resource IDs.
_EC2 = {
    **dict.fromkeys(("CreateRoute", "ReplaceRoute", "DeleteRoute"), ("route-table", "RouteTableId")),
    **dict.fromkeys(
        ("StartInstances", "StopInstances", "RebootInstances", "TerminateInstances"),
        ("instance", "InstanceId"),
    ),
    "ModifyVolume": ("volume", "VolumeId"),
}
_TAGGED_BY = {"CreateRole": "TagRole", "CreateInstanceProfile": "TagInstanceProfile"}
_KEY_EQUALS = re.compile(r"(#?[\w.-]+)\s*=\s*(:\w+)")


def requests(call: Call, ec2: Any) -> list[Request]:
    """Return the IAM requests that must all be allowed. `ec2` is moto's EC2 backend."""
    service = _PREFIX.get(call.service, call.service)
    if f"{service}:{call.action}" == _FREE:
        return []
    if call.action == web_identity.GET_TOKEN:
        return web_identity.requests(call)
    if call.service == "dynamodb":
        return list(_of_dynamodb(call))
    if call.service == route53.SERVICE:
        return [route53.request(call.action, call.params.get("Resource", ""), call.body)]
    if call.service in secrets.SERVICES:
        return secrets.requests(call)
    if call.service == "ec2":
        return [Request(f"ec2:{call.action}", arn, context) for arn, context in _of_ec2(call, ec2)]
    if call.service in MONITORING_ADDRESSES:
        namespace = call.json_body.get("Namespace") if call.action == "PutMetricData" else None
        context = _here() | ({"cloudwatch:namespace": (str(namespace),)} if namespace else {})
        tags = call.action.startswith(("Create", "Put")) and call.json_body.keys() & {"Tags", "tags"}
        needed = [call.action, "TagResource"] if tags else [call.action]
        return [Request(f"{service}:{one}", arn, context) for one in needed for arn in _of_monitoring(call)]
    context = {"aws:requestedregion": ("us-east-1",)} if service == "iam" else _here()
    actions = [call.action]
    if call.action in _TAGGED_BY and "Tags.member.1.Key" in call.params:
        actions.append(_TAGGED_BY[call.action])
    return [Request(f"{service}:{action}", None, context) for action in actions]


def _here() -> _Context:
    return {"aws:requestedregion": (current_region(),)}


def _of_monitoring(call: Call) -> list[str | None]:
    asked = call.json_body
    if call.service == "sns":
        return [call.params.get("TopicArn") or call.params.get("TargetArn")]
    if call.service == "logs":
        group, stream = asked.get("logGroupName"), asked.get("logStreamName", "")
        return [group and f"arn:aws:logs:{current_region()}:{ACCOUNT}:log-group:{group}:log-stream:{stream}"]
    found: list[str | None] = [
        f"arn:aws:cloudwatch:{prefix}{name}"
        for key, prefix in (
            ("Alarm", f"{current_region()}:{ACCOUNT}:alarm:"),
            ("Dashboard", f":{ACCOUNT}:dashboard/"),
        )
        for name in (asked.get(f"{key}Name"), *asked.get(f"{key}Names", []))
        if name
    ]
    return found or [asked.get("ResourceARN", "*")]


def _of_ec2(call: Call, ec2: Any) -> Iterator[tuple[str | None, _Context]]:
    if call.action.startswith("Describe"):
        yield "*", _here()
    elif call.action == "ReplaceNetworkAclAssociation":
        association = call.params.get("AssociationId", "")
        acls = ec2.network_acls.values()
        subnets = [a.subnet_id for acl in acls for a in acl.associations if a.id == association]
        yield _tagged(ec2, "subnet", subnets[0] if subnets else "")
        yield _tagged(ec2, "network-acl", call.params.get("NetworkAclId", ""))
    elif call.action in _EC2:
        kind, parameter = _EC2[call.action]
        for found in call.listed(parameter) or [call.params.get(parameter, "")]:
            yield _tagged(ec2, kind, found)
    else:
        yield None, _here()


def _tagged(ec2: Any, kind: str, resource_id: str) -> tuple[str, _Context]:
    tags = dict(ec2.tags.get(resource_id) or {})
    context = _here()
    for key, value in tags.items():
        context |= dict.fromkeys(
            (f"aws:resourcetag/{key}".lower(), f"ec2:resourcetag/{key}".lower()), (value,)
        )
    return f"arn:aws:ec2:{current_region()}:{ACCOUNT}:{kind}/{resource_id}", context


def _of_dynamodb(call: Call) -> Iterator[Request]:
    if not call.action.startswith("Transact"):
        yield _of_table(call.action, call.json_body)
        return
    for item in call.json_body.get("TransactItems", []):
        for part, asked in item.items():
            if part in _TRANSACTION_PARTS:
                yield _of_table(_TRANSACTION_PARTS[part], asked)


def _of_table(action: str, asked: dict[str, Any]) -> Request:
    name = str(asked.get("TableName", "")).rpartition("/")[2]
    if not name:
        return Request(f"dynamodb:{action}", "*", _here())
    keys = tuple(_leading_keys(name, asked))
    context = {**_here(), "dynamodb:leadingkeys": keys} if keys else _here()
    return Request(
        f"dynamodb:{action}", f"arn:aws:dynamodb:{current_region()}:{ACCOUNT}:table/{name}", context
    )


def _leading_keys(table_name: str, asked: dict[str, Any]) -> Iterator[str]:
    from moto.backends import get_backend

    table = get_backend("dynamodb")[ACCOUNT][current_region()].tables.get(table_name)
    key = table.hash_key_attr if table else ""
    for given in (asked.get("Key"), asked.get("Item")):
        if given:
            yield str(next(iter(given.get(key, next(iter(given.values()))).values())))
    names, values = asked.get("ExpressionAttributeNames", {}), asked.get("ExpressionAttributeValues", {})
    for name, value in _KEY_EQUALS.findall(asked.get("KeyConditionExpression", "")):
        if names.get(name, name) == key and value in values:
            yield str(next(iter(values[value].values())))
