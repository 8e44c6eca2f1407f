"""The summary at the end of a test run."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator

from .times import Record

SHOWN = 10
LOG_TAIL_LINES = 80


def minutes(seconds: float) -> str:
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def failures(log: str) -> str:
    """Return pytest's failure report, or the end of another program's output."""
    if begin := re.search(r"^=+ (ERRORS|FAILURES) =+$", log, re.MULTILINE):
        return log[begin.start() :]
    return "\n".join(log.splitlines()[-LOG_TAIL_LINES:])


def final(records: list[Record]) -> dict[str, Record]:
    """Return the last try of each test."""
    return {record.test: record for record in sorted(records, key=lambda record: record.attempt)}


def second_tries(records: list[Record]) -> list[Record]:
    """Return the failed first tries of tests that passed on the second."""
    last = final(records)
    return [r for r in records if r.outcome == "failed" and last[r.test].outcome == "passed"]


def summary(records: list[Record], earlier_second_tries: list[Record]) -> Iterator[str]:
    """Yield the slowest files, the retried and the failed tests, and the totals."""
    cpu_s, wall_s = Counter[str](), Counter[str]()
    for record in records:
        file = record.test.partition("::")[0]
        cpu_s[file] += record.cpu_s
        wall_s[file] += record.wall_s
    if records:
        yield f"The files that took most of {minutes(sum(cpu_s.values()))} CPU time:\n    CPU   wall"
    for file, used_s in cpu_s.most_common(SHOWN):
        yield f"  {minutes(used_s):>5}  {minutes(wall_s[file]):>5}  {file}"
    before = Counter(record.test for record in earlier_second_tries)
    flaky = second_tries(records)
    yield f"Passed only on a second try: {len(flaky) or 'none'}"
    for record in flaky:
        yield f"  {record.test} ({before[record.test] + 1} times in this checkout)\n      {record.error}"
    last = final(records).values()
    yield from (
        f"FAILED {record.test}\n      {record.error}" for record in last if record.outcome == "failed"
    )
    counts = Counter(record.outcome for record in last)
    yield f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped"
