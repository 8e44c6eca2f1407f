"""Validate a request against botocore's model of its operation; botocore itself checks only minimums.

Simulated:
- [documented (limits), assumed (text)] required members, lengths, ranges, patterns and enumerations of
  CloudWatch and CloudWatch Logs requests <botocore's service models>
- [documented (limits), assumed (text)] the lengths and patterns of the texts in requests to CloudFormation,
  DynamoDB, ELB, IAM, KMS, Secrets Manager, SNS, SSM and STS <botocore's service models>
"""

from __future__ import annotations

import functools
import re
import unicodedata
from collections.abc import Iterator
from typing import Any

from ec2_lab.api.answers import Refused
from ec2_lab.api.calls import Call

_TYPES: dict[str, Any] = {
    "structure": dict,
    "map": dict,
    "list": list,
    "string": str,
    "boolean": bool,
    "integer": int,
    "long": int,
    "double": int | float | str,  # NaN and the infinities are sent as strings
    "timestamp": int | float,
}


# By the service in a call's signature: its model, and its code for a text that violates it.
_MODELS = {
    "cloudformation": ("cloudformation", "ValidationError"),
    "dynamodb": ("dynamodb", "ValidationException"),
    "elasticloadbalancing": ("elbv2", "ValidationError"),
    "iam": ("iam", "ValidationError"),
    "kms": ("kms", "ValidationException"),
    "secretsmanager": ("secretsmanager", "ValidationException"),
    "sns": ("sns", "InvalidParameter"),
    "ssm": ("ssm", "ValidationException"),
    "sts": ("sts", "ValidationError"),
}
# Python has no Unicode classes. One character stands in for each class, in both the pattern and the text.
_STAND_INS = {"L": "a", "N": "0", "Z": " "}
_CLASSES = {r"\p{L}": "a-zA-Z", r"\p{N}": "0-9", r"\p{Z}": " "}


def check_texts(call: Call) -> None:
    """Raise Refused if a text in the request is too short, too long, or does not match its pattern."""
    if call.service not in _MODELS:
        return
    model, code = _MODELS[call.service]
    if call.action not in _service(model).operation_names:
        return
    request = _service(model).operation_model(call.action).input_shape
    texts = _flattened(call.json_body, ()) if call.json_body else _split(call.params)
    for path, text in texts:
        shape = _shape_at(request, path)
        if shape is not None and shape.type_name == "string":
            for rule in _broken(shape, text):
                raise _refusal(code, ".".join(path), rule)


def _split(form: dict[str, str]) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield the texts of the query protocol, each with its path. A list's entry has only its number."""
    for key, text in form.items():
        yield tuple(step for step in key.split(".") if step != "member"), text


def _flattened(value: object, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], str]]:
    if isinstance(value, str):
        yield path, value
    elif isinstance(value, dict | list):
        for step, each in value.items() if isinstance(value, dict) else enumerate(value, 1):
            yield from _flattened(each, (*path, str(step)))


def _shape_at(shape: Any, path: tuple[str, ...]) -> Any | None:
    """Return the shape of a request's part; None if the model lacks it, or if it lies in a map."""
    for step in path:
        if shape is None or shape.type_name not in ("structure", "list"):
            return None
        shape = shape.member if shape.type_name == "list" else shape.members.get(step)
    return shape


def _refusal(code: str, where: str, rule: str) -> Refused:
    text = f"Value at '{where}' failed to satisfy constraint: Member must {rule}"
    return Refused(code, f"1 validation error detected: {text}")


def check(model: str, call: Call, code: str) -> None:
    """Raise Refused with `code` if the request violates the model of this name."""
    shape = _service(model).operation_model(call.action).input_shape
    for where, rule in _violations(shape, call.json_body, ""):
        raise _refusal(code, where.lstrip("."), rule)


@functools.cache
def _service(model: str) -> Any:
    import botocore.session

    return botocore.session.get_session().get_service_model(model)


def _violations(shape: Any, value: Any, where: str) -> Iterator[tuple[str, str]]:
    if not isinstance(value, _TYPES.get(shape.type_name, object)):
        yield where, f"be of type {shape.type_name}"
        return
    yield from ((where, rule) for rule in _broken(shape, value))
    if shape.type_name == "structure":
        yield from ((f"{where}.{key}", "not be null") for key in shape.required_members if key not in value)
        for key in value.keys() & shape.members.keys():
            yield from _violations(shape.members[key], value[key], f"{where}.{key}")
    elif shape.type_name == "list":
        for number, member in enumerate(value, 1):
            yield from _violations(shape.member, member, f"{where}.{number}.member")


def _broken(shape: Any, value: Any) -> Iterator[str]:
    limits = shape.metadata
    what, size = ("length", len(value)) if isinstance(value, str | list | dict) else ("value", value)
    if size < limits.get("min", size):
        yield f"have {what} greater than or equal to {limits['min']}"
    if size > limits.get("max", size):
        yield f"have {what} less than or equal to {limits['max']}"
    if value not in limits.get("enum", [value]):
        yield f"satisfy enum value set: [{', '.join(limits['enum'])}]"
    if "pattern" in limits and not _matches(limits["pattern"], value):
        yield f"satisfy regular expression pattern: {limits['pattern']}"


def _matches(pattern: str, text: str) -> bool:
    """True also for a pattern that only Java can read."""
    if "\\p" in pattern:
        text = "".join(c if c.isascii() else _STAND_INS.get(unicodedata.category(c)[0], c) for c in text)
        for name, members in _CLASSES.items():
            pattern = pattern.replace(name, members)
    try:
        return bool(re.fullmatch(pattern, text, re.ASCII | re.DOTALL))
    except re.error:
        return True
