"""This machine's record of test files: how each ended on which tree, and how long it took.

It is kept outside the checkout, so a new clone of the same tree continues where another stopped.
"""

from __future__ import annotations

import os
import sqlite3
from pathlib import Path

from . import machine
from .times import Duration

USER_CACHE = Path(os.environ.get("XDG_CACHE_HOME") or "~/.cache").expanduser()
CACHE = USER_CACHE if machine.lacks(machine.ROOT_USER) else Path("/var/cache")
DIRECTORY = Path(os.environ.get("PRIMACY_TEST_RESULTS", CACHE / "primacy-tests"))
if machine.CHOSEN_POSTGRES:  # a pass on one version says nothing about another
    DIRECTORY /= f"on-postgresql-{machine.CHOSEN_POSTGRES}"
# A file's other outcomes are `failed`, and `unsafe` for two writers or a lost commit.
PASSED = ("passed", "skipped")  # the second: some of its tests could not run on this machine
WHOLE = "whole"  # instead of the name of a part, for a run of all tests of its files
SCHEMA = """
CREATE TABLE IF NOT EXISTS outcomes (tree, file, outcome, at DEFAULT (unixepoch()), PRIMARY KEY (tree, file));
CREATE TABLE IF NOT EXISTS measured (name, part, wall_s, cpu_s, PRIMARY KEY (name, part));
DELETE FROM outcomes WHERE at < unixepoch('now', '-30 days');
"""


class Results:
    def __init__(self, directory: Path = DIRECTORY) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        self.second_tries = directory / "second-tries.jsonl"
        self._database = sqlite3.connect(directory / "results.sqlite", timeout=60)
        self._database.executescript(SCHEMA)

    def outcomes(self, tree: str) -> dict[str, str]:
        """Return the outcome of each file that has run on this tree."""
        return dict(self._database.execute("SELECT file, outcome FROM outcomes WHERE tree = ?", (tree,)))

    def passed_since(self, at: int) -> dict[str, str]:
        """Return the files whose last run, on any tree, passed and ended after this Unix time."""
        query = "SELECT file, outcome FROM outcomes WHERE at >= ? ORDER BY at, rowid"
        last = dict(self._database.execute(query, (at,)))
        return {file: outcome for file, outcome in last.items() if outcome in PASSED}

    def last_passed(self) -> dict[str, int]:
        """Return the Unix time at which each file last passed, on any tree."""
        query = "SELECT file, max(at) FROM outcomes WHERE outcome IN (?, ?) GROUP BY file"
        return dict(self._database.execute(query, PASSED))

    def record(self, tree: str, outcomes: dict[str, str]) -> None:
        """Store outcomes. `unsafe` stays, because a later pass does not undo two writers or a lost commit."""
        with self._database:
            self._database.executemany(
                "INSERT INTO outcomes (tree, file, outcome) VALUES (?, ?, ?) ON CONFLICT DO UPDATE"
                " SET outcome = excluded.outcome, at = excluded.at WHERE outcome != 'unsafe'",
                [(tree, *pair) for pair in outcomes.items()],
            )

    def forget(self, tree: str, files: list[str]) -> None:
        with self._database:
            rows = [(tree, file) for file in files]
            self._database.executemany("DELETE FROM outcomes WHERE tree = ? AND file = ?", rows)

    def durations(self, part: str = WHOLE) -> dict[str, Duration]:
        """Return each file's last duration: of all its tests, or of those that a part selects."""
        rows = self._database.execute("SELECT name, wall_s, cpu_s FROM measured WHERE part = ?", (part,))
        return {name: Duration(*took) for name, *took in rows}

    def record_durations(self, part: str, durations: dict[str, Duration]) -> None:
        with self._database:
            rows = [(name, part, *took) for name, took in durations.items()]
            self._database.executemany("REPLACE INTO measured VALUES (?, ?, ?, ?)", rows)
