"""Reads `primacy_replicas`, and refuses replicas that cannot work."""

from __future__ import annotations

import difflib
import re
from collections.abc import Mapping
from typing import Any

from . import Refused

MOST_NODES = 16
DEFAULT_CPU_PERCENT = 60
RANGES = {
    "min": (0, MOST_NODES - 1),
    "max": (0, MOST_NODES - 1),
    "cpu_percent": (1, 95),
    "sessions": (1, 100_000),
    "scale_out_after_s": (0, 86400),
    "scale_in_after_s": (0, 86400),
    "drain_timeout_s": (0, 86400),
}


def policy(declared: Mapping[str, Any] | None) -> dict[str, int]:
    """Return the settings as numbers, with `min`, `max` and a target. Raises Refused."""
    found = {key: _number(str(key), value) for key, value in (declared or {}).items()}
    if found and "max" not in found:
        raise _refused("has no max", "add the number of replicas to build, such as max: 2")
    found = {"min": 0, "max": 0} | found
    if found["min"] > found["max"]:
        raise _refused(f"has min: {found['min']}, above max: {found['max']}", "lower min, or raise max")
    return found if "sessions" in found else {"cpu_percent": DEFAULT_CPU_PERCENT} | found


def check(values: Mapping[str, Any]) -> None:
    """Refuse more replicas than a cluster has room for. Raises Refused."""
    if not (most := policy(values.get("primacy_replicas"))["max"]):
        return
    nodes = int(float(values.get("primacy_node_count", 1)))
    if nodes + most > MOST_NODES:
        raise _refused(
            f"has max: {most}, and primacy_node_count is {nodes}; a cluster has at most {MOST_NODES} nodes",
            f"write max: {max(MOST_NODES - nodes, 0)}",
        )


def _number(key: str, value: object) -> int:
    if key not in RANGES:
        near = [name for name in RANGES if name.startswith(key) or key.startswith(name)]
        near = near or difflib.get_close_matches(key, RANGES, 1)
        raise _refused(f"has the unknown key '{key}'", f"use {near[0] if near else ', '.join(RANGES)}")
    low, high = RANGES[key]
    digits = re.fullmatch(r"\s*(\d+)(\.0*)?\s*" + "%?" * key.endswith("percent"), str(value))
    if not digits or not low <= int(digits[1]) <= high:
        raise _refused(f"has {key}: '{value}'", f"write a whole number from {low} to {high}")
    return int(digits[1])


def _refused(what: str, remedy: str) -> Refused:
    return Refused("ReplicasRefused", f"primacy_replicas {what}.", f"{remedy}.")
