"""Refuses a `shared_buffers` of the user's own that an instance type cannot afford."""

from __future__ import annotations

import re
from collections.abc import Mapping

from ..common import postgres_conf
from . import Refused, sizes

_KIB = {"B": 1 / 1024, "kB": 1, None: 8, "MB": 1 << 10, "GB": 1 << 20, "TB": 1 << 30}  # without a unit: pages
_INCLUDE = re.compile(r"(?m)^include_if_exists = '.*/sizing\.conf'$")


def buffers_problem(value: object, instance_type: str, size: Mapping[str, int], is_sized: bool = True) -> str:
    """Return the refusal, or "". Without sizing, only a value that leaves no memory at all is refused."""
    found = re.fullmatch(r"(\d*\.?\d+)\s*([kMGT]?B)?", sizes.size(value))
    wanted_mib, memory_mib = float(found[1]) * _KIB[found[2]] / 1024 if found else 0, size["memory_mib"]
    if not memory_mib or (wanted_mib <= memory_mib / 2 if is_sized else wanted_mib < memory_mib):
        return ""
    message = f"shared_buffers is {value}, but {instance_type} has only {memory_mib} MiB of memory."
    hint = (
        f"set postgresql_shared_buffers to at most {memory_mib // 2}MB, or leave it to"
        " `primacy_sizing: auto`. Run `primacy apply` after you lower it, and before"
        " `primacy resize`."
    )
    return str(Refused("BuffersTooLarge", message, hint))


def conf_problem(text: str, instance_type: str, size: Mapping[str, int]) -> str:
    """Return `buffers_problem` for the value in a postgresql.conf, unless sizing.conf overrides it."""
    parts = _INCLUDE.split(text)
    own = postgres_conf.settings(parts[-1]).get("shared_buffers")
    return buffers_problem(own, instance_type, size, is_sized=len(parts) > 1) if own else ""
