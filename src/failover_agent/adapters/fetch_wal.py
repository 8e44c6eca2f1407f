"""The `restore_command` of a restore: fetches the planned WAL segments, and nothing else.

Usage: python -m failover_agent.adapters.fetch_wal RANGES LOCAL_BEFORE TRIES NAME PATH PGBACKREST...

PostgreSQL takes every exit status from 1 to 125 for "the archive ends here", and pgBackRest reports its
errors in that range. So a planned segment is retried, and if it stays unavailable, recovery is aborted.
It starts for every segment, so it stays outside `adapters.postgres`, which imports psycopg and pydantic.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from failover_agent.adapters import wal_batch

NOT_PLANNED = 1
ABORT_RECOVERY = 200
TIMEOUT_S = 120.0
# PostgreSQL removes this at every start, so no later recovery finds it. Backups and rewinds skip it.
PREFETCHED = Path("base/pgsql_tmp/pgsql_tmp.wal")


def fetch(ranges: str, local_before: str, tries: int, name: str, path: str, command: Sequence[str]) -> int:
    """Fetch a segment in `ranges` (FIRST-LAST,… or `all`). Local ones before `local_before` are complete."""

    def is_wanted(segment: str) -> bool:
        is_planned = any(part[:24] <= segment <= part[25:] for part in ranges.split(",")) or ranges == "all"
        return is_planned and not (segment < local_before and Path("pg_wal", segment).exists())

    if len(name) != 24 or not is_wanted(name):
        return NOT_PLANNED  # PostgreSQL then looks in pg_wal, where the executor has put the history files
    with contextlib.suppress(OSError):
        shutil.move(PREFETCHED / name, path)
        return 0
    for attempt in range(tries):
        time.sleep(2**attempt // 2)
        try:
            status = _run(command, "archive-get", name, str(Path(path).absolute()))
        except subprocess.TimeoutExpired:
            continue
        if status == 0:
            with contextlib.suppress(OSError, subprocess.TimeoutExpired):
                _prefetch(command, list(filter(is_wanted, _following(name, Path(path).stat().st_size))))
        if status == 0 or (status == 1 and ranges == "all"):
            return status
    print(f"FATAL:  WAL segment {name} could not be fetched from the archive", file=sys.stderr)
    return ABORT_RECOVERY


def _following(name: str, segment_bytes: int) -> list[str]:
    """Return the batch of segments after `name` on its timeline, for at most a tenth of the free space."""
    room = min(wal_batch.BYTES_MAX, shutil.disk_usage("base").free // 10)
    per_log = (1 << 32) // segment_bytes
    first = int(name[8:16], 16) * per_log + int(name[16:], 16) + 1
    numbers = range(first, first + min(wal_batch.SEGMENTS_MAX, room // segment_bytes))
    return [f"{name[:8]}{number // per_log:08X}{number % per_log:08X}" for number in numbers]


def _prefetch(command: Sequence[str], names: Sequence[str]) -> None:
    """Fetch segments into PREFETCHED, until one fails. Raises OSError and TimeoutExpired."""
    from concurrent.futures import ThreadPoolExecutor  # only one call in a batch needs it

    def get(name: str) -> None:
        partial = PREFETCHED.absolute() / f"{name}.partial"
        if _run(command, "archive-get", name, str(partial)):
            raise FileNotFoundError(name)  # `map` then cancels those that have not begun
        partial.rename(PREFETCHED / name)

    names = [name for name in names if not (PREFETCHED / name).exists()]
    if len(names) > 1:
        PREFETCHED.mkdir(parents=True, exist_ok=True)
        with ThreadPoolExecutor(wal_batch.PROCESSES) as pool:
            list(pool.map(get, names))


def _run(command: Sequence[str], *args: str) -> int:
    env = {"PATH": os.environ.get("PATH", os.defpath), "TZ": "UTC"}
    argv = (*command, f"--pg1-path={Path.cwd()}", *args)
    return subprocess.run(argv, env=env, timeout=TIMEOUT_S).returncode


if __name__ == "__main__":
    sys.exit(fetch(sys.argv[1], sys.argv[2], int(sys.argv[3]), sys.argv[4], sys.argv[5], sys.argv[6:]))
