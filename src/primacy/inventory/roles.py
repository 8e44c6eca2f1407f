"""Validates declared roles, and normalizes them for the `declared_objects` module."""

from __future__ import annotations

import difflib
import re
from collections.abc import Mapping, Sequence
from typing import Any

from . import Refused
from .names import name, role_name

# These attributes are removed unless declared.
EXACT = ("SUPERUSER", "CREATEDB", "CREATEROLE", "REPLICATION", "BYPASSRLS")
FLAGS = (*EXACT, "INHERIT", "LOGIN")
KEYS = ("name", "password_file", "attributes", "member_of")
_WORD = re.compile(
    r"[\s,]*(?:VALID\s+UNTIL\s+'([^']*)'|CONNECTION\s+LIMIT\s+(-?\d+)|([^\s,]+))[\s,]*", re.IGNORECASE
)


def declared(roles: Sequence[Mapping[str, Any]] | None) -> list[dict[str, Any]]:
    """Return {name, flags, connection_limit, valid_until, member_of, password_file} each. Raises Refused."""
    found = [_role(role) for role in roles or ()]
    for position, role in enumerate(found):
        if role["name"] in {other["name"] for other in found[:position]}:
            raise Refused("RoleRefused", f"postgresql_roles names '{role['name']}' twice.", "leave one out.")
    return found


def _role(role: Mapping[str, Any]) -> dict[str, Any]:
    if not isinstance(role, Mapping):
        raise Refused("RoleRefused", f"postgresql_roles has '{role}'.", f"write {{name: {role}}}.")
    text = role_name(role.get("name"))
    for key in role:
        if key not in KEYS:
            near = difflib.get_close_matches(str(key), KEYS, 1)
            hint = f"write {near[0] if near else 'one of ' + ', '.join(KEYS)}."
            raise Refused("RoleRefused", f"the role '{text}' has the unknown key '{key}'.", hint)
    password = role.get("password_file")
    said = _attributes(text, role.get("attributes"))
    login = {"LOGIN": password is not None}
    groups = role.get("member_of")
    if isinstance(groups, str):
        groups = [group.strip() for group in groups.split(",") if group.strip()]
    return {
        "name": text,
        "password_file": password,
        "flags": {**dict.fromkeys(EXACT, False), **login, **said["flags"]},
        "connection_limit": said["connection_limit"],
        "valid_until": said["valid_until"],
        "member_of": None if groups is None else [name(group, "role", "RoleRefused") for group in groups],
    }


def _attributes(role: str, value: object) -> dict[str, Any]:
    text = ", ".join(map(str, value)) if isinstance(value, list | tuple) else str(value or "")
    flags: dict[str, bool] = {}
    limit, until = None, None
    for said_until, said_limit, word in _WORD.findall(text):
        if word:
            flag = word.upper()
            wanted = flag in FLAGS
            if not wanted and flag.removeprefix("NO") not in FLAGS:
                near = difflib.get_close_matches(flag, FLAGS, 1)
                every = f"one of {', '.join(FLAGS)}, CONNECTION LIMIT 10 or VALID UNTIL '2030-01-01'"
                hint = f"write {near[0] if near else every}."
                raise Refused("RoleRefused", f"the role '{role}' has the attribute '{word}'.", hint)
            flags[flag if wanted else flag.removeprefix("NO")] = wanted
        elif said_limit:
            limit = int(said_limit)
        else:
            until = said_until
    return {"flags": flags, "connection_limit": limit, "valid_until": until}
