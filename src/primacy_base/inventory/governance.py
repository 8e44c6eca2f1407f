"""Validates the settings of governed accounts: tags, IAM names, policies, security groups and the AMI."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Mapping
from typing import Any

from . import Refused

TAGS_MAX = 40  # AWS allows 50; the rest is for ours
KEY_CHARS, VALUE_CHARS = 128, 256
# EC2 takes any character. IAM, S3, KMS and most others take these, letters, numbers and spaces.
_PUNCTUATION = "_.:/=+-@"
_POLICY = (r"arn:[a-z-]+:iam::(\d{12}|aws):policy/[!-~]+", "write arn:aws:iam::ACCOUNT:policy/NAME.")
# By setting: a pattern for its value or for each of its entries, and the remedy.
_FORMS = {
    "primacy_iam_prefix": (
        r"[A-Za-z0-9][\w-]{0,49}",
        "write up to 50 letters, digits, hyphens and underscores.",
    ),
    "primacy_iam_path": (
        r"(?!/aws-(service-role|reserved)/)(?=.{1,512}$)(/[\w.,+@=-]+)*/",
        "write / or a path that begins and ends with a slash, such as /databases/.",
    ),
    "primacy_iam_boundary": _POLICY,
    "primacy_iam_policies": _POLICY,
    "primacy_security_group_ids": (
        r"sg-([0-9a-f]{8}|[0-9a-f]{17})",
        "write the group's ID, sg-…, not its name.",
    ),
    "primacy_image_id": (r"ami-([0-9a-f]{8}|[0-9a-f]{17})", "write the AMI's ID, ami-…, or remove the line."),
}
_OPTIONAL = ("primacy_iam_boundary", "primacy_image_id")
# The highest quotas that AWS grants: policies per role, and groups per interface but for the cluster's.
_LISTS = {"primacy_iam_policies": 20, "primacy_security_group_ids": 15}


def check(values: Mapping[str, Any]) -> None:
    """Raise Refused for the first value that AWS would refuse or misread."""
    _check_tags(values.get("primacy_tags") or {})
    for name, (form, hint) in _FORMS.items():
        if name not in values or (name in _OPTIONAL and not values[name]):
            continue
        entries = list(values[name] or ()) if name in _LISTS else [values[name]]
        for entry in entries:
            if entry is None or not re.fullmatch(form, str(entry), re.ASCII):
                raise Refused("InventoryRefused", f"{name} has '{'' if entry is None else entry}'.", hint)
        if len(entries) > _LISTS.get(name, 1):
            raise Refused(
                "InventoryRefused", f"{name} has {len(entries)} entries.", f"list at most {_LISTS[name]}."
            )
    if "primacy_instance_types" in values and not (values["primacy_instance_types"] or {}).get("db"):
        raise Refused("InventoryRefused", "primacy_instance_types has no db.", "write {db: m7i.large}.")


def _check_tags(tags: Mapping[Any, Any]) -> None:
    if len(tags) > TAGS_MAX:
        hint = f"give at most {TAGS_MAX}: AWS allows 50, including Primacy's own."
        raise Refused("TagRefused", f"primacy_tags has {len(tags)} tags.", hint)
    seen: set[str] = set()
    for key, value in tags.items():
        plain = str(key).lower()
        wrong = _wrong(key, "key", KEY_CHARS) or _wrong(value, "value", VALUE_CHARS)
        if plain.startswith("primacy:") or key in ("Name", "primacy"):
            wrong = "Primacy sets this tag itself", "choose another key."
        elif plain in seen:
            wrong = "another key differs from it only in case", "keep one of them: to IAM they are the same."
        if wrong:
            raise Refused("TagRefused", f"primacy_tags has the key '{key}', but {wrong[0]}.", wrong[1])
        seen.add(plain)


def _wrong(given: Any, part: str, chars_max: int) -> tuple[str, str] | None:
    """Return what is wrong with a key or a value, and the remedy."""
    text = str(given)
    if given is None or text == "":
        return f"its {part} is empty", "write some text: CloudFormation takes no empty tag."
    if isinstance(given, Mapping | list | tuple):
        return f"its {part} has several values", "write one text, such as a/b."
    if isinstance(given, float) or (isinstance(given, bool) and part == "key"):
        return f"YAML reads its {part} as {text}, which may not be what you typed", "put it in quotes."
    if text.lower().startswith("aws:"):
        return f"its {part} begins with aws:, which is reserved for AWS", f"choose another {part}."
    if len(text) > chars_max:
        return f"its {part} has {len(text)} characters", f"use at most {chars_max}."
    if text != text.strip():
        return f"its {part} begins or ends with white space", "remove that."
    for char in text:
        if unicodedata.category(char)[0] not in "LNZ" and char not in _PUNCTUATION:
            hint = f"use letters, numbers, spaces and {' '.join(_PUNCTUATION)}: IAM and S3 take no others."
            return f"its {part} has the character {char!r} (U+{ord(char):04X})", hint
    return None
