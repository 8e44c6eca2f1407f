"""Format an event as one logfmt line of `key=value` pairs."""

from __future__ import annotations

from collections.abc import Mapping


def line(event: str, values: Mapping[str, object]) -> str:
    return " ".join(f"{key}={_said(value)}" for key, value in {"event": event, **values}.items())


def _said(value: object) -> str:
    if value is None:
        return ""
    if isinstance(value, bool):
        return str(value).lower()
    text = str(value)
    if any(mark in text for mark in ' ="'):
        escaped = text.replace("\\", "\\\\").replace('"', '\\"')
        text = f'"{escaped}"'
    return text.replace("\n", "\\n")
