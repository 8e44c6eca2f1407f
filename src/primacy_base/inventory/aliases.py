"""Settings and keys that have two names: a plain one in the manual, and the released one that code reads.

The role `primacy` passes a plain setting on through the default of the released one. Python reads variables
without the roles' defaults, and so translates them here.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from . import Refused

SETTINGS = {"primacy_egress": "primacy_way_out", "primacy_ha_stack": "ha_stack"}
KEYS = {"on_timeout": "when_unanswered", "target": "leads_to"}
WITH_KEYS = ("primacy_fencing", "primacy_endpoints")


def both_names(names: Iterable[str]) -> list[str]:
    """Return the names, and the plain name of each that has one."""
    wanted = list(names)
    return wanted + [plain for plain, name in SETTINGS.items() if name in wanted and plain not in wanted]


def released(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return the variables also under their released names, and with their released keys."""
    renamed = {name: values[plain] for plain, name in SETTINGS.items() if plain in values}
    return (
        renamed | dict(values) | {name: released_keys(values[name]) for name in WITH_KEYS if name in values}
    )


def released_keys(value: Any) -> Any:
    """Return a fencing policy or a list of endpoints as an agent of any release reads it."""
    if isinstance(value, list):
        return [released_keys(entry) for entry in value]
    if not isinstance(value, Mapping):
        return value
    entry = {KEYS.get(key, key): item for key, item in value.items()}
    return entry | {"undo": "person"} if entry.get("undo") == "manual" else entry


def as_written(message: str, values: Mapping[str, Any]) -> str:
    """Return the message with the names that the inventory uses, so that its hint can be followed."""
    for plain, name in SETTINGS.items():
        message = re.sub(rf"\b({plain}|{name})\b", name if name in values else plain, message)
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
    for plain, name in names.items():
        if plain in values and name in values and values[plain] != values[name]:
            message = f"{plain} and {name}{where} are the same setting, but have different values."
            yield Refused("InventoryRefused", message, "use one of the names, in the inventory and with -e.")
