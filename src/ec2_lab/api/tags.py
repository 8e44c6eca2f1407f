"""The tags in a call, their limits, and their condition keys.

Simulated:
- [documented] a resource has at most 50 tags; a key has 1 to 128 characters and does not start with `aws:`,
  and a value has at most 256 <Tagging AWS Resources: tag naming limits and requirements>
- [documented] outside EC2, keys and values have only letters, digits, spaces and `_.:/=+-@` <Tagging AWS
  Resources: tag naming limits and requirements>
- [documented] a call names no key twice, and IAM ignores the case of a role's keys <IAM user guide: tags>
- [documented] Route 53 adds at most 10 tags in one call <Route 53 API: ChangeTagsForResource>
- [documented (EC2, IAM), assumed (the other services)] the codes of these errors <EC2 API: error codes; IAM
  API: TagRole>
- [documented] a call that adds tags has `aws:RequestTag/KEY`, and one that adds or removes them has
  `aws:TagKeys` <IAM user guide: global condition keys>
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any
from xml.etree import ElementTree

from ec2_lab.api import route53
from ec2_lab.api.answers import Refused
from ec2_lab.api.calls import Call

Context = dict[str, tuple[str, ...]]
Pairs = list[tuple[str, str]]

TAGS_MAX, KEY_CHARS_MAX, VALUE_CHARS_MAX = 50, 128, 256
ROUTE53_TAGS_PER_CALL = 10
_PORTABLE = re.compile(r"[\w .:/=+@-]*")
# Service → the error codes for an invalid tag, and for too many.
_CODES = {
    "ec2": ("InvalidParameterValue", "TagLimitExceeded"),
    "elasticloadbalancing": ("ValidationError", "TooManyTags"),
    "cloudformation": ("ValidationError", "ValidationError"),
    "iam": ("InvalidInput", "LimitExceeded"),
    "kms": ("TagException", "LimitExceededException"),
    "logs": ("InvalidParameterException", "TooManyTagsException"),
    "monitoring": ("InvalidParameterValue", "InvalidParameterValue"),
    "route53": ("InvalidInput", "InvalidInput"),
    "s3": ("InvalidTag", "BadRequest"),
    "sns": ("InvalidParameter", "TagLimitExceeded"),
    "sts": ("ValidationError", "ValidationError"),
}


def added(call: Call, kind: str = "") -> Pairs:
    """Return the tags that the call adds. `kind` is the EC2 resource type of a tag specification."""
    if call.service == route53.SERVICE:
        return in_xml(call.body)
    if call.json_body:
        return list(_pairs(call.json_body.get("Tags") or call.json_body.get("tags")))
    if kind:
        specified = (key for key, value in call.params.items() if value == kind and _specifies(key))
        return [pair for key in specified for pair in _in_form(call, key.replace("ResourceType", "Tag"))]
    return _in_form(call, "Tag") if call.action == "CreateTags" else _in_form(call, "Tags.member")


def specified_kinds(call: Call) -> list[str]:
    """Return the resource types of an EC2 call's tag specifications."""
    return [value for key, value in call.params.items() if _specifies(key)]


def in_xml(body: bytes) -> Pairs:
    """Return the tags in the body of a request to S3 or Route 53."""
    try:
        elements = ElementTree.fromstring(body).findall(".//{*}Tag")  # noqa: S314 - from the lab's own callers
    except ElementTree.ParseError:
        return []
    return [(one.findtext("{*}Key", ""), one.findtext("{*}Value", "")) for one in elements]


def plain(tags: Any) -> dict[str, str]:
    """Convert tags from any of the forms in which moto keeps them."""
    return dict(_pairs(tags))


def of_request(pairs: Pairs, removed: Iterable[str] = ()) -> Context:
    keys = (*(key for key, _ in pairs), *removed)
    context: Context = {f"aws:requesttag/{key}".lower(): (value,) for key, value in pairs}
    return context | ({"aws:tagkeys": keys} if keys else {})


def of_call(call: Call) -> Context:
    removed = [
        *(key for key, _ in _in_form(call, "Tag") if call.action == "DeleteTags"),
        *call.listed("TagKeys.member"),
        *(call.json_body.get("TagKeys") or call.json_body.get("tagKeys") or ()),
    ]
    return of_request(added(call), removed)


def of_resource(tags: Mapping[str, str], service: str) -> Context:
    return {
        f"{prefix}:resourcetag/{key}".lower(): (value,)
        for key, value in tags.items()
        for prefix in ("aws", service)
    }


def check(service: str, pairs: Pairs, existing: Iterable[str] = ()) -> None:
    """Raise Refused unless these tags can be added to a resource that has the `existing` keys."""
    invalid, too_many = _CODES.get(service, ("ValidationException", "ValidationException"))
    for key, value in pairs:
        if not 0 < len(key) <= KEY_CHARS_MAX or len(value) > VALUE_CHARS_MAX:
            raise Refused(invalid, f"The tag '{key}' exceeds the length of a key or a value.")
        if key.lower().startswith("aws:"):
            raise Refused(invalid, "Tag keys starting with 'aws:' are reserved for internal use")
        if service != "ec2" and not _PORTABLE.fullmatch(key + value):
            raise Refused(invalid, f"The tag '{key}' has a character that is not allowed.")
    keys = {key.lower() if service == "iam" else key for key, _ in pairs}
    if len(keys) < len(pairs):
        raise Refused(invalid, "Duplicate tag keys found.")
    if service == route53.SERVICE and len(pairs) > ROUTE53_TAGS_PER_CALL:
        raise Refused(too_many, f"A call can add at most {ROUTE53_TAGS_PER_CALL} tags.")
    if pairs and len({*dict(pairs), *(key for key in existing if not key.startswith("aws:"))}) > TAGS_MAX:
        raise Refused(too_many, f"A resource can have at most {TAGS_MAX} tags.")


def _specifies(parameter: str) -> bool:
    return parameter.startswith("TagSpecification.") and parameter.endswith(".ResourceType")


def _in_form(call: Call, prefix: str) -> Pairs:
    named = re.compile(re.escape(prefix) + r"\.\d+\.Key")
    given = call.params
    return [(given[key], given.get(f"{key[:-3]}Value", "")) for key in given if named.fullmatch(key)]


def _pairs(tags: Any) -> Iterable[tuple[str, str]]:
    if isinstance(tags, Mapping):
        return [(key, value["Value"] if isinstance(value, Mapping) else value) for key, value in tags.items()]
    return [
        (tag.get("Key", tag.get("TagKey", "")), tag.get("Value", tag.get("TagValue")) or "")
        for tag in tags or ()
    ]
