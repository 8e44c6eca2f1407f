"""`./run test [PART | FEATURE] [PYTEST ARGUMENTS]`; `./run help` describes the parts."""

from __future__ import annotations

import argparse
import contextlib
import functools
import math
import os
import re
import signal
import sys
from pathlib import Path
from typing import NoReturn

from . import checkout, durations, fixed, machine, owners, plans, shards, times
from .features import FEATURES, ROOT, SCENARIOS
from .jobs import PYTEST, Job
from .left_out import LeftOut
from .results import WHOLE, Results
from .resume import FAILED, UNFINISHED, Keeper, Options, resume
from .run import Run, new_logs

PARTS = ("quick", "slow", "coverage", "changed", "full", "lab", "roles", "long", "features", "durations")
PLANS = {
    "ci": plans.ci,
    "quick": plans.quick,
    "slow": plans.slow,
    "coverage": plans.coverage,
    "lab": plans.lab,
}
BUDGETS_S = {"ci": fixed.BUDGET_S, "quick": fixed.QUICK_BUDGET_S}
SHOWN_FILES = 3
MOST_SHARDS = 64


def main(words: list[str]) -> int:
    part = words.pop(0) if words and words[0] in (*PARTS, *FEATURES) else ""
    if part == "features":
        print(*(f"{feature.name:<14}{feature.about}" for feature in FEATURES.values()), sep="\n")
        return 0
    if part == "durations":
        count = len(durations.update(Results()))
        print(f"{durations.COMMITTED.relative_to(ROOT)} has the durations of {count} files and builds.")
        return 0
    if not part and words and not words[0].startswith("-") and not is_path(words[0]):
        refuse(f"{words[0]} is not a part, feature or path", f"choose from {', '.join((*PARTS, *FEATURES))}")
    if part in ("changed", "full"):
        return resumable(part, words)
    if part in FEATURES:
        return of_feature(part, words)
    if part == "roles":
        if unknown := [name for name in words if name not in SCENARIOS]:
            refuse(f"Molecule has no scenario {', '.join(unknown)}", f"choose from {', '.join(SCENARIOS)}")
        return run(plans.of_files([f"molecule/{name}" for name in words or SCENARIOS]))
    if part == "long" and words and is_path(directory := f"tests/long/{words[0]}"):
        words[0] = directory
    if words or part == "long":
        only_pytest(["-m", plans.SELECTIONS[part], *words])
    part = part or "ci"
    return run(PLANS[part](), part, BUDGETS_S.get(part, 0))


def of_feature(name: str, words: list[str]) -> int:
    if words:
        only_pytest(with_files(FEATURES[name].tests(), words))
    return run(plans.of_files(plans.files_of([FEATURES[name]])))


def run(jobs: list[Job], part: str = WHOLE, budget_s: float = 0) -> int:
    """Run the jobs. In a Git clone, their outcomes also count for `full` and `changed`."""
    results, keep = Results(), lambda _: None
    with contextlib.suppress(checkout.GitFailed):
        keep = Keeper(results)

    left_out = LeftOut()
    this_run = Run(left_out.runnable_jobs(jobs), results, keep, part)
    has_passed = this_run.to_the_end(budget_s=budget_s)
    left_out.add_skipped(this_run.records)
    return conclude(0 if has_passed else FAILED, left_out)


def conclude(status: int, left_out: LeftOut, if_incomplete: int = 0) -> int:
    """Name what this machine could not run, and return the exit status."""
    for line in left_out.report():
        print(line)
    if left_out and machine.is_ci():
        return FAILED
    return status or (if_incomplete if left_out else 0)


def resumable(part: str, words: list[str]) -> int:
    parser = argparse.ArgumentParser(
        f"./run test {part}{' [COMMIT]' * (part == 'changed')}",
        allow_abbrev=False,
        epilog="With any other arguments, only pytest runs, and no file is skipped or counts as passed.",
    )
    parser.add_argument(
        "--minutes", type=minutes, default=math.inf, help="stop after this time, such as 90 or 0.5"
    )
    counts = parser.add_mutually_exclusive_group()
    counts.add_argument(
        "--again", action="store_true", help="also run the files that have passed on this tree"
    )
    if part == "full":
        counts.add_argument(
            "--since", default="", metavar="COMMIT", help="also skip what has passed on any tree since then"
        )
        parser.add_argument("--shard", type=shard, metavar="N/M", help="only the Nth of M similar parts")
    parser.add_argument("--dry-run", action="store_true", help="only list the files that are left")
    given, words = parser.parse_known_args(words)
    chosen_shard = vars(given).pop("shard", None)
    options = Options(**vars(given))
    has_commit = part == "changed" and words and not words[0].startswith("-")
    commit = words.pop(0) if has_commit else ""
    if words and options != Options():
        parser.error(f"unknown: {' '.join(words)}. Arguments for pytest cannot go with these options")
    try:
        files = plans.everything() if part == "full" else changed_files(commit or checkout.last_pushed())
        if chosen_shard:
            number, count = chosen_shard
            # Not this machine's own durations: every machine must arrive at the same division.
            files = shards.divide(files, count, durations.committed())[number - 1]
        if not files:
            return 0
        if words:
            only_pytest(with_files(files, words))
        plan = functools.partial(plans.of_files, needs_success=part == "changed")
        left_out = LeftOut()
        runnable = left_out.runnable_files(files)
        status = resume(runnable, plan, options, Results(), on_records=left_out.add_skipped)
        return conclude(status, left_out, if_incomplete=0 if options.dry_run else UNFINISHED)
    except checkout.GitFailed as error:
        refuse(
            str(error), f"`./run test {part}` needs a Git clone{' with that commit' * bool(options.since)}"
        )


def changed_files(commit: str) -> list[str]:
    """Print the features that differ from `commit`, and return their tests."""
    present = set(checkout.files())
    try:
        changed = checkout.changed_since(commit)
    except checkout.GitFailed:
        refuse(
            f"{commit} is not a commit", "see `git log --oneline`. For one feature, run `./run test FEATURE`"
        )
    if orphans := [path for path in changed if path in present and not owners.features_of(path)]:
        refuse(
            f"no feature has {', '.join(orphans)}",
            "add a pattern to tests/runner/features.toml, or to .gitignore",
        )
    features = owners.by_feature(changed)
    print(f"Features that differ from {commit}:{'' if features else ' none, so there is nothing to test.'}")
    for name, paths in features.items():
        more = f" and {len(paths) - SHOWN_FILES} more" if len(paths) > SHOWN_FILES else ""
        print(f"  {name:<14}{', '.join(paths[:SHOWN_FILES])}{more}")
    return plans.files_of(FEATURES[name] for name in features)


def minutes(text: str) -> float:
    if not (number := float(text)) > 0:
        raise argparse.ArgumentTypeError(f"must be above 0, not {text}")
    return number


def shard(text: str) -> tuple[int, int]:
    found = re.fullmatch("([0-9]+)/([0-9]+)", text)
    if not found or not 1 <= int(found[1]) <= int(found[2]) <= MOST_SHARDS:
        raise argparse.ArgumentTypeError(f"must be N/M with 1 <= N <= M <= {MOST_SHARDS}, not {text}")
    return int(found[1]), int(found[2])


def is_path(word: str) -> bool:
    return "tests" in Path(word).parts and (ROOT / word.split("::")[0]).exists()


def refuse(why: str, hint: str) -> NoReturn:
    print(f"run: {why}\nHINT: {hint}", file=sys.stderr)
    sys.exit(2)


def with_files(files: list[str], words: list[str]) -> list[str]:
    """Return pytest's arguments with the test files, unless they name paths: pytest would run both."""
    return words if any(map(is_path, words)) else [*filter(is_path, files), *words]


def only_pytest(words: list[str]) -> NoReturn:
    strict = ["--fail-unmet"] if machine.is_ci() else []
    everywhere = ("-o", "testpaths=tests")  # a bare `pytest` has only the unit tests
    command = [*PYTEST, "-p", durations.__name__, *everywhere, *strict, *words]
    sys.stdout.flush()
    os.execve(PYTEST[0], command, os.environ | {times.FILE: str(new_logs() / times.TIMES)})  # noqa: S606


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except BrokenPipeError:  # as after `| head`
        os._exit(128 + signal.SIGPIPE)
