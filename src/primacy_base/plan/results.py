"""Reads from a task's result what the task would change. Pure, and imported by plugins/callback/plan.py.

A module or a controller program returns Ansible's `diff`. A script, a `debug` task or a host program's `msg`
has lines of the form `OBJECT: ATTRIBUTE: OLD -> NEW`. Only a few of Ansible's own modules need more.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

from .differences import ABSENT, Difference, between_texts, between_values

Result = Mapping[str, Any]
LINE = re.compile(r"^(\S.*?): ([^:\n]+): (.+) -> (.+)$", re.MULTILINE)
APT_INSTALLS = re.compile(r"^Inst (\S+) (?:\[(\S+)\] )?\((\S+)", re.MULTILINE)  # in `apt-get --simulate`
NAMING_ARGUMENTS = ("dest", "path", "name")


def is_change(result: Result) -> bool:
    return bool(result.get("changed"))


def differences(module: str, arguments: Result, result: Result, label: str = "") -> list[Difference]:
    """Return the differences of a task, or of the loop's item with this label. Without values if unknown."""
    if found := [*_of_module(module, result), *_in_diff(arguments, result), *_in_output(result)]:
        return found

    given = (arguments.get(key) for key in NAMING_ARGUMENTS)
    named = [one for one in (label, *given) if isinstance(one, str) and one and "{{" not in one]
    return [Difference(name) for name in names(result) or named[:1]]


def names(result: Result) -> list[str]:
    """Return the paths of `file_set`, or a controller program's short names of its changes."""
    answer = result.get("result")
    listed = result.get("changed_paths") or (answer.get("changed") if isinstance(answer, Mapping) else answer)
    return [name for name in listed if isinstance(name, str) and name] if isinstance(listed, list) else []


def drift(result: Result) -> list[dict[str, Any]]:
    """Return what differs from the inventory, but is left alone. Each has an object, a value and a remedy."""
    answers = (result, result.get("result"), *(result.get("query_result") or [])[:1])
    return [dict(one) for answer in answers if isinstance(answer, Mapping) for one in answer.get("drift", ())]


def _in_diff(arguments: Result, result: Result) -> Iterator[Difference]:
    answer = result.get("result")
    entries = (answer if isinstance(answer, Mapping) else result).get("diff") or []
    for entry in [entries] if isinstance(entries, Mapping) else entries:
        name = entry.get("after_header") or result.get("path") or arguments.get("iam_name")
        before, after = entry.get("before"), entry.get("after")
        if name and isinstance(before, Mapping) and isinstance(after, Mapping):
            yield from between_values(name, before, after)
        elif name and isinstance(before, str) and isinstance(after, str):
            yield from between_texts(name, before, after)


def _in_output(result: Result) -> Iterator[Difference]:
    answer = result.get("result")
    changes = answer.get("msg") if isinstance(answer, Mapping) else None
    for text in (result.get("stdout"), result.get("msg"), changes):
        yield from (Difference(*fields) for fields in LINE.findall(str(text or "")))


def _of_module(module: str, result: Result) -> Iterator[Difference]:
    if module == "apt":
        for name, old, new in APT_INSTALLS.findall(result.get("stdout", "")):
            yield Difference(f"package {name}", "version", old or ABSENT, new)
    elif module == "systemd_service":
        yield from _of_unit(result)


def _of_unit(result: Result) -> Iterator[Difference]:
    status = result.get("status", {})
    before = {"at boot": status.get("UnitFileState"), "state": status.get("ActiveState")}
    after = dict(before)
    if "enabled" in result:
        after["at boot"] = "enabled" if result["enabled"] else "disabled"
    if "state" in result:
        after["state"] = "inactive" if result["state"] == "stopped" else "active"
    return between_values(f"unit {result['name']}", before, after)
