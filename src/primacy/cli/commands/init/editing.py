"""Changes settings in a YAML file, and leaves all its other lines as they are. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from typing import Any

import yaml

_NO_CONTENT = re.compile(r"\s*(#.*)?\s*|\.\.\.\s*")


def line_of(name: str, value: Any) -> str:
    """Return the setting on one line, quoted where YAML needs it."""
    inline = yaml.safe_dump([value], default_flow_style=True, width=10**6, sort_keys=False).strip()[1:-1]
    return f"{name}: {inline}"


def names_in(text: str) -> set[str]:
    """Return the settings that can be edited: none in an encrypted file, or one in JSON's style."""
    return {key.value for key, _ in _entries(text)}


def edited(text: str, values: Mapping[str, Any], removed: Collection[str] = ()) -> str:
    """Return `text` with these values for the settings that it has, and without the `removed` ones."""
    lines = text.splitlines(keepends=True)
    entries = _entries(text)
    ends = [*(key.start_mark.line for key, _ in entries[1:]), len(lines)]
    for (key, value), next_line in reversed(list(zip(entries, ends, strict=False))):
        first = key.start_mark.line
        end = next_line
        while end > first + 1 and _NO_CONTENT.fullmatch(lines[end - 1]):
            end -= 1

        if key.value in removed:
            del lines[first:end]
        elif key.value in values:
            has_one_line = value.end_mark.line == first
            rest = lines[first][value.end_mark.column :] if has_one_line else _newline(text)
            lines[first:end] = [" " * key.start_mark.column + line_of(key.value, values[key.value]) + rest]
    return "".join(lines)


def extended(text: str, values: Mapping[str, Any], comment: str) -> str:
    """Return `text` with these settings at its end, after a comment."""
    if not values:
        return text
    newline = _newline(text)
    indent = " " * next((key.start_mark.column for key, _ in _entries(text)), 0)
    marker = re.search(r"(?m)^\.\.\.\s*$", text)
    body, rest = (text[: marker.start()], text[marker.start() :]) if marker else (text, "")
    added = [f"# {comment}", *(line_of(name, value) for name, value in values.items())]
    gap = newline if body.endswith("\n") else newline * 2
    return body + gap + "".join(f"{indent}{line}{newline}" for line in added) + rest


def _entries(text: str) -> list[tuple[yaml.Node, yaml.Node]]:
    try:
        root = yaml.compose(text, Loader=yaml.BaseLoader)
    except yaml.YAMLError:
        return []
    return list(root.value) if isinstance(root, yaml.MappingNode) and not root.flow_style else []


def _newline(text: str) -> str:
    return "\r\n" if "\r\n" in text else "\n"
