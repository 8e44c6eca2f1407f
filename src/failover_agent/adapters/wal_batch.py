"""Batches of WAL segments, which ordinary pgBackRest commands transfer in parallel.

With `archive-async=y`, pgBackRest would detach a process that outlives the lease (N6), and would trust its
spool by file name alone. A batch follows a successful command, and may fail: PostgreSQL asks for the rest.
"""

from __future__ import annotations

import shlex
import tempfile
import time
from collections.abc import Callable, Sequence
from itertools import takewhile
from pathlib import Path

SEGMENTS_MAX = 64
BYTES_MAX = 1 << 30
PROCESSES = 12
START_WITHIN_S = 20  # no upload begins later, because PostgreSQL's statistics stand still during a batch
STOP_XARGS = 255  # after this exit status, xargs starts no further command


def push(pgbackrest: str, ready: Sequence[str], run: Callable[[str], bool]) -> None:
    """Archive the first of the `ready` segments, and mark them as done. Raises OSError.

    `run` runs a shell command, and returns whether this node still holds the lease.
    """
    names = ready[: min(SEGMENTS_MAX, BYTES_MAX // Path("pg_wal", ready[0]).stat().st_size)]
    with tempfile.NamedTemporaryFile("r", prefix="wal-batch-") as log:
        in_time = f"[ $(date +%s) -lt {int(time.time()) + START_WITHIN_S} ]"
        one = f'{in_time} && {pgbackrest} archive-push "pg_wal/$1" && echo "$1" >>"$0" || exit {STOP_XARGS}'
        if run(f"echo {shlex.join(names)} | xargs -n 1 -P {PROCESSES} sh -c {shlex.join((one, log.name))}"):
            for name in takewhile(log.read().split().__contains__, names):
                mark = Path("pg_wal/archive_status", f"{name}.ready")
                mark.rename(mark.with_suffix(".done"))  # if a crash undoes this, it is archived again
