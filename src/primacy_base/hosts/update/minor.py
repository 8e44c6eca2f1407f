"""Describes a minor update of PostgreSQL. What it asks of the user is left to its release notes."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

NOTES = "https://www.postgresql.org/docs/release/{}/"
_SERVER = re.compile(r"postgresql-\d+")
_VERSION = re.compile(r"(?:\d+:)?(\d+\.\d+)")  # 17.10 of the package's 17.10-1.pgdg13+1
_PRERELEASE = re.compile(r"(\d+~?(?:beta|rc)\d+)")  # the server's 19rc1, or the package's 19~rc1


def describe(old: str, new: str) -> str:
    """Take two versions of the server or its package. Returns nothing if PostgreSQL's own stays the same."""
    before = _VERSION.match(old) or _PRERELEASE.match(old)
    after = _VERSION.match(new)
    if not before or not after or before[1] == after[1]:
        return ""
    return f"PostgreSQL from {before[1]} to {after[1]}, release notes at {NOTES.format(after[1])}"


def among(pending: Iterable[Mapping[str, Any]]) -> list[str]:
    """Describe the minor updates among the packages of a host's report."""
    servers = (one for one in pending if _SERVER.fullmatch(one["name"]))
    return list(filter(None, (describe(one["installed"], one["candidate"]) for one in servers)))
