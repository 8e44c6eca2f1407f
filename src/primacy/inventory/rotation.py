"""Lists the roles whose passwords are rotated."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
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
