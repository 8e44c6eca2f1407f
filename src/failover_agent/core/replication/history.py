"""Parse PostgreSQL's timeline history files."""

from __future__ import annotations

import re

from failover_agent.core.model import Fork
from failover_agent.core.replication import lsn


def parse_history(text: str) -> tuple[Fork, ...]:
    """Parse a history file: `parent timeline <tab> switch point <tab> reason`.

    A recovery that stops before its target timeline begins still lists that timeline and its ancestors, with
    switch points beyond its own. In effect they all end where the recovery did.
    """
    forks: list[Fork] = []
    for line in text.splitlines():
        words = line.split("#", 1)[0].split()
        if len(words) >= 2:
            end = lsn.parse(words[1])
            if forks and forks[-1].lsn > end:
                forks = [Fork(fork.timeline, min(fork.lsn, end)) for fork in forks]
            forks.append(Fork(int(words[0]), end))
    return tuple(forks)


def gone_back_from(text: str) -> int:
    """Return the last timeline that ended at a recovery target; 0 if there is none."""
    reason = r"^(\d+)\t\S+\t(?:before|after|at restore point|reached consistency)"
    return max(map(int, re.findall(reason, text, re.MULTILINE)), default=0)


def restored_timeline(timeline: int, text: str) -> int:
    """Return the timeline that the last point-in-time recovery in this history began; 0 if none."""
    left = gone_back_from(text)
    later = (fork.timeline for fork in parse_history(text) if fork.timeline > left)
    return min(later, default=timeline) if left else 0
