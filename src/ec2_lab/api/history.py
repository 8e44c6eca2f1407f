"""The history of API calls and their results, kept in memory and as JSON lines."""

from __future__ import annotations

import json
import threading
import time
from collections import Counter, deque
from pathlib import Path
from typing import TextIO

ENTRIES_IN_MEMORY = 10_000


class History:
    """A call log: the newest entries in memory, all entries in a file."""

    def __init__(self, file: Path, earlier: str = "") -> None:
        """Open the log. `earlier`, the history of the frozen region, is written to the file only."""
        file.parent.mkdir(parents=True, exist_ok=True)
        self._file: TextIO | None = file.open("a", encoding="utf-8", buffering=1)
        self._file.write(earlier)
        self._recent: deque[dict[str, object]] = deque(maxlen=ENTRIES_IN_MEMORY)
        self._counts: Counter[str] = Counter()
        self._lock = threading.Lock()

    def note(self, **entry: object) -> None:
        """Record one call. Times are Unix seconds; `took_ms` is the response time."""
        entry = {"at": round(time.time(), 6), **entry}
        line = json.dumps(entry, ensure_ascii=False, default=str)
        with self._lock:
            self._recent.append(entry)
            self._counts["calls"] += 1
            self._counts["errors"] += bool(entry.get("code"))
            if self._file:
                self._file.write(line + "\n")

    def recent(self, count: int = 100) -> list[dict[str, object]]:
        with self._lock:
            return list(self._recent)[-count:]

    def counts(self) -> dict[str, int]:
        with self._lock:
            return dict(self._counts)

    def close(self) -> None:
        with self._lock:
            if self._file:
                self._file.close()
                self._file = None
