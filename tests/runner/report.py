"""The summary at the end of a test run."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping

from .times import Record

SHOWN = 10
LOG_TAIL_LINES = 80


def minutes(seconds: float) -> str:
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def roughly(seconds: float, how: str = "about") -> str:
    hours, rest = divmod(max(round(seconds / 60), 1), 60)
    return f"{how} {hours} h {rest} min" if hours else f"{how} {rest} min"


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
        cpu_s[record.file] += record.cpu_s
        wall_s[record.file] += record.wall_s
    if records:
        yield f"The files that took most of {minutes(sum(cpu_s.values()))} CPU time:\n    CPU   wall"
    for file, used_s in cpu_s.most_common(SHOWN):
        yield f"  {minutes(used_s):>5}  {minutes(wall_s[file]):>5}  {file}"
    before = Counter(record.test for record in earlier_second_tries)
    flaky = second_tries(records)
    yield f"Passed only on a second try: {len(flaky) or 'none'}"
    for record in flaky:
        yield f"  {record.test} ({before[record.test] + 1} times on this machine)\n      {record.error}"
    if any(record.test.startswith("tests/unit/") for record in flaky):
        yield "  A unit test that needs a second try is faulty. Its first failure is in failures.log."
    last = final(records).values()
    yield from (
        f"FAILED {record.test}\n      {record.error}" for record in last if record.outcome == "failed"
    )
    counts = Counter(record.outcome for record in last)
    yield f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped"


def not_passed(files: list[str], outcomes: Mapping[str, str]) -> Iterator[str]:
    """Yield the files that have not run, by directory, and then those with skips or failures."""
    directories: dict[str, list[str]] = defaultdict(list)
    for file in sorted(files):
        directories[file.rpartition("/")[0]].append(file)
    for directory, members in directories.items():
        if names := [file.rpartition("/")[2] for file in members if file not in outcomes]:
            listed = f"{len(names)} files" if len(names) == len(members) > 3 else " ".join(names)
            yield f"  not run  {directory}: {listed}"
    for outcome in ("skipped", "failed", "unsafe"):
        yield from (f"  {outcome:<8} {file}" for file in sorted(files) if outcomes.get(file) == outcome)
