"""`synchronous_standby_names` as the agent writes it: `ANY 1 ("db2", "db3")`, or empty."""

from __future__ import annotations

import re

from failover_agent.core.model import Unknown
from failover_agent.core.replication.quorum import NO_QUORUM, CommitQuorum, waits

_ANY = re.compile(r'^ANY (\d+) \(("[^"]+"(?:, "[^"]+")*)\)$')


def standby_names(wait: CommitQuorum) -> str:
    if not wait.k:
        return ""
    return f"ANY {wait.k} ({', '.join(_quoted(name) for name in wait.members)})"


def _quoted(name: str) -> str:
    """Quote a member's name. Raises ValueError for characters that could break the quoting."""
    if not name or '"' in name or "'" in name or "\\" in name:
        raise ValueError(f"{name!r} is not a valid member name")
    return f'"{name}"'


def parsed(text: str) -> CommitQuorum | Unknown:
    """Parse the setting. A value that the agent would not write is Unknown, rather than guessed at."""
    if not text:
        return NO_QUORUM
    found = _ANY.match(text)
    if found is None:
        return Unknown(f"synchronous_standby_names is {text!r}, which the agent did not write")
    try:
        return waits((name.strip('"') for name in found.group(2).split(", ")), int(found.group(1)))
    except ValueError as error:
        return Unknown(f"synchronous_standby_names is {text!r}: {error}")
