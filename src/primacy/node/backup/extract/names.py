"""Matches names as people type them: with or without schema, quotes and the right case. Pure."""

from __future__ import annotations

import difflib
import re
from collections.abc import Collection

from primacy.node.backup.extract.drops import quoted
from primacy_base.common import quoting
from primacy_base.common.errors import Failure

Name = tuple[str, ...]  # a table's has two parts
PART = r'"(?:[^"]|"")+"|[^".]+'
SUGGESTIONS = 5
EARLIER = "If it had been dropped by then, `primacy extract --list` shows when."


def shown(name: Name) -> str:
    return ".".join(map(quoted, name))


def parsed(name: str) -> Name:
    """The reverse of `shown`."""
    return tuple(quoting.unquoted(part) for part in re.findall(PART, name))


def split_column(typed: str) -> tuple[str, str]:
    """Return the table and the column of `[SCHEMA.]TABLE.COLUMN`, as they were typed. Raises Failure."""
    match = re.fullmatch(rf"((?:(?:{PART})\.)?(?:{PART}))\.({PART})", typed.strip())
    if not match:
        raise Failure("BadArgument", f"--column {typed!r} is not TABLE.COLUMN", "Write it as orders.total.")
    return match[1], match[2]


def matching(kind: str, typed: str, names: Collection[Name]) -> list[Name]:
    """Return the one name that is meant, or all that match a `*`. Raises Failure."""
    matches, is_meant = search(typed, names)
    if is_meant:
        return matches
    if matches:
        raise Failure("NotFoundAtTarget", f"the {kind} {typed!r} is ambiguous", advice(typed, names))
    hint = f"{advice(typed, names)} {EARLIER}".strip()
    raise Failure("NotFoundAtTarget", f"there was no {kind} {typed!r} at the target time", hint)


def search(typed: str, names: Collection[Name]) -> tuple[list[Name], bool]:
    """Return the names that match, and whether they are what is meant: one, or any for a `*`.

    The exact spelling wins over another case, and the schema public over the others.
    """
    text = typed.strip()
    parts = re.findall(PART, text) if re.fullmatch(rf"(?:{PART})(?:\.(?:{PART}))?", text) else []
    matches = [name for name in names if typed in (name[-1], ".".join(name))]
    if not matches and parts:
        matches = _by_parts(parts, names, "-i") or _by_parts(parts, names, "i")
        if matches and any("*" in part for part in parts if not part.startswith('"')):
            return sorted(matches), True

    matches = [name for name in matches if name[:-1] == ("public",)] or matches
    return matches, len(matches) == 1


def advice(typed: str, names: Collection[Name]) -> str:
    """Return what to write instead of an ambiguous or unknown name; empty if there are no names."""
    matches, _ = search(typed, names)
    if matches:
        return f"Write one of {', '.join(sorted(map(shown, matches)))}."
    similar = difflib.get_close_matches(typed.strip(), [shown(name) for name in names], SUGGESTIONS, cutoff=0)
    return f"The most similar names are {', '.join(similar)}." if similar else ""


def _by_parts(parts: list[str], names: Collection[Name], flags: str) -> list[Name]:
    """Match from the last part on. `flags` apply to the parts without quotes."""
    patterns = [_pattern(part, flags) for part in reversed(parts)]
    long_enough = [name for name in names if len(name) >= len(parts)]
    return [name for name in long_enough if all(map(re.fullmatch, patterns, reversed(name)))]


def _pattern(part: str, flags: str) -> str:
    if part.startswith('"'):
        return re.escape(quoting.unquoted(part))
    literals = map(re.escape, part.split("*"))
    return f"(?{flags}:{'.*'.join(literals)})"
