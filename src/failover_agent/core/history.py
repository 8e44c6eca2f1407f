"""The history of a timeline, as PostgreSQL writes it to a file."""

from __future__ import annotations

import re

from failover_agent.core import lsn
from failover_agent.core.model import Fork


def parse_history(text: str) -> tuple[Fork, ...]:
    """A timeline history file: `parent timeline <tab> switch point <tab> reason`."""
    forks = []
    for line in text.splitlines():
        words = line.split("#", 1)[0].split()
        if len(words) >= 2:
            forks.append(Fork(int(words[0]), lsn.parse(words[1])))
    return tuple(forks)


def gone_back_from(text: str) -> int:
    """The last timeline that was left at a moment which somebody named; 0: each was left at its end."""
    return max(map(int, re.findall(r"^(\d+)\t\S+\t(?:before|after) ", text, re.MULTILINE)), default=0)
