"""`primacy-node work`: starts a job unless this run has done so, waits a little, and reports its state.

The request is on standard input. `primacy_base.common.jobs` is the other side. A job starts only if the
request names this boot, which the first call returns. So a call repeated after a reboot starts nothing.
"""

from __future__ import annotations

import argparse
import json
import sys
from pathlib import Path

from primacy.node import long_work
from primacy.node.long_work import POLL_S, Work
from primacy_base.common.jobs import Job, Json
from primacy_base.common.wait import poll, wait_until

GATHER_S = 1.0  # a job that prints much still causes few calls
QUEUE_POLL_S = 0.5


def main() -> Json:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--home", type=Path, default=long_work.HOME, help="the directory of all work")
    home = parser.parse_args().home
    request = json.load(sys.stdin)
    run_id, offset, wait_s = request["run"], request["offset"], request["wait_s"]

    boot = long_work.boot_of(home)
    if not request["boot"]:
        return {"state": "ready", "boot": boot}
    if request["job"] and request["boot"] == boot:
        job = Job(**request["job"])
        work = wait_until(lambda: long_work.start(home, job, run_id), wait_s, QUEUE_POLL_S)
        return _await_news(work, offset, wait_s) if work else {"state": "queued"}
    if work := long_work.find(home, run_id):
        return _await_news(work, offset, wait_s)
    return {"state": "ended", "status": None, "output": "", "lines": [], "offset": offset}


def _await_news(work: Work, offset: int, wait_s: float) -> Json:
    (work.directory / "awaited").touch()  # tells a restore test's instance that it is still needed
    for left_s in poll(wait_s, POLL_S):
        is_running = work.is_running()
        news = work.log_from(offset, only_whole_lines=is_running)
        if not is_running or (news and wait_s - left_s > GATHER_S):
            break

    progress = {"lines": news.decode(errors="replace").splitlines(), "offset": offset + len(news)}
    if is_running:
        return {"state": "running", **progress}
    (work.directory / "received").touch()
    return {"state": "ended", "status": work.status(), "output": work.read("out"), **progress}
