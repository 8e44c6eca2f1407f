"""The settings that the role `rotation` writes, and the results that each run leaves for the monitor."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from primacy_base.common import records
from primacy_base.common.errors import Failure

PATH = Path("/etc/primacy/rotation.json")
RESULTS = Path("/var/lib/primacy-rotation/results.json")
# Tells our login roles from others of the same name. plugins/modules/declared_objects.py reads it too.
COMMENT = "Primacy rotates this login of the role "


class RotationFailed(Failure):
    """A step failed. The current password still works, and the next run repeats the step."""

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__("RotationFailed", message, hint)


@dataclass(frozen=True, slots=True)
class Role:
    name: str
    logins: Sequence[str]  # the two login roles
    secret: str  # its name in Secrets Manager
    rotate_days: int
    partner_secret: str = ""  # the same role's secret in the partner's region


@dataclass(frozen=True, slots=True)
class Endpoint:
    name: str
    host: str
    port: int


@dataclass(frozen=True, slots=True)
class Settings:
    roles: Sequence[Role]
    region: str
    endpoints: Sequence[Endpoint]  # where a new password is tried before it is published
    standbys: Sequence[str]  # the nodes that may serve readers: all but the delayed ones
    endpoint_url: str = ""
    partner_region: str = ""
    partner_endpoint_url: str = ""
    ca: str = "/etc/primacy/tls/ca.crt"
    agent: str = "/run/postgresql/.failover-agent"
    results: str = str(RESULTS)
    postgres_socket: str = "/run/postgresql"
    postgres_port: int = 5432
    replay_timeout_s: float = 30.0


@dataclass(frozen=True, slots=True)
class Result:
    """The outcome of the last run for one role."""

    failing_since: float = 0.0  # or since when the rotation is due, if that is earlier
    why: str = ""
    published: str = ""  # the version that this node last made current
    published_at: float = 0.0


@dataclass(frozen=True, slots=True)
class Results:
    ran_at: float = 0.0
    roles: Mapping[str, Result] = field(default_factory=dict)


def load(path: Path) -> Settings:
    """Read the settings file. Raises RotationFailed."""
    try:
        return records.load(Settings, path)
    except (OSError, ValueError) as error:
        raise RotationFailed(
            f"cannot read {path}: {error}.", "Run `primacy apply` on the controller."
        ) from error
