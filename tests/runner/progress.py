"""Sums up the records of tests by file."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, replace

from .report import final
from .times import NO_TIME, Duration, Record, total


@dataclass(frozen=True, slots=True)
class FileState:
    """How far the tests of one file have come."""

    done: float  # 0 to 1; a failed test may get a second try, so it is not done
    outcome: str = ""  # one of results.py, or empty while undecided
    took: Duration = NO_TIME  # by the tests that have ended, without the builds of clusters
    running_s: float = 0  # since its first test began


NOT_BEGUN = FileState(0)


def by_file(records: list[Record]) -> dict[str, FileState]:
    files: dict[str, list[Record]] = defaultdict(list)
    for record in records:
        files[record.file].append(record)
    return {file: _state(tries) for file, tries in files.items()}


def now(records: list[Record], beginnings: Mapping[str, float | None]) -> dict[str, FileState]:
    """Like `by_file`, with the files that are in their first test, and those of which no test is selected."""
    states = by_file(records)
    for file, began_at in beginnings.items():
        if began_at is None:
            states[file] = FileState(1)
        else:
            states[file] = replace(states.get(file, NOT_BEGUN), running_s=time.time() - began_at)
    return states


def _state(tries: list[Record]) -> FileState:
    last = final(tries).values()
    ended = sum(record.outcome != "failed" for record in last)
    done = min(ended / max(record.tests_in_file for record in tries), 1)
    if any(record.unsafe for record in tries):
        outcome = "unsafe"
    elif ended < len(last):
        outcome = "failed"
    elif done < 1:
        outcome = ""
    else:
        outcome = "skipped" if any(record.outcome == "skipped" for record in last) else "passed"
    return FileState(done, outcome, total(record.own for record in last))
