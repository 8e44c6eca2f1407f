"""Divides files among machines, so that each builds few kinds of cluster and all take equally long."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping

from .estimate import MOLECULE, Estimate, builds_of
from .kinds import kinds_of
from .plans import WORKERS
from .times import BUILDS, Duration

# For what nothing similar has been measured. Without a weight, all of it would go to the lightest shards.
ASSUMED_S = {"tests/lab": 300, "tests/long": 1200, BUILDS: 300, MOLECULE: 60, "tests/contract": 20, "": 2}


def divide(files: list[str], count: int, measured: Mapping[str, Duration]) -> list[list[str]]:
    """Return `count` shards, each in the order of `files`. The division does not depend on that order.

    The files of a kind stay together unless they exceed a shard's share. The longest group is placed first,
    in the shard that then has the least work.
    """
    work_ms = _work_ms([*files, *builds_of(files)], measured)

    def work_of(some: Iterable[str]) -> int:
        return sum(work_ms[name] for name in {*some, *builds_of(some)})

    share_ms, groups = work_of(files) // count, list[list[str]]()
    for name, group in _groups(files).items():
        fits = name == MOLECULE or work_of(group) <= share_ms
        groups += [group] if fits else [[file] for file in group]

    shards: list[set[str]] = [set() for _ in range(count)]
    for group in sorted(groups, key=lambda group: (-work_of(group), group)):
        min(shards, key=lambda shard: work_of(shard.union(group))).update(group)  # called at once
    return [[file for file in files if file in shard] for shard in shards]


def _work_ms(names: list[str], measured: Mapping[str, Duration]) -> dict[str, int]:
    """Return how long each occupies one worker. Sums of integers do not depend on their order."""
    estimate = Estimate(measured)

    def work_s(name: str) -> float:
        assumed_s = next(seconds for start, seconds in ASSUMED_S.items() if name.startswith(start))
        workers = WORKERS if name.startswith(f"{MOLECULE}/") else 1  # no other test runs meanwhile
        return (estimate.of(name) or Duration(assumed_s)).wall_s * workers

    return {name: 1 + round(1000 * work_s(name)) for name in names}


def _groups(files: list[str]) -> dict[str, list[str]]:
    groups: dict[str, list[str]] = defaultdict(list)
    for file in sorted(files):
        name = MOLECULE if file.startswith(f"{MOLECULE}/") else min(kinds_of(file), default=file)
        groups[name].append(file)
    return groups
