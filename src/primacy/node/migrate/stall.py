"""Ends a `check` or `start` that hangs, for example on a lock in the source."""

from __future__ import annotations

import contextlib
import json
import os
import signal
from pathlib import Path

from primacy.node.migrate.errors import MigrationFailed
from primacy_base.common import progress

STALLED_S = 7200.0  # in which no server has answered pg_dump, pg_restore or psql
CLIENTS = ("pg_dump", "pg_dumpall", "pg_restore", "psql")


def guarded() -> contextlib.AbstractContextManager[object]:
    """End this process with an error if the block stalls. The scratch server ends with it."""
    return progress.guarded(lambda: progress.wakeups(_clients()), stalled_s=STALLED_S, then=_give_up)


def _clients() -> list[int]:
    pids = []
    for pid in progress.children(os.getpid()):
        with contextlib.suppress(OSError):
            if Path(f"/proc/{pid}/comm").read_text().strip() in CLIENTS:
                pids.append(pid)
    return pids


def _give_up() -> None:
    message = f"the check has made no progress for {STALLED_S:g} s"
    hint = "Look for a lock in the source's pg_stat_activity, then run the command again."
    # The main thread is blocked, so no exception could reach the entry point.
    print(json.dumps(MigrationFailed("CheckFailed", message, hint).fields()), flush=True)

    for pid in _clients():
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    os._exit(1)
