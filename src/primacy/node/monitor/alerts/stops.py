"""The periods in which `primacy stop` had the cluster stopped. They do not count towards what is overdue."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

# `primacy start` appends "STOPPED STARTED" in seconds since 1970, once more whenever it is repeated.
FILE = Path("/var/lib/primacy-stops")


def read(file: Path = FILE) -> dict[float, float]:
    """Return the end of each stop by its beginning."""
    try:
        text = file.read_text(errors="replace")
    except OSError:
        return {}
    return {float(began): float(ended) for began, ended in re.findall(r"(?m)^(\d+) (\d+)$", text)}


def running_s(stops: Mapping[float, float], since: float, now: float) -> float:
    """Return for how long the cluster has run since that time."""
    stopped_s = sum(max(0, min(ended, now) - max(began, since)) for began, ended in stops.items())
    return now - since - stopped_s
