"""Format an event as one logfmt line of `key=value` pairs, and parse such a line."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TextIO

_PAIR = re.compile(r'(\w+)=(?:"((?:[^"\\]|\\.)*)"|([^ ]*))')
_ESCAPE = re.compile(r"\\(.)")


def line(event: str, values: Mapping[str, object]) -> str:
    return " ".join(f"{key}={_quoted(value)}" for key, value in {"event": event, **values}.items())


def log(event: str, *, file: TextIO | None = None, **values: object) -> None:
    """Print an event at once, by default to standard output."""
    print(line(event, values), file=file, flush=True)


def parse(text: str) -> dict[str, str]:
    """Return the pairs of a line that `line` wrote; none for any other text."""
    if not text.startswith("event="):
        return {}
    return {
        key: bare or _ESCAPE.sub(lambda found: "\n" if found[1] == "n" else found[1], quoted)
        for key, quoted, bare in _PAIR.findall(text)
    }


def _quoted(value: object) -> str:
    if value is None:
        return ""
    if isinstance(value, bool):
        return str(value).lower()
    text = str(value)
    if any(mark in text for mark in ' ="'):
        escaped = text.replace("\\", "\\\\").replace('"', '\\"')
        text = f'"{escaped}"'
    return text.replace("\n", "\\n")
