"""The `restore_command` of a restore: fetches the planned WAL segments, and nothing else.

Usage: python -m failover_agent.adapters.fetch_wal RANGES LOCAL_BEFORE TRIES NAME PATH PGBACKREST...

PostgreSQL takes every exit status from 1 to 125 for "the archive ends here", and pgBackRest reports its
errors in that range. So a planned segment is retried, and if it stays unavailable, recovery is aborted.
It starts for every segment, so it stays outside `adapters.postgres`, which imports psycopg and pydantic.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

NOT_PLANNED, ABORT_RECOVERY = 1, 200
TIMEOUT_S = 120.0


def fetch(ranges: str, local_before: str, tries: int, name: str, path: str, command: Sequence[str]) -> int:
    """Fetch a segment in `ranges` (FIRST-LAST,… or `all`). Local ones before `local_before` are complete."""
    is_planned = any(part[:24] <= name <= part[25:] for part in ranges.split(",")) or ranges == "all"
    if len(name) != 24 or not is_planned or (name < local_before and Path("pg_wal", name).exists()):
        return NOT_PLANNED  # PostgreSQL then looks in pg_wal, where the executor has put the history files
    argv = (*command, f"--pg1-path={Path.cwd()}", "archive-get", name, str(Path(path).absolute()))
    env = {"PATH": os.environ.get("PATH", os.defpath), "TZ": "UTC"}
    for attempt in range(tries):
        time.sleep(2**attempt // 2)
        try:
            status = subprocess.run(argv, env=env, timeout=TIMEOUT_S).returncode
        except subprocess.TimeoutExpired:
            continue
        if status == 0 or (status == 1 and ranges == "all"):
            return status
    print(f"FATAL:  WAL segment {name} could not be fetched from the archive", file=sys.stderr)
    return ABORT_RECOVERY


if __name__ == "__main__":
    sys.exit(fetch(sys.argv[1], sys.argv[2], int(sys.argv[3]), sys.argv[4], sys.argv[5], sys.argv[6:]))
