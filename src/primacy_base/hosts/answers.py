"""Compares the answer of a repeated call with the one in its receipt."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

# Also where the recorded call had no such field. `primacy plan` must show a diff or drift.
ALARMING = ("failed", "changed", "is_due", "diff", "drift", "warnings")


def plain(value: object) -> Any:
    """Return `value` as it is after a round trip through JSON."""
    return json.loads(json.dumps(value, default=_plain_part))


def _plain_part(value: Any) -> object:
    if isinstance(value, Mapping):
        return dict(value)
    return sorted(value) if isinstance(value, set | frozenset) else str(value)


def alarm(answer: Mapping[str, Any]) -> str:
    """Return the field that tells of a failure, a change or something to show, or ""."""
    result = answer.get("result")
    layers = [answer, result] if isinstance(result, Mapping) else [answer]
    return next((field for layer in layers for field in ALARMING if layer.get(field)), "")


def difference(recorded: Mapping[str, Any], answer: Mapping[str, Any]) -> str:
    """Return how the answers differ, or "". It names fields, and shows no value, which may be a secret."""
    if field := alarm(answer):
        return f"it answers `{field}`"

    now = plain({field: answer.get(field) for field in recorded})
    return "" if now == recorded else f"it answers another `{'.'.join(_path(recorded, now))}`"


def _path(then: object, now: object) -> list[str]:
    """Return the keys that lead to the first difference."""
    if not (isinstance(then, Mapping) and isinstance(now, Mapping)):
        return []
    key = next(key for key in (*then, *now) if key not in then or key not in now or then[key] != now[key])
    return [key, *_path(then.get(key), now.get(key))]
