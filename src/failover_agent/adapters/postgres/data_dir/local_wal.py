"""Finds the end and the timeline of a standby's local WAL, replayed or not.

PostgreSQL reports neither: its control file names the timeline of the last restartpoint, and after a restart
it knows of no WAL beyond what it has replayed.
"""

from __future__ import annotations

from pathlib import Path

from failover_agent.adapters.postgres.data_dir import on_disk
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.model import Unknown
from failover_agent.errors import DataDirectoryRefused
from primacy_base.common import programs


def line_end(plan: PostgresPlan) -> on_disk.Flushed | Unknown:
    """Return the timeline and position at which recovery from the local WAL alone would end.

    Soon after a failover the control file may still name the old timeline, until the next restartpoint.
    Relying on it, a restarted standby would report only what it has replayed so far.
    """
    try:
        control = on_disk.read_control(plan)
        newest, ended_at = _newest_line(plan.wal_dir, control.timeline)
        end = 0
        for timeline in (newest, *sorted(ended_at, reverse=True)):
            here = on_disk.end_on(plan, control, timeline)
            end = max(end, min(here, ended_at.get(timeline, here)))
            began_at = max((lsn for past, lsn in ended_at.items() if past < timeline), default=0)
            if end >= began_at or timeline <= control.timeline:
                break  # otherwise continue with the previous timeline, up to its fork
    except (DataDirectoryRefused, OSError, programs.TookTooLong) as error:
        return Unknown(f"the local WAL cannot be read: {error}")
    return on_disk.Flushed(newest, end) if end else Unknown(f"no readable WAL in {plan.wal_dir}")


def replayed_timeline(wal_dir: Path, timeline: int, replayed: int) -> int:
    """Return the timeline that a replay from the archive has reached; at least `timeline`.

    PostgreSQL fetches segments only of the timelines that it follows, and keeps them in pg_wal. A history
    file alone proves nothing: a standby that has diverged fetches that too.
    """
    if not (wal_dir / f"{timeline + 1:08X}.history").exists():  # nearly always, as during an election
        return timeline
    later = {int(path.name[:8], 16) for path in wal_dir.glob("[0-9A-F]" * 24)}
    for number in sorted((number for number in later if number > timeline), reverse=True):
        history = on_disk.read_history(wal_dir, number)
        if any(fork.timeline == timeline for fork in history) and replayed >= history[-1].lsn:
            return number
    return timeline


def _newest_line(wal_dir: Path, timeline: int) -> tuple[int, dict[int, int]]:
    """Return the timeline on which a recovery from `timeline` ends, and where its ancestors ended.

    Like PostgreSQL's `latest` (timeline.c, findNewestTimeLine), it counts up while history files exist. It
    skips those that do not descend from `timeline`: another node's, or a reserved ID (see `timelines`).
    """
    newest = timeline
    past = on_disk.read_history(wal_dir, timeline)
    number = timeline + 1
    while (wal_dir / f"{number:08X}.history").exists():
        history = on_disk.read_history(wal_dir, number)
        if any(fork.timeline == timeline for fork in history):
            newest = number
            past = history
        number += 1
    return newest, {fork.timeline: fork.lsn for fork in past}
