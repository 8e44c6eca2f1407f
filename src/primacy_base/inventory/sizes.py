"""Converts common spellings of size and time units to PostgreSQL's."""

from __future__ import annotations

import re

_UNITS = {
    **dict.fromkeys(("k", "kb", "kib"), "kB"),
    **dict.fromkeys(("mb", "mib"), "MB"),
    **dict.fromkeys(("g", "gb", "gib"), "GB"),
    **dict.fromkeys(("t", "tb", "tib"), "TB"),
    **dict.fromkeys(("ms", "msec", "millisecond", "milliseconds"), "ms"),
    **dict.fromkeys(("s", "sec", "secs", "second", "seconds"), "s"),
    **dict.fromkeys(("min", "mins", "minute", "minutes"), "min"),
    **dict.fromkeys(("h", "hr", "hrs", "hour", "hours"), "h"),
    **dict.fromkeys(("d", "day", "days"), "d"),
}


def size(value: object) -> str:
    """Convert `2 gb`, `2G` or `2GiB` to 2GB. Anything else is left for PostgreSQL to validate."""
    text = with_unit(str(value).strip())
    return re.sub(r"^(\d+)[mM]$", r"\1MB", text)


def with_unit(text: str) -> str:
    """Like `size`, for settings that may be durations, where a bare `m` is ambiguous and left alone."""
    found = re.fullmatch(r"(\d+(?:\.\d+)?)\s*([A-Za-z]+)", text.strip())
    unit = _UNITS.get(found[2].lower()) if found else None
    return f"{found[1]}{unit}" if found and unit else text
