"""The history of a timeline, as PostgreSQL writes it to a file."""

from __future__ import annotations

import re

from failover_agent.core.model import Fork
from failover_agent.core.replication import lsn


def parse_history(text: str) -> tuple[Fork, ...]:
    """A timeline history file: `parent timeline <tab> switch point <tab> reason`.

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
    """The last timeline that was left at a recovery target; 0: each was left at its end."""
    reason = r"^(\d+)\t\S+\t(?:before|after|at restore point|reached consistency)"
    return max(map(int, re.findall(reason, text, re.MULTILINE)), default=0)


def restored_timeline(timeline: int, text: str) -> int:
    """The timeline that the last point-in-time recovery began, in the history of this one; 0: none."""
    left = gone_back_from(text)
    later = (fork.timeline for fork in parse_history(text) if fork.timeline > left)
    return min(later, default=timeline) if left else 0
