"""Map an API call to the IAM actions, resources and condition keys that authorize it.

Simulated:
- [documented] PutMetricData has no resource, but the key `cloudwatch:namespace`; alarms, dashboards, log
  groups, log streams and topics are authorized by ARN <Service Authorization Reference: CloudWatch,
  CloudWatch Logs, SNS>
- [documented] a call that creates a resource with tags needs the permission to tag it too <Service
  Authorization Reference: each service's dependent actions>
- [documented] adding a role to an instance profile needs iam:PassRole on the role <IAM API:
  AddRoleToInstanceProfile>
- [documented (the caller's permissions), assumed (in the creating call)] a stack creates its table with the
  caller's permissions and the stack's tags <CloudFormation user guide: control access with IAM>
- [assumed] a call on a log group is authorized on `log-group:NAME:log-stream:`, which `log-group:NAME:*`
  matches and `log-group:NAME` does not
- [assumed] calls to other services match any resource that a statement names
- [documented] the requested region of every IAM call is us-east-1 <IAM user guide: aws:RequestedRegion>
- [documented] DynamoDB calls are authorized on the table and the requested partition keys
  (`dynamodb:LeadingKeys`); a Scan has none <DynamoDB developer guide: conditions for fine-grained access>
- [assumed] if the table is missing or has a different key, the first attribute counts as the key, so the
  caller gets the table error instead of a permission error
- [documented] a DynamoDB transaction needs permission for each of its operations <DynamoDB: transactions>
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from ec2_lab.api import (
    ACCOUNT,
    current_region,
    ec2_resources,
    moto_tables,
    roles,
    route53,
    tags,
    web_identity,
)
from ec2_lab.api.calls import Call
from ec2_lab.api.named_resources import OF_SERVICE, Named
from ec2_lab.api.policies import Request
from ec2_lab.api.secrets import resources as secrets
from ec2_lab.model import MONITORING_ADDRESSES

AlarmTags = Mapping[str, Mapping[str, str]]  # by ARN

_PREFIX = {"monitoring": "cloudwatch", "email": "ses"}  # signing name → IAM's, where they differ
_FREE = "sts:GetCallerIdentity"
_TRANSACTION_PARTS = {
    "Put": "PutItem",
    "Update": "UpdateItem",
    "Delete": "DeleteItem",
    "ConditionCheck": "ConditionCheckItem",
    "Get": "GetItem",
}
_TAGGED_BY = {
    **{f"Create{kind}": f"Tag{kind}" for kind in ("Role", "InstanceProfile", "Policy")},
    **dict.fromkeys(("CreateLoadBalancer", "CreateTargetGroup", "CreateListener"), "AddTags"),
    **dict.fromkeys(("CreateKey", "CreateLogGroup", "CreateSecret", "CreateTable"), "TagResource"),
    **dict.fromkeys(("CreateTopic", "PutDashboard", "PutMetricAlarm"), "TagResource"),
    "PutParameter": "AddTagsToResource",
}
_KEY_EQUALS = re.compile(r"(#?[\w.-]+)\s*=\s*(:\w+)")


def requests(call: Call, ec2: Any, alarms: AlarmTags) -> Iterator[Request]:
    """Yield the IAM requests that must all be allowed. `ec2` is moto's EC2 backend."""
    region = {"aws:requestedregion": ("us-east-1" if call.service == "iam" else current_region(),)}
    for request in _requests(call, ec2, alarms):
        yield replace(request, context={**region, **request.context})


def check_tags(call: Call, ec2: Any, alarms: AlarmTags) -> None:
    """Raise Refused if the call's tags exceed a limit."""
    if call.service == "ec2":
        ec2_resources.check_tags(call, ec2)
    elif added := tags.added(call):
        for named in _named(call, alarms):
            tags.check(call.service, added, () if call.action == "CreateListener" else named.tags)


def _requests(call: Call, ec2: Any, alarms: AlarmTags) -> Iterator[Request]:
    if call.action == web_identity.GET_TOKEN:
        yield from web_identity.requests(call)
    elif call.service == "ec2":
        yield from ec2_resources.requests(call, ec2)
    elif call.service == route53.SERVICE:
        yield route53.request(call.action, call.params.get("Resource", ""), call.body)
    elif call.service == "dynamodb" and call.action.startswith("Transact"):
        for item in call.json_body.get("TransactItems", []):
            for part in item.keys() & _TRANSACTION_PARTS.keys():
                yield from _on(_table(item[part]), "dynamodb", _TRANSACTION_PARTS[part], {})
    elif f"{call.service}:{call.action}" != _FREE:
        for named in _named(call, alarms):
            yield from _on(named, _PREFIX.get(call.service, call.service), call.action, tags.of_call(call))
    if call.action == "AddRoleToInstanceProfile" and (role := roles.find(call.params.get("RoleName", ""))):
        yield roles.passing(role.arn, "ec2")
    if call.action == "CreateStack":
        for name in moto_tables.declared(call):
            yield from _on(_table({"TableName": name}), "dynamodb", "CreateTable", tags.of_call(call))


def _on(named: Named, service: str, action: str, given: tags.Context) -> Iterator[Request]:
    context = named.context | tags.of_resource(named.tags, service) | given
    yield Request(f"{service}:{action}", named.arn, context)
    if given and action in _TAGGED_BY:
        arn = named.arn
        if action == "CreateKey":
            arn = f"arn:aws:kms:{current_region()}:{ACCOUNT}:key/*"
        elif action == "CreateListener":
            arn = f"{arn}/*".replace(":loadbalancer/", ":listener/")
        creating: tags.Context = {f"{service}:createaction": (action,)}
        yield Request(f"{service}:{_TAGGED_BY[action]}", arn, context | creating)


def _named(call: Call, alarms: AlarmTags) -> list[Named]:
    if call.service == "dynamodb":
        return [_table(call.json_body)]
    if call.service in secrets.SERVICES:
        return [Named(arn, tags.plain(own), context) for arn, own, context in secrets.named(call)]
    if call.service in MONITORING_ADDRESSES:
        return _of_monitoring(call, alarms)
    return (list(OF_SERVICE[call.service](call)) if call.service in OF_SERVICE else []) or [Named(None)]


def _of_monitoring(call: Call, alarms: AlarmTags) -> list[Named]:
    asked, here = call.json_body, f"{current_region()}:{ACCOUNT}"
    if call.service == "sns":
        new = f"arn:aws:sns:{here}:{call.params['Name']}" if call.action == "CreateTopic" else None
        arn = next(filter(None, map(call.params.get, ("TopicArn", "TargetArn", "ResourceArn"))), new)
        return [Named(arn, getattr(secrets.backend("sns").topics.get(arn), "_tags", {}))]
    if call.service == "logs":
        group = asked.get("logGroupName") or asked.get("resourceArn", "").partition(":log-group:")[2]
        arn, own = f"arn:aws:logs:{here}:log-group:{group}", secrets.backend("logs").tagger
        stream = "" if "resourceArn" in asked else f":log-stream:{asked.get('logStreamName', '')}"
        return [Named(arn + stream, own.get_tag_dict_for_resource(arn)) if group else Named(None)]
    if call.action == "PutMetricData":
        return [Named("*", {}, {"cloudwatch:namespace": (str(asked.get("Namespace")),)})]
    found = [
        f"arn:aws:cloudwatch:{prefix}{name}"
        for key, prefix in (("Alarm", f"{here}:alarm:"), ("Dashboard", f":{ACCOUNT}:dashboard/"))
        for name in (asked.get(f"{key}Name"), *asked.get(f"{key}Names", []))
        if name
    ]
    return [Named(arn, alarms.get(arn, {})) for arn in found or [asked.get("ResourceARN", "*")]]


def _table(asked: dict[str, Any]) -> Named:
    name = str(asked.get("TableName") or asked.get("ResourceArn", "")).rpartition("/")[2]
    if not name:
        return Named("*")
    keys, table = tuple(_leading_keys(name, asked)), secrets.backend("dynamodb").tables.get(name)
    return Named(
        f"arn:aws:dynamodb:{current_region()}:{ACCOUNT}:table/{name}",
        tags.plain(table and table.tags),
        {"dynamodb:leadingkeys": keys} if keys else {},
    )


def _leading_keys(table_name: str, asked: dict[str, Any]) -> Iterator[str]:
    table = secrets.backend("dynamodb").tables.get(table_name)
    key = table.hash_key_attr if table else ""
    for given in (asked.get("Key"), asked.get("Item")):
        if given:
            yield str(next(iter(given.get(key, next(iter(given.values()))).values())))
    names, values = asked.get("ExpressionAttributeNames", {}), asked.get("ExpressionAttributeValues", {})
    for name, value in _KEY_EQUALS.findall(asked.get("KeyConditionExpression", "")):
        if names.get(name, name) == key and value in values:
            yield str(next(iter(values[value].values())))
