"""Separates the commits of applications from those of monitoring (N4).

An exporter keeps its session and commits a few dozen reads per scrape, also while the postmaster hangs. It
may use any role and any database, so it is recognized by its load. Writes always count. Reads count only
while they keep the server busy, which is when a healthy server may be slow to start new sessions.
"""

from __future__ import annotations

from dataclasses import dataclass

BUSY_COMMITS = 200  # per sample
BUSY_SAMPLES = 3  # in a row; a scrape of many databases can fill two


@dataclass(frozen=True, slots=True)
class Sample:
    commits: int  # the commits of all sessions, including read-only transactions
    completed_xid: int  # advances when a transaction that wrote ends
    running: frozenset[str]  # identifies each client statement in progress, other than on system views


@dataclass(frozen=True, slots=True)
class ClientWork:
    last: Sample
    commits: int = 0  # those that count as progress
    busy_samples: int = 0
    awaits_commits: bool = False  # work has ended; the statistics can show its commits a second later


def count(before: ClientWork | None, now: Sample) -> ClientWork:
    """Add the commits since the last sample, if applications were at work in between."""
    if before is None:
        return ClientWork(now)
    new = max(0, now.commits - before.last.commits)  # the statistics can be reset
    busy_samples = before.busy_samples + 1 if new >= BUSY_COMMITS else 0

    wrote = now.completed_xid != before.last.completed_xid
    finished_a_long_statement = bool(before.last.running - now.running)
    ended = wrote or finished_a_long_statement
    at_work = ended or before.awaits_commits or busy_samples >= BUSY_SAMPLES

    commits = before.commits
    if at_work:
        commits += new
    return ClientWork(now, commits, busy_samples, awaits_commits=ended)
