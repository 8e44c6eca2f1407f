"""The finished parts of a long benchmark, kept in a file so that the same command continues after them."""

from __future__ import annotations

import json
import time
from collections import defaultdict
from dataclasses import asdict
from pathlib import Path
from typing import Any

from rehearsal.benchmarks.figures import Measured

MAX_AGE_S = 6 * 3600  # a shared machine's speed drifts, and the columns are compared with each other

Column = dict[str, Any]  # a `Measured` as JSON


class Parts:
    """Measurements by column and part. Those of another `subject`, or begun long ago, are dropped."""

    def __init__(self, file: Path, subject: str) -> None:
        self.file = file
        self._kept: dict[str, Any] = {"subject": subject, "began_at": time.time(), "parts": []}
        if file.exists():
            earlier = json.loads(file.read_text())
            if earlier["subject"] == subject and time.time() - earlier["began_at"] < MAX_AGE_S:
                self._kept = earlier

    def __len__(self) -> int:
        return len(self._kept["parts"])

    def has(self, column: str, part: str = "") -> bool:
        return any((one["column"], one["part"]) == (column, part) for one in self._kept["parts"])

    def add(self, measured: Measured, column: str, part: str = "") -> None:
        is_safe = measured.good or measured.stack == "patroni"
        finished = {"column": column, "part": part, "is_safe": is_safe, "measured": asdict(measured)}
        self._kept["parts"].append(finished)

        self.file.parent.mkdir(parents=True, exist_ok=True)
        partial = self.file.with_suffix(".partial")
        partial.write_text(json.dumps(self._kept))
        partial.rename(self.file)

    @property
    def is_safe(self) -> bool:
        """True if no run of Primacy lost a commit or had two writers."""
        return all(one["is_safe"] for one in self._kept["parts"])

    def columns(self) -> list[Column]:
        """Return each column with the steps of all its parts."""
        by_column = defaultdict[str, list[Column]](list)
        for one in self._kept["parts"]:
            by_column[one["column"]].append(one["measured"])
        return [_joined(parts) for parts in by_column.values()]


def _joined(parts: list[Column]) -> Column:
    steps = [step for part in parts for step in part["steps"]]
    return parts[0] | {"steps": steps, "other_cores": max(part["other_cores"] for part in parts)}
