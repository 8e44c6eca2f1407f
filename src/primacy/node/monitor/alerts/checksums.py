"""Collects the signs of damaged pages on this node, and asks failover-checksums.service to mark it.

PostgreSQL forgets its count in a crash, so a failure is remembered here until the node has a mark.
"""

from __future__ import annotations

import re
import threading
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

from primacy.node.monitor.pair import Json
from primacy.node.verify import files, suspicion
from primacy.node.verify.suspicion import Suspicion
from primacy_base.common import records
from primacy_base.common.journal import Entry

NOTICED_FILE = "checksum-failures.json"
AGAIN_S = 60.0
NAMED_S = 300.0  # for which a page stays suspect after it was named
MOST_PAGES = 128
# The time of each database's last failure. The row of the shared catalogs has no name.
LAST_FAILURES = """
SELECT coalesce(json_object_agg(coalesce(datname, ''), extract(epoch FROM checksum_last_failure)), '{}')
  FROM pg_stat_database WHERE checksum_failures > 0 AND checksum_last_failure IS NOT NULL
"""
# PostgreSQL 18 quotes the path, and reports the pages of one read together.
_LOGGED = re.compile(
    r"(?:invalid page|checksum failure)\S{0,3} (?:in block|among blocks) (\d{1,10})(?:\.\.(\d{1,10}))?"
    r' of relation "?([\w/]{1,100})',
    re.ASCII,
)


@dataclass(frozen=True, slots=True)
class Noticed:
    """The failures and the damaged backup that have been passed on, and must not mark the node again."""

    failures: Mapping[str, float] = field(default_factory=dict)
    backup: str = ""

    def new_in(self, failures: Mapping[str, float]) -> set[str]:
        """Return the databases with another failure. Times are compared, because a name can change."""
        return {name for name, at in failures.items() if at not in self.failures.values()}


class ChecksumFailures:
    def __init__(self, state_dir: Path) -> None:
        self._request_file = state_dir / suspicion.PATH.name
        self._noticed_file = state_dir / NOTICED_FILE
        self.suspicion = records.load_or_default(Suspicion, self._request_file)
        self._requested = self.suspicion
        self._requested_at = 0.0
        self._noticed = records.load_or_default(Noticed, self._noticed_file)
        self._saved = self._noticed
        self._lock = threading.Lock()
        self._named: dict[tuple[str, int], float] = {}  # when, by page

    def read_log(self, entry: Entry) -> None:
        """Read a line of PostgreSQL's log."""
        found = " of relation " in entry.message and _LOGGED.search(entry.message)
        if found and files.is_first_of_a_fork(found[3]):
            blocks = range(int(found[1]), int(found[2] or found[1]) + 1)[:MOST_PAGES]
            self._name(((found[3], block) for block in blocks), entry.at)

    def _name(self, pages: Iterable[tuple[str, int]], at: float) -> None:
        with self._lock:
            self._named |= dict.fromkeys(pages, at)
            self._named = dict(list(self._named.items())[-MOST_PAGES:])

    def update(self, now: float, postgres: Json | None, backups: Json | None, *, is_marked: bool) -> None:
        """Take in the latest facts. Raises OSError if the result cannot be saved; it still applies."""
        failures = (postgres or {}).get("last_checksum_failures", self._noticed.failures)
        databases = self._noticed.new_in(failures).union(self.suspicion.databases)
        self._noticed = replace(self._noticed, failures=failures)

        damage = (backups or {}).get("damage")
        if damage and damage["label"] != self._noticed.backup:
            self._name(((page["path"], page["block"]) for page in damage["pages"]), now)
            self._noticed = replace(self._noticed, backup=damage["label"])

        with self._lock:
            self._named = {
                page: at for page, at in self._named.items() if now - at < NAMED_S and not is_marked
            }
            pages = tuple(self._named)
        if is_marked:
            self.suspicion = Suspicion()
        elif databases:
            since = self.suspicion.since or now
            self.suspicion = Suspicion(tuple(sorted(databases)), since, pages or self.suspicion.pages)
        else:
            self.suspicion = Suspicion(pages=pages)
        self._save(now)

    def _save(self, now: float) -> None:
        """Write the request first: after a crash in between, the failure is noticed again."""
        if self.suspicion == Suspicion():
            self._request_file.unlink(missing_ok=True)
        elif self.suspicion != self._requested or now - self._requested_at >= AGAIN_S:
            records.save(self._request_file, self.suspicion)
            self._requested_at = now
        self._requested = self.suspicion
        if self._noticed != self._saved:
            records.save(self._noticed_file, self._noticed)
            self._saved = self._noticed
