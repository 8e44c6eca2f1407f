"""`./run test [PART | FEATURE] [PYTEST ARGUMENTS]`; `./run help` describes the parts."""

from __future__ import annotations

import os
import signal
import sys
import time
from pathlib import Path
from typing import NoReturn

from ec2_lab.model import LabPaths
from rehearsal.lab import Lab

from . import plans, report, times
from .features import FEATURES, LABS, LOGS, ROOT, SCENARIOS, UPGRADES
from .jobs import PYTEST, Job, Running

TIMES, SECOND_TRIES = LOGS / "times.jsonl", LOGS / "second-tries.jsonl"
PLANS = {"": plans.ci, "quick": plans.quick, "lab": plans.lab, "full": plans.full}
PROGRESS_EVERY_S = 60


def main(words: list[str]) -> int:
    part = words.pop(0) if words and words[0] in (*PLANS, *FEATURES, "roles", "long", "features") else ""
    if part == "features":
        print(*(f"{feature.name:<14}{feature.about}" for feature in FEATURES.values()), sep="\n")
        return 0
    if not part and words and not words[0].startswith("-") and not is_path(words[0]):
        refuse(f"{words[0]} is not a part, feature or path", "quick, lab, roles, long, full", *FEATURES)
    LOGS.mkdir(parents=True, exist_ok=True)
    TIMES.unlink(missing_ok=True)
    (LOGS / times.FAILURES).unlink(missing_ok=True)
    LABS.unlink(missing_ok=True)
    if part == "roles":
        if unknown := [name for name in words if name not in SCENARIOS]:
            refuse(f"Molecule has no scenario {', '.join(unknown)}", *SCENARIOS)
        return run([plans.molecule(words or SCENARIOS)])
    if words or part == "long":
        only_pytest(part, words)
    return run(plans.of_feature(FEATURES[part]) if part in FEATURES else PLANS[part]())


def is_path(word: str) -> bool:
    return "tests" in Path(word).parts and (ROOT / word.split("::")[0]).exists()


def refuse(why: str, *known: str) -> NoReturn:
    print(f"run: {why}\nHINT: choose from {', '.join(known)}", file=sys.stderr)
    sys.exit(2)


def only_pytest(part: str, words: list[str]) -> NoReturn:
    if part not in plans.SELECTIONS and any(map(is_path, words)):
        selection = []  # pytest would run the paths of both
    elif feature := FEATURES.get(part):
        paths = [*feature.unit_paths(), *feature.folder("contract"), *feature.folder("lab")]
        selection = [*paths, *feature.also.split()]
    elif part == "full":
        selection = ["tests/unit", "tests/sim", "tests/model", "tests/contract", "tests/lab", UPGRADES]
    else:
        selection = ["-m", plans.SELECTIONS[part]]
    os.execve(PYTEST[0], [*PYTEST, *selection, *words], os.environ | {times.FILE: str(TIMES)})  # noqa: S606


def run(jobs: list[Job]) -> int:
    began = time.monotonic()
    print(f"running {', '.join(job.name for job in jobs)}; logs and times.jsonl: {LOGS}", flush=True)
    running = [Running(job, LOGS, ROOT) for job in jobs]
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):  # first: jobs inherit what is ignored
        signal.signal(number, lambda *_: [one.interrupt() for one in running])
    Running.start(running)
    follow(running, began)
    remove_labs(running)
    records = times.read(TIMES)
    for one in sorted(running, key=lambda one: bool(one.status)):  # failures last, where they are seen
        log = one.log.read_text(errors="replace")
        if one.status or "--last-failed" in log:
            print(f"--- {one.job.name}{' FAILED' if one.status else ''}\n{report.failures(log)}")
    failed = [one.job.name for one in running if one.status]
    print(f"\nTook {report.minutes(time.monotonic() - began)}. Failed jobs: {', '.join(failed) or 'none'}")
    print(*report.summary(records, times.read(SECOND_TRIES)), sep="\n")
    for record in report.second_tries(records):
        record.append_to(SECOND_TRIES)
    return int(bool(failed))


def remove_labs(running: list[Running]) -> None:
    """Remove labs left behind by a test process that died, or whose teardown pytest-xdist cut short."""
    names = set(LABS.read_text().split()) if LABS.exists() else set()
    names |= {"molecule" for one in running if one.job.name == "molecule"}
    for name in names:
        if LabPaths(name).run.exists() or LabPaths(name).disks.exists():
            Lab(name).down()
    LABS.unlink(missing_ok=True)


def follow(running: list[Running], began: float) -> None:
    """Print each job's end, each failed test, and the progress once a minute."""
    left, seen, said_at = list(running), 0, began

    def say(words: str) -> None:
        print(f"{report.minutes(time.monotonic() - began):>6}  {words}", flush=True)

    while left:
        left[0].ended.wait(2)
        records = times.read(TIMES)
        for record in records[seen:]:
            if record.outcome == "failed":
                say(f"failed, try {record.attempt}: {record.test}")
        seen = len(records)
        for one in [one for one in left if one.ended.is_set()]:
            left.remove(one)
            say(f"{one.job.name} {'FAILED' if one.status else 'passed'}")
        if left and time.monotonic() - said_at >= PROGRESS_EVERY_S:
            said_at = time.monotonic()
            say(f"{seen} tests done; running: {', '.join(one.job.name for one in left)}")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
