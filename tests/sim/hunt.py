"""Runs many seeds on all cores, and hunts planted bugs until a seed catches them."""

from __future__ import annotations

import gc
import multiprocessing as mp
import os
from collections.abc import Iterable, Iterator

from tests.sim import replicas, upgrades
from tests.sim.checkers import UnusableHistory
from tests.sim.mutants import Catch, load, mutated
from tests.sim.regions import run as regions
from tests.sim.regions.pair import ARCHIVE_SEED
from tests.sim.run import Result, run_seed, threaded_modules
from tests.sim.seeds import (
    FIRST_DISCARDING_SEED,
    FIRST_LOGICAL_SEED,
    FIRST_PARTIAL_SEED,
    FIRST_REPLACEMENT_SEED,
    FIRST_SLOW_SEED,
    FIRST_UNLOGGED_SEED,
    SLOW_VOLUME_SEEDS,
)
from tests.sim.values import unlock_values

# Earlier seeds never meet these rules.
FIRST_SEEDS = {"U1": upgrades.FIRST_SEED, "S11": replicas.FIRST_SEED, "slow work": FIRST_SLOW_SEED}
FIRST_SEEDS |= dict.fromkeys(("X1", "X2", "X3", "X4", "X5"), regions.FIRST_SEED)
FIRST_SEEDS["X6"] = FIRST_SEEDS["X7"] = regions.ANY_COMMAND_SEED
FIRST_SEEDS["X9"] = ARCHIVE_SEED
FIRST_SEEDS["L9"] = FIRST_SEEDS["s5_lost_data_stays_listed"] = FIRST_REPLACEMENT_SEED
FIRST_SEEDS |= dict.fromkeys(("L10", "P6", "S13"), FIRST_PARTIAL_SEED)
FIRST_SEEDS |= dict.fromkeys(("N9", "S14"), FIRST_DISCARDING_SEED)
FIRST_SEEDS["s13_sick_primary_takes_the_readers"] = FIRST_SEEDS["n5_lost_primary_awaited"] = (
    FIRST_DISCARDING_SEED
)
FIRST_SEEDS |= dict.fromkeys(("C1", "C2", "C3", "C4"), FIRST_LOGICAL_SEED)
FIRST_SEEDS["N10"] = FIRST_UNLOGGED_SEED
FIRST_SEEDS["N11"] = SLOW_VOLUME_SEEDS.start
# These are met once in thousands of seeds, so their search begins near a known one.
FIRST_SEEDS["n5_leader_takes_no_turn"] = 3_002_660
FIRST_SEEDS |= {"d4_stopped_server_still_follows": 22_050, "d4_candidate_while_connecting": 88_420}
FIRST_SEEDS["p6_removed_claimant_not_asked"] = 1_170
COLLECT_EVERY = 20  # seeds between two collections of what they left


def begin_worker() -> None:
    """What a process does once that runs nothing but seeds."""
    threaded_modules()
    unlock_values()
    gc.collect()
    gc.freeze()  # what is loaded stays; no collection needs to look at it again


def _one(seed: int) -> Result:
    if seed % COLLECT_EVERY == 0:
        gc.collect()
    try:
        return run_seed(seed)
    except UnusableHistory as error:
        raise RuntimeError(f"seed {seed}: {error}") from error


def run_all(seeds: Iterable[int], processes: int = 0) -> Iterator[Result]:
    """Results in the order of the seeds."""
    with mp.get_context("fork").Pool(processes or os.cpu_count() or 1, begin_worker) as pool:
        yield from pool.imap(_one, seeds, chunksize=5)


def catches(name: str, seed: int) -> tuple[str, ...]:
    """The checks that fail when mutant `name` runs under `seed`."""
    with mutated(load(name)):
        try:
            result = run_seed(seed)
        except UnusableHistory:
            return ()
    return tuple(sorted({a.check for a in result.anomalies}))


def _hunt(work: tuple[str, int, int]) -> Catch:
    name, first, count = work
    if first < (needed := FIRST_SEEDS.get(name) or FIRST_SEEDS.get(load(name).rule, 0)):
        first += needed
    for seed in range(first, first + count):
        if seed % COLLECT_EVERY == 0:
            gc.collect()
        if found := catches(name, seed):
            return Catch(name, seed, found)
    return Catch(name, -1, ())


def hunt(names: Iterable[str], first: int, count: int, processes: int = 0) -> Iterator[Catch]:
    """The first seed of `first` … `first + count - 1` that catches each mutant."""
    with mp.get_context("fork").Pool(processes or os.cpu_count() or 1, begin_worker) as pool:
        yield from pool.imap_unordered(_hunt, [(name, first, count) for name in names])
