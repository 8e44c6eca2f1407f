"""The alert on crashes of PostgreSQL's processes. The statement and its literals stay in the journal."""

from __future__ import annotations

import re
from collections import deque

from primacy.node.monitor.alerts.alert import Alert
from primacy.node.monitor.alerts.conditions import Finding, Findings, Json, Seen, needs
from primacy_base.common.journal import Entry
from primacy_base.common.units import duration

RECENT_S = 600.0  # how long a crash keeps the alert raised
KEPT = 1000

# The postmaster's lines have no prefix. A failed startup process is reported by the agent, with its cause.
_EXIT = re.compile(
    r"LOG:  (?:00000: )?(?!startup process)"
    r"(.{1,100} \(PID \d+\) (?:was terminated by signal \d+|exited with exit code \d+).{0,40})"
)
_CRASH = re.compile(r"LOG:  (?:00000: )?terminating any other active server processes")


class Crashes:
    def __init__(self) -> None:
        self._session_pid = 0  # of the last line with a prefix
        self._last_exit = ""
        self._crashes: deque[tuple[float, str]] = deque(maxlen=KEPT)  # when, and how the process ended

    def read_log(self, entry: Entry) -> None:
        """Read a line of PostgreSQL's log. Newlines in a client's user name start lines of its own making."""
        if entry.message.startswith(f"[{entry.pid}] "):
            self._session_pid = entry.pid
        if entry.pid == self._session_pid:
            return

        if ended := _EXIT.match(entry.message):
            self._last_exit = ended[1]
        elif _CRASH.match(entry.message) and self._last_exit:
            self._crashes.append((entry.at, self._last_exit))
            self._last_exit = ""

    def read(self) -> Json:
        """Return the facts for the alert."""
        crashes = list(self._crashes)
        return {"times": [at for at, _ in crashes], "last": crashes[-1][1] if crashes else ""}


@needs("crashes")
def postgresql_crashed(seen: Seen, crashes: Json, _: float) -> Findings:
    ages_s = [seen.now - at for at in crashes["times"] if seen.now - at < RECENT_S]
    if not ages_s:
        return []

    detail = f"{crashes['last']}, {duration(min(ages_s))} ago"
    if len(ages_s) > 1:
        detail += f"; {len(ages_s)} crashes in {duration(RECENT_S)}"
    return [Finding(seen.me, detail)]


ALERTS = (
    Alert(
        "postgresql-crashed",
        "warning",
        "A process of PostgreSQL crashed in the last 10 minutes, which ended all sessions on its node",
        "On that node, find the statement: `journalctl -u primacy-postgresql -g 'Failed process'`.",
        "postgresql-crashes",
        postgresql_crashed,
    ),
)
