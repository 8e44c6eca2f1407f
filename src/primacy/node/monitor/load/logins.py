"""Counts failed logins in PostgreSQL's journal, whose log_line_prefix begins with `[%p] %e %h %u@%d`.

A client chooses its user name, and newlines in it start lines of its own making. So a line counts only if
the journal confirms its process ID, and only if it is the first error of that process: PostgreSQL wrote
everything before the user name in that line. A name that is no role may be a password typed into the wrong
field, and is never stored.
"""

from __future__ import annotations

import re
import threading
from collections import Counter
from dataclasses import dataclass
from typing import Any

from primacy.node.monitor.load.files import HOUR_S, HourFiles
from primacy.node.monitor.load.sample import OTHER
from primacy_base.common.journal import Entry

UNKNOWN = "(unknown)"
REASONS = {
    "28P01": "wrong password",
    "28000": "not authorized",  # by pg_hba.conf, a certificate, or NOLOGIN
    "3D000": "no such database",
    "42501": "no CONNECT privilege",
}
PID_REUSED_S = 10.0
KINDS_MAX = 500  # between two writes, and in one answer
ROWS_PER_HOUR = 5000
SHOWN = 100

_HEAD = re.compile(r"\[(\d+)\] ([0-9A-Z]{5}) (\S+) (.*)", re.DOTALL)
_SEVERITY = re.compile(r" (FATAL|ERROR|WARNING|NOTICE|INFO|LOG|DEBUG):  ")
_ADD = """INSERT INTO logins VALUES (?, ?, ?, ?, ?, ?, ?, ?)
    ON CONFLICT (minute, user, database, host, sqlstate)
    DO UPDATE SET n = n + excluded.n, last_at = max(last_at, excluded.last_at)"""
_READ = """SELECT user, database, host, sqlstate, sum(n), min(first_at), max(last_at) FROM logins
    WHERE last_at >= ? GROUP BY 1, 2, 3, 4"""


@dataclass(slots=True)
class Tally:
    count: int
    first_at: float
    last_at: float


class FailedLogins:
    def __init__(self, files: HourFiles) -> None:
        self._files = files
        self._lock = threading.Lock()
        self._erred: dict[int, float] = {}  # when each process last logged an error, oldest first
        self._pending: dict[tuple[int, str, str, str], Tally] = {}  # by minute, names, host and SQLSTATE
        self._stored_until: float | None = None
        self.names: tuple[frozenset[str], frozenset[str]] | None = None  # roles and databases
        self.total = 0

    @property
    def pending(self) -> bool:
        return bool(self._pending)

    def read(self, entry: Entry) -> None:
        head = _HEAD.match(entry.message)
        if head is None or head[1] != str(entry.pid) or head[2] == "00000" or not self._is_first(entry):
            return
        _, sqlstate, host, rest = head.groups()
        severity = _SEVERITY.search(rest)
        # Without a severity the line ended within a name, which only a login attempt can cause.
        if sqlstate not in REASONS or (severity and severity[1] != "FATAL") or self._is_stored(entry):
            return
        names = rest[: severity.start()][:200] if severity else ""
        with self._lock:
            key = (int(entry.at // 60), names, "local" if host == "[local]" else host, sqlstate)
            if key not in self._pending and len(self._pending) >= KINDS_MAX:
                key = (key[0], "", OTHER, sqlstate)
            tally = self._pending.setdefault(key, Tally(0, entry.at, entry.at))
            tally.count, tally.last_at = tally.count + 1, entry.at
            self.total += 1

    def _is_first(self, entry: Entry) -> bool:
        before = self._erred.pop(entry.pid, None)
        self._erred[entry.pid] = entry.at
        if len(self._erred) > 4096:
            del self._erred[next(iter(self._erred))]
        return before is None or abs(entry.at - before) > PID_REUSED_S

    def _is_stored(self, entry: Entry) -> bool:
        """Tell whether the previous monitor counted it: the journal is read again from a little earlier."""
        if self._stored_until is None:
            hours = self._files.hours(entry.at, entry.at + 2 * HOUR_S)
            rows = [
                row for hour in hours for row in self._files.read(hour, "SELECT max(last_at) FROM logins")
            ]
            self._stored_until = max((at or 0.0 for (at,) in rows), default=0.0)
        if entry.at > self._stored_until:
            self._stored_until = 0.0  # so that a clock set back hides nothing
        return entry.at <= self._stored_until

    def write(self) -> None:
        """Store what was noted since the last call. If that fails, only `total` has it."""
        with self._lock:
            pending, self._pending = self._pending, {}
        for hour in {key[0] // 60 for key in pending}:
            with self._files.writing(hour * HOUR_S) as db:
                full = db.execute("SELECT count(*) FROM logins").fetchone()[0] >= ROWS_PER_HOUR
                for (minute, names, host, sqlstate), tally in pending.items():
                    if minute // 60 == hour:
                        who = (UNKNOWN, UNKNOWN, OTHER) if full else (*self._existing_names(names), host)
                        db.execute(_ADD, (minute, *who, sqlstate, tally.count, tally.first_at, tally.last_at))

    def _existing_names(self, names: str) -> tuple[str, str]:
        """Split `user@database application`. Each of the three may contain `@` and spaces."""
        roles, databases = self.names or (frozenset(), frozenset())
        splits = [(names[:at], names[at + 1 :]) for at, letter in enumerate(names) if letter == "@"]
        user = max((user for user, _ in splits if user in roles), key=len, default=UNKNOWN)
        starts = (rest[:end] for _, rest in splits for end, letter in enumerate(rest) if letter == " ")
        return user, max((name for name in starts if name in databases), key=len, default=UNKNOWN)

    def report(self, since: int, until: int) -> dict[str, Any]:
        counts: Counter[tuple[str, ...]] = Counter()
        times: dict[tuple[str, ...], tuple[float, float]] = {}
        for hour in reversed(self._files.hours(since, until)):
            for *who, n, first_at, last_at in self._files.read(hour, _READ, (since,)):
                key = tuple(who)
                if key not in counts and len(counts) >= KINDS_MAX:
                    key = (UNKNOWN, UNKNOWN, OTHER, key[3])
                counts[key] += n
                first, last = times.get(key, (first_at, last_at))
                times[key] = (min(first, first_at), max(last, last_at))
        failures = [
            {
                **dict(zip(("user", "database", "host", "sqlstate"), key, strict=True)),
                "reason": REASONS.get(key[3], ""),
                "count": n,
                "first_at": times[key][0],
                "last_at": times[key][1],
            }
            for key, n in counts.most_common(SHOWN)
        ]
        return {"since": since, "total": counts.total(), "failures": failures}
