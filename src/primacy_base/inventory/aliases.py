"""The old names of settings and keys, which an inventory may still have. Roles and programs read today's.

Python translates an inventory with `current`. In Ansible, a setting's default takes the value of its old
name, and the filter `current_keys` translates the keys.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from . import Refused

# Today's name, and the old one.
SETTINGS = {"primacy_egress": "primacy_way_out", "primacy_ha_stack": "ha_stack"}
KEYS = {"on_timeout": "when_unanswered", "target": "leads_to"}
UNDO = {"manual": "person"}
WITH_KEYS = ("primacy_fencing", "primacy_endpoints")


def both_names(names: Iterable[str]) -> list[str]:
    """Return the names, and the old name of each that has one."""
    wanted = list(names)
    return wanted + [old for name, old in SETTINGS.items() if name in wanted and old not in wanted]


def current_name(name: str) -> str:
    return _reversed(SETTINGS).get(name, name)


def current(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return the variables under today's names, and with today's keys."""
    renamed = {current_name(name): value for name, value in values.items()}
    renamed |= {name: values[name] for name in SETTINGS if name in values}
    return renamed | {name: current_keys(values[name]) for name in WITH_KEYS if name in values}


def current_keys(value: Any) -> Any:
    """Return a fencing policy or a list of endpoints with today's keys."""
    return _translated(value, _reversed(KEYS), _reversed(UNDO))


def agent_keys(value: Any) -> Any:
    """Return a fencing policy or a list of endpoints for agent.yml, whose format has the old keys."""
    return _translated(value, KEYS, UNDO)


def _translated(value: Any, keys: Mapping[str, str], undo: Mapping[str, str]) -> Any:
    if isinstance(value, list):
        return [_translated(entry, keys, undo) for entry in value]
    if not isinstance(value, Mapping):
        return value
    entry = {keys.get(key, key): item for key, item in value.items()}
    return entry | {"undo": undo[entry["undo"]]} if str(entry.get("undo")) in undo else entry


def _reversed(names: Mapping[str, str]) -> dict[str, str]:
    return {old: name for name, old in names.items()}


def as_written(message: str, values: Mapping[str, Any]) -> str:
    """Return the message with the names that the inventory uses, so that its hint can be followed."""
    for name, old in SETTINGS.items():
        if old in values:
            message = re.sub(rf"\b{name}\b", old, message)
    return message


def conflicts(values: Mapping[str, Any]) -> Iterator[Refused]:
    """Yield a refusal for each setting or key that has different values under its two names."""
    yield from _conflicts(values, SETTINGS, "")
    for name in WITH_KEYS:
        value = values.get(name)
        for entry in value if isinstance(value, list) else [value]:
            if isinstance(entry, Mapping):
                yield from _conflicts(entry, KEYS, f" of {name}")


def _conflicts(values: Mapping[str, Any], names: Mapping[str, str], where: str) -> Iterator[Refused]:
    for name, old in names.items():
        if name in values and old in values and values[name] != values[old]:
            message = f"{name} and {old}{where} are the same setting, but have different values."
            yield Refused("InventoryRefused", message, "use one of the names, in the inventory and with -e.")
