"""Results of verifications and restore tests, stored in the repository so that they survive a failover."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, fields

READ = "verify"  # every file in the repository was read
RESTORED = "proof"  # a point-in-time restore was compared with the cluster's restore markers
STALE_S = 9 * 86400.0  # both run weekly


@dataclass(frozen=True, slots=True)
class Check:
    ended: float
    took_s: float
    wrong: str = ""  # empty if the check passed
    moment: float = 0.0  # the target time of a restore test
    compared: int = 0  # the number of restore markers

    def told(self) -> str:
        return json.dumps(asdict(self))


@dataclass(frozen=True, slots=True)
class Checks:
    """The latest result of each kind; None if it has never run."""

    read: Check | None = None
    restored: Check | None = None


def parse(text: str) -> Check:
    """Parse a stored result, ignoring the fields of later releases."""
    plain, known = json.loads(text), {field.name for field in fields(Check)}
    return Check(**{name: value for name, value in plain.items() if name in known})
