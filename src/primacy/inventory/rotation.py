"""Lists the roles whose passwords are rotated, and refuses a rotation that cannot work."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from . import Refused, roles


def rotated(declared: Sequence[Mapping[str, Any]] | None) -> list[dict[str, Any]]:
    """Return {name, logins, rotate_days, keeps_login} for each role with `rotate_days`. Raises Refused."""
    return [
        {key: role[key] for key in ("name", "logins", "rotate_days")}
        | {"keeps_login": role["flags"]["LOGIN"]}
        for role in roles.declared(declared)
        if role["rotate_days"]
    ]


def check(values: Mapping[str, Any]) -> None:
    """Refuse a rotation that has nowhere to publish its passwords. Raises Refused."""
    for role in rotated(values.get("postgresql_roles")):
        if values.get("primacy_secrets") != "secrets-manager":
            raise Refused(
                "RotationRefused",
                f"the role '{role['name']}' has rotate_days, but no secret to publish its passwords in.",
                "set primacy_secrets: secrets-manager, or remove rotate_days.",
            )
