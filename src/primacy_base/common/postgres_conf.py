"""Parses and quotes the settings in PostgreSQL's configuration files, by the rules of its guc-file.l."""

from __future__ import annotations

import re
from typing import NamedTuple

AUTO_CONF = "postgresql.auto.conf"  # in the data directory; ALTER SYSTEM writes it

_ASSIGNMENT = re.compile(
    r"""
    ^[ \t]* (?P<name> [^\W\d][\w.$]* ) (?![\w.$])
    [ \t]* =? [ \t]*
    (?: ' (?P<quoted> (?:[^'\\\n] | \\. | '')* ) ' | (?P<plain> [^\s\#'=]+ ) )
    [ \t\r]* (?:\#.*)? $
    """,
    re.VERBOSE | re.MULTILINE,
)
_ESCAPE = re.compile(r"''|\\(?:[0-7]{1,3}|.)")
_UNESCAPED = {"''": "'", r"\b": "\b", r"\f": "\f", r"\n": "\n", r"\r": "\r", r"\t": "\t"}
_ESCAPED = str.maketrans({"\\": r"\\", "'": "''", "\n": r"\n", "\r": r"\r", "\t": r"\t"})


class Assignment(NamedTuple):
    """A line that sets something. An `include` is one too."""

    name: str  # as written; PostgreSQL ignores its case
    value: str
    line: str


def assignments(text: str) -> list[Assignment]:
    """Return a file's assignments in order. Lines with a syntax error are left out."""
    return [_assignment(match) for match in _ASSIGNMENT.finditer(text)]


def settings(text: str) -> dict[str, str]:
    """Return the last value of each name, in lower case. Included files are not read."""
    return {assignment.name.lower(): assignment.value for assignment in assignments(text)}


def differing(text: str, other: str) -> list[str]:
    """Return the names of the assignments that only one of two files has."""
    ours, theirs = ({(one.name, one.value) for one in assignments(file)} for file in (text, other))
    return sorted({name for name, _ in ours ^ theirs})


def line(name: str, value: object) -> str:
    """Return the line that sets `name`, with its newline."""
    return f"{name} = {quoted(str(value))}\n"


def quoted(value: str) -> str:
    return f"'{escaped(value)}'"


def escaped(value: str) -> str:
    """Return a value as it is written between single quotes."""
    return value.translate(_ESCAPED)


def _assignment(match: re.Match[str]) -> Assignment:
    value = match["plain"] or _ESCAPE.sub(_unescaped, match["quoted"])
    return Assignment(match["name"], value, match[0])


def _unescaped(escape: re.Match[str]) -> str:
    rest = escape[0][1:]
    if rest[0] in "01234567":
        return chr(int(rest, 8))
    return _UNESCAPED.get(escape[0], rest)


def preloads(loaded: object, library: str) -> bool:
    """Return whether a value of shared_preload_libraries has the library."""
    return bool(re.search(rf'(^|[\s,"/]){library}(\.so)?"?\s*(,|$)', str(loaded)))
