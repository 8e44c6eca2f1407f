"""The changes of Patroni's dynamic configuration that a move needs. Pure.

In a standby cluster, Patroni drops the logical slots that it is not told to ignore. After its promotion it
creates the permanent ones again, and their consumers then skip all that was committed meanwhile. So for the
time of the move, each logical slot is in `ignore_slots` instead of `slots`. That entry keeps the slot's
declaration under a key that Patroni does not read.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Collection, Mapping
from typing import Any

Json = Mapping[str, Any]

DECLARATION = "primacy_move_in"


def edit_config(scope: str, changes: Json) -> str:
    def word(value: object) -> str:
        return value if isinstance(value, str) else json.dumps(value)

    sets = (f"--set {shlex.quote(f'{key}={word(value)}')}" for key, value in changes.items())
    return f"patronictl edit-config {shlex.quote(scope)} --force {' '.join(sets)}"


def manages_synchronous_standbys(config: Json | None) -> bool:
    mode = str((config or {}).get("synchronous_mode", "")).lower()
    return mode in ("true", "on", "yes", "1", "quorum")


def rename_slots(config: Json) -> dict[str, Any]:
    """Return the changes after which Patroni reads `slots`, which it ignores beside an older key."""
    keys = [key for key in ("permanent_replication_slots", "permanent_slots") if config.get(key)]
    return {"slots": config[keys[0]]} | dict.fromkeys(keys) if keys else {}


def release_slots(config: Json, existing: Collection[str]) -> dict[str, Any]:
    """Return the changes after which Patroni neither drops nor creates a logical slot; none if it is so."""
    permanent = {name: one for name, one in (config.get("slots") or {}).items() if _is_logical(one)}
    released = _released(config)
    due = sorted({*permanent, *(name for name in existing if name not in released)})
    if not due:
        return {}

    others = [one for one in _matchers(config) if not (DECLARATION in one and one["name"] in due)]
    ours = [{"name": name, "type": "logical", DECLARATION: permanent.get(name, {})} for name in due]
    return {"ignore_slots": [*others, *ours]} | {f"slots.{name}": None for name in permanent}


def resume_slots(config: Json, present: Collection[str]) -> dict[str, Any]:
    """Return the changes that undo `release_slots`. A slot that is not `present` stays undeclared."""
    if not _released(config):
        return {}
    others = [one for one in _matchers(config) if DECLARATION not in one]
    declared = {f"slots.{name}": one for name, one in permanent_slots(config).items() if name in present}
    return {"ignore_slots": others or None} | declared


def permanent_slots(config: Json) -> dict[str, Json]:
    """Return the declarations that `release_slots` has put aside."""
    return {name: one for name, one in _released(config).items() if one}


def _released(config: Json) -> dict[str, Json]:
    return {one["name"]: one[DECLARATION] for one in _matchers(config) if DECLARATION in one}


def _matchers(config: Json) -> list[Json]:
    return list(config.get("ignore_slots") or ())


def _is_logical(slot: object) -> bool:
    if not isinstance(slot, Mapping):
        return False
    return bool(slot.get("type", "logical" if slot.get("plugin") else "physical") == "logical")
