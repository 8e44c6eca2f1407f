"""Wait while nodes clone, rewind or catch up, as long as one of them makes progress.

Usage: await_copies.py NODE... Exits with 0 when all are healthy or none makes progress; the caller then
checks the cluster. Exits with AGAIN while there is progress, because one call must not outlast an SSH tunnel.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

AGAIN = 3
HEALTHY = ("running", "streaming", "delayed")
STALLED_S = 100.0
STEP_S = 1800.0  # one percent of 7 TB, at 40 MB/s
CALL_S = 600.0
LONG = "clone|rewind|start"

Members = Sequence[Mapping[str, Any]]


def wait(
    nodes: Sequence[str],
    look: Callable[[], Members],
    now: Callable[[], float] = time.monotonic,
    sleep: Callable[[float], None] = time.sleep,
) -> int:
    """Poll and return the exit status. A copy that restarts only repeats old states, which is no progress."""
    began = advanced = changed = now()
    seen, last, lags = set[tuple[str, str]](), set[tuple[str, str]](), dict[str, int]()
    while True:
        members = look()
        waiting = [m for m in members if m["name"] in nodes and m["state"] not in HEALTHY]
        if members and not waiting:
            return 0
        states = {(m["name"], m["state"]) for m in waiting}
        behind = {m["name"]: m["lag_bytes"] for m in waiting if m.get("lag_bytes") is not None}
        if (states - seen and seen) or any(lag < lags.get(name, lag) for name, lag in behind.items()):
            advanced = now()
            if now() - began > CALL_S:
                return AGAIN
        if (copies := {one for one in states if re.match(LONG, one[1])}) - seen:
            changed = now()
        in_one_step = bool(copies) and copies <= last and now() - changed < STEP_S
        if now() - advanced > STALLED_S and not in_one_step:
            return 0
        lags |= {name: min(lag, lags.get(name, lag)) for name, lag in behind.items()}
        seen, last = seen | states, states
        sleep(1.0 if now() - began < 60 else 5.0)


def status() -> Members:
    done = subprocess.run(("failoverctl", "status", "--json"), capture_output=True, text=True)
    return list(json.loads(done.stdout)["members"]) if done.returncode == 0 else []


if __name__ == "__main__":
    sys.exit(wait(sys.argv[1:], status))
