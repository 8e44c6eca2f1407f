"""Compares the source's settings with those that the nodes will have. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from primacy_base.common import postgres_conf
from primacy_base.hosts import sizing
from primacy_base.plan.secrecy import HIDDEN, SECRET_NAME, SECRET_VALUE

Json = Mapping[str, Any]

BY_AGENTS = "(set by the agents)"
_OF_AGENTS = (
    "primary_conninfo",
    "primary_slot_name",
    "synchronous_standby_names",
    "synchronized_standby_slots",
)
_RESERVED = "superuser_reserved_connections = 3\nreserved_connections = 7"  # as the unit writes it
_INCLUDE = re.compile(r"(?m)^include(?:_if_exists)? *=? *'.*/(.*)'$")
_SIZED_FOR = re.compile(r"for (\d+) MiB, (\d+) vCPUs and (\d+) GiB")
_BYTES = {"TB": 1 << 40, "GB": 1 << 30, "MB": 1 << 20, "kB": 1 << 10, "B": 1}
_MICROSECONDS = {"d": 86400_000_000, "h": 3600_000_000, "min": 60_000_000, "s": 1000_000, "ms": 1000, "us": 1}
_QUANTITY = re.compile(r"(-?[\d.]+)?\s*([A-Za-z]*)")
_BOOLEANS = dict.fromkeys(("true", "yes", "1"), "on") | dict.fromkeys(("false", "no", "0"), "off")


@dataclass(frozen=True, slots=True)
class Change:
    name: str
    source: str
    target: str


def of_nodes(conf: str, sizing_conf: str, load: Json) -> dict[str, str]:
    """Return what a postgresql.conf sets. The node's present `sizing_conf` names its instance and volume."""
    sized = {}
    if found := _SIZED_FOR.search(sizing_conf):
        sized = sizing.postgresql(int(found[1]), int(found[2]), int(found[3]), **load)
    included = {
        "sizing.conf": "".join(postgres_conf.line(name, value) for name, value in sized.items()),
        "primacy-reserved.conf": _RESERVED,
    }
    return postgres_conf.settings(_INCLUDE.sub(lambda include: included.get(include[1], ""), conf))


def changes(source: Json, ours: Mapping[str, str]) -> list[Change]:
    """Return each setting whose value differs. `source` is `description.behavior` of a node."""
    theirs = {name.lower(): value for name, value in source["configured"].items()}
    found = []
    for name in sorted({*theirs, *ours}):
        parameter = source["parameters"].get(name)
        if name.startswith("primacy") or (parameter is None and "." not in name):
            continue

        default = parameter["default"] if parameter else ""
        before = spelled(theirs.get(name, parameter["value"] if parameter else ""), parameter)
        after = BY_AGENTS if name in _OF_AGENTS else spelled(ours.get(name, default), parameter)
        if before != after and (before or after != BY_AGENTS):
            found.append(Change(name, shown(name, before, parameter), shown(name, after, parameter)))
    return found


def spelled(value: str, parameter: Json | None) -> str:
    """Return one spelling for all that PostgreSQL reads as the same value, such as 5MB for 5120."""
    kind = parameter["type"] if parameter else "string"
    if kind in ("bool", "enum"):
        return _BOOLEANS.get(value.lower(), value.lower())
    if kind == "string":
        return re.sub(r",\s*", ", ", value) if parameter and parameter["is_list"] else value

    quantity = _QUANTITY.fullmatch(value.strip())
    if parameter is None or not quantity or not quantity[1]:
        return value
    if not parameter["unit"] or float(quantity[1]) <= 0:
        return quantity[1] if kind == "integer" else f"{float(quantity[1]):g}"

    count, base = re.split(r"(?=[A-Za-z])", parameter["unit"], maxsplit=1)  # such as 8kB
    units = _BYTES if base in _BYTES else _MICROSECONDS
    amount = round(float(quantity[1]) * units.get(quantity[2], int(count or 1) * units[base]))
    return next(f"{amount // factor}{unit}" for unit, factor in units.items() if amount % factor == 0)


def shown(name: str, value: str, parameter: Json | None) -> str:
    """Hide what may be a secret. Applications keep keys in settings of their own, such as app.stripe."""
    if value in ("", BY_AGENTS) or (parameter and parameter["type"] != "string"):
        return value
    is_custom = parameter is None and not name.startswith(("cron.", "pgaudit.", "pg_stat_", "auto_explain."))
    return HIDDEN if is_custom or SECRET_NAME.search(name) or SECRET_VALUE.search(value) else value
