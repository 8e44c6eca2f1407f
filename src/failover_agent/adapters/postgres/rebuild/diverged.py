"""Has another process count what a former primary's diverged WAL has committed.

Invariant: the report never blocks a rejoin. It says so if it has to omit something.
"""

from __future__ import annotations

import json
from pathlib import Path

from failover_agent.adapters import node_program
from failover_agent.adapters.postgres.access import session
from failover_agent.adapters.postgres.data_dir.on_disk import ControlFile
from failover_agent.adapters.postgres.plan import PostgresPlan
from failover_agent.core.replication import lsn
from primacy_base.common import isolation, programs, progress

# The programs that it runs have sessions of their own, and a shorter limit.
STALL = programs.Stall(90.0, processes=lambda pid: (pid, *progress.children(pid)))


def report(plan: PostgresPlan, place: Path, control: ControlFile, fork: int, end: int) -> dict[str, object]:
    """Return the summary of the WAL kept in `place`, as JSON values. `fork` and `end` are 0 if unknown."""
    if not fork:
        return {"unreadable": "the fork is not known, so the diverged WAL cannot be identified"}
    if not end:
        return {"from": lsn.show(fork), "unreadable": "the end of the WAL is not known"}
    details: dict[str, object] = {"from": lsn.show(fork), "bytes": max(0, end - fork)}
    if end <= fork:
        return details | {"transactions": 0, "tables": []}

    small = isolation.little_memory(plan.version)  # it starts sooner
    request = {
        "place": str(place),
        "wal_dir": str(plan.wal_dir),
        "timeline": control.timeline,
        "fork": fork,
        "end": end,
        "version": plan.version,
        "pg_waldump": plan.program("pg_waldump"),
        "single_user": session.single_user(plan, plan.data_dir, "", plan.config_file, small)[:-1],
        "user": plan.user,
    }
    try:
        return details | node_program.ask("count-diverged", json.dumps(request), stall=STALL)
    except (node_program.NoResult, programs.TookTooLong) as error:
        return details | {"unreadable": str(error)}
