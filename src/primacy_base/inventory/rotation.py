"""Lists the roles whose passwords are rotated."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from . import roles


def rotated(declared: Sequence[Mapping[str, Any]] | None) -> list[dict[str, Any]]:
    """Return {name, logins, rotate_days, keeps_login} for each role with `rotate_days`. Raises Refused."""
    return [
        {key: role[key] for key in ("name", "logins", "rotate_days")}
        | {"keeps_login": role["flags"]["LOGIN"]}
        for role in roles.declared(declared)
        if role["rotate_days"]
    ]


def with_ending(
    declared: Sequence[Mapping[str, Any]] | None, ending: Collection[str]
) -> list[Mapping[str, Any]]:
    """Give `rotate_days: 0` to the roles in `ending`, so that their login roles keep working."""
    return [{**role, "rotate_days": 0} if str(role["name"]) in ending else role for role in declared or ()]
