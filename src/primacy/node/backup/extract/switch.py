"""Has the primary archive its latest commits. This is all that an extraction asks of the cluster.

It calls pg_switch_wal(), as `archive_timeout` does. `pgbackrest check` would also write a restore point.
"""

from __future__ import annotations

import sys
import time
from dataclasses import dataclass

from failover_agent.core.replication import lsn
from primacy.node.backup.restore import times
from primacy.node.backup.runner import NotAllowed, Permission
from primacy.node.backup.settings import Settings
from primacy_base.common import progress
from primacy_base.common.wal_switch import POLL_S, STALLED_S, SWITCH, WAITING

SEGMENT = "SELECT pg_walfile_name(pg_current_wal_lsn())"


@dataclass(frozen=True, slots=True)
class Switch:
    """Every commit up to this time is before this LSN."""

    time_us: int
    lsn: int
    timeline: int


class _NotArchived(Exception):
    pass


def archive_until_now(settings: Settings, timeline: int = 0) -> Switch | None:
    """Switch to a new WAL segment and wait for the archiver, unless another timeline is wanted.

    A failure is only a warning, because what is already archived can still be used.
    """
    try:
        Permission(settings.agent)
        current = int(_value(settings, SEGMENT)[:8], 16)
        if timeline not in (0, current):
            return None
        time_us = times.from_seconds(time.time())
        position, segment = _value(settings, SWITCH).split()
        _await_archiver(settings, segment)
    except (NotAllowed, _NotArchived) as error:
        print(f"WARNING: the latest commits may not be archived: {error}", file=sys.stderr)
        return None
    return Switch(time_us, lsn.parse(position), current)


def _await_archiver(settings: Settings, segment: str) -> None:
    def waiting() -> int:
        return int(_value(settings, WAITING.format(segment)))

    for _ in progress.poll(waiting, stalled_s=STALLED_S, every_s=POLL_S):
        if not waiting():
            return
    raise _NotArchived(f"the archiver has made no progress for {STALLED_S:g} s. Run `primacy doctor`")


def _value(settings: Settings, query: str) -> str:
    done = settings.sql(query)
    if not done.ok:
        raise _NotArchived(done.error_line())
    return done.out.strip()
